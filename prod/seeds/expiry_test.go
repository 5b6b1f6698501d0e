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
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/records"
)

// A reader is slow, its clock is ahead, and the policy may be lifted under it. It gets no record that has expired,
// and passes none that has not.
func TestSeedsOfExpiringReads(t *testing.T) {
	const maxAge, margin = 20_000, 2500 // A date shows the store's clock only to a second and a half.
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "a/x")
		s.config.Dials = memstores.ForLongWaits(shipped.Dials())
		s.once(s.create)
		var written []core.Ms // by record
		s.once(s.inSession(func(ctx context.Context, session *star.Session) error {
			star, err := star.Start(session.Cluster, star.Config{ID: "s"})
			s.must(err)
			stream := s.addStream(ctx, session, star, serve.Spec{Bucket: "one", MaxAge: maxAge})
			for range 3 {
				written = append(written, cluster.WallClock(), cluster.WallClock())
				s.appendTo(ctx, star, stream)
				time.Sleep(oneOf(s, "gap", 0, 6*time.Second))
			}
			return star.Close(ctx)
		}))
		time.Sleep(time.Duration(s.below("seconds", 20)) * time.Second)
		ahead, id, lifted := oneOf(s, "clock ahead", 0, s.config.Dials.Skew/2, 2*s.config.Dials.Skew), s.streams[0].id, false
		s.config.Clock = func() core.Ms { return cluster.WallClock() + ahead }
		s.change(20, s.inSession(func(ctx context.Context, session *star.Session) error {
			from, pause := uint64(s.below("from", len(written))), oneOf(s, "pause", 0, 2*time.Second, 8*time.Second)
			lifts := ahead == 0 && s.oneIn(3, "lifts the policy")
			next, err := session.Read(ctx, id, from, 0, func(r *records.Record) error {
				if r.SeqNum != from || (!lifted && cluster.WallClock() > written[from]+maxAge+margin) {
					s.Errorf("record %d is read in place of %d, at an age of %d", r.SeqNum, from, cluster.WallClock()-written[from])
				}
				if lifts && !lifted {
					s.spared(func() { lifted = session.SetPolicy(s.Context(), id, 0, format.Timestamps{}) == nil })
				}
				from++
				time.Sleep(pause)
				return nil
			})
			if trimmed, ok := errors.AsType[*star.Trimmed](err); ok {
				age := cluster.WallClock() - written[trimmed.First-1]
				s.expect(trimmed.First > from && age > maxAge-margin, "a read at %d skips to %d, past an age of %d", from, trimmed.First, age)
				mark, _ := format.DecodeNumber(s.row(keys.Trim(id)))
				s.expect(!lifted || trimmed.First <= mark, "records expire without a policy")
				return nil
			}
			if errors.Is(err, records.ErrUndecided) && ahead > s.config.Dials.Skew {
				return nil
			}
			s.expect(err != nil || next == from && int(next) == len(written), "a read ends at %d", next)
			return err
		}))
	}))
}
