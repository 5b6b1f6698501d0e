package seeds

import (
	"context"
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/prod/star/records"
)

// A star's clock goes ahead of its store's, and stays there or is corrected. A recovery to a right time has every
// record that was acknowledged by then, or reports a slot. With right clocks it reports nothing.
func TestSeedsOfARecoveryAfterAClockWasAhead(t *testing.T) {
	const staysAhead = "only the store's time shows a wrong date"
	coverage := steptest.Cover(t, staysAhead)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/a")
		s.config.Dials = memstores.ForLongWaits(shipped.Dials())
		s.once(s.create)
		lead, corrected := oneOf[core.Ms](s, "lead", 120_000, 0, 40_000), s.oneIn(3, "is corrected")
		var o restore.Options
		var ahead core.Ms
		var acked uint64
		s.config.Clock = func() (now core.Ms) {
			s.Locked(func() { now = cluster.WallClock() + ahead })
			return now
		}
		s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
			star, err := star.Start(session.Cluster, star.Config{ID: "s"})
			s.must(err)
			stream := s.addStream(ctx, session, star, serve.Spec{Bucket: "one"})
			s.Locked(func() { ahead = lead })
			for range 1 + s.below("slots", 3) {
				s.appendTo(ctx, star, stream)
			}
			time.Sleep(time.Second)
			o.Until, acked = cluster.WallClock(), stream.end
			time.Sleep(time.Second)
			if corrected {
				s.Locked(func() { ahead = 0 })
			}
			s.appendTo(ctx, star, stream)
			return star.Close(ctx)
		}))
		s.config.Clock = nil
		s.once(func(ctx context.Context) error {
			p, err := restore.OpenPast(ctx, s.config, o, restore.Hold{})
			s.must(err)
			defer p.Close()
			in, err := p.Session.Info(ctx, s.streams[0].id)
			isWhole := in.End == acked
			s.expect(isWhole == (len(p.OfSlots) == 0) && isWhole == (lead == 0), "a recovery has %d of %d records, and reports %q", in.End, acked, p.Losses)
			coverage.Event(c, staysAhead, !isWhole && !corrected)
			return err
		})
	}))
}

// A machine with a directory reboots, and its clock is a week later. No record expires by that week unless a time
// service vouches for it. Without one, records still expire once the machine has run for their policy.
func TestSeedsOfAnUnprovenClock(t *testing.T) {
	const maxAge, week, margin = 60_000, 7 * 86_400_000, 45 * time.Second
	const kept, vouched = "records outlast an unproven week", "a time service proves the week under a running auditor"
	coverage := steptest.Cover(t, kept, vouched)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/a")
		s.config.Dials = memstores.ForLongWaits(shipped.Dials())
		s.once(s.create)
		s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
			star, err := star.Start(session.Cluster, star.Config{ID: "s"})
			s.must(err)
			stream := s.addStream(ctx, session, star, serve.Spec{Bucket: "one", MaxAge: oneOf[core.Ms](s, "policy", maxAge, 3*maxAge)})
			s.appendTo(ctx, star, stream)
			return star.Close(ctx)
		}))
		stream, directory := s.streams[0], s.buckets["a"]
		s.config.Clock = func() core.Ms { return cluster.WallClock() + week }
		directory.Unproven.Store(&core.Unproven{Lead: week, Since: s.config.Clock()})
		s.once(s.inSession(func(_ context.Context, session *star.Session) error {
			ctx, tally := s.Context(), &cluster.Counters{} // It outlasts a command.
			a, err := auditor.Start(session.Cluster, auditor.Config{ID: "a", Counters: tally})
			s.must(err)
			defer a.Kill()
			judge := func(when string, expired bool) {
				_, err := session.Read(ctx, stream.id, 0, 0, func(*records.Record) error { return nil })
				mark, _ := format.DecodeNumber(s.row(keys.Trim(stream.id)))
				isHidden := errors.As(err, new(*star.Trimmed))
				s.expect(isHidden == expired && (mark > 0) == expired && (isHidden || err == nil), "%s, the watermark is %d and a read gets %v", when, mark, err)
			}
			time.Sleep(time.Duration(5+s.below("seconds", 40)) * time.Second)
			judge("before the policy's time has run", false)
			coverage.Event(c, kept, true)
			isVouchedFor := s.oneIn(2, "a time service")
			if coverage.Event(c, vouched, isVouchedFor); isVouchedFor {
				directory.Unproven.Store(nil)
				time.Sleep(margin)
				_, err := session.Read(ctx, stream.id, 0, 0, func(*records.Record) error { return nil })
				s.expect(errors.As(err, new(*star.Trimmed)), "once the week is proven, a read gets %v", err)
			}
			time.Sleep(time.Duration(stream.MaxAge)*time.Millisecond + margin)
			judge("after the policy's time", true)
			stream.first = stream.end
			s.expect(tally.Objections.Load() == 0, "the guard objects")
			return nil
		}))
	}))
}
