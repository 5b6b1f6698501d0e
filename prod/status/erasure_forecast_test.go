package status

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/serve"
	"nova/internal/human"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
)

// erasureCase is the history of a stream b/n, whose erasure a user watches.
type erasureCase struct {
	before, after int           // slots of another stream, between the last append and the deletion, and after that
	settles       time.Duration // from the last append to the deletion
	trims         bool          // instead of deleting
	restarts      bool          // the star, after all appends
	pauses        bool          // the duties, ten minutes after the deletion
	within        time.Duration // at most so long after the bytes have gone, why says so
}

// Each answer is late enough, and no later than the one before unless a pause has delayed the duty.
func TestTheTimeOfErasureOnlyMovesEarlier(t *testing.T) {
	tier.Long(t)
	const soon, ageCap = 2 * time.Minute, 45 * time.Minute
	for name, c := range map[string]erasureCase{
		"not absorbed":             {within: soon},
		"only slot":                {settles: time.Minute, before: 3, after: 3, within: soon},
		"rewritten":                {settles: ageCap + 5*time.Minute, after: 3, within: soon},
		"settled":                  {settles: ageCap + 40*time.Minute, within: soon},
		"trimmed":                  {settles: ageCap + 5*time.Minute, trims: true, within: soon},
		"restarted":                {settles: time.Minute, after: 2 * slotsSearched, restarts: true, within: soon},
		"paused":                   {settles: time.Minute, pauses: true, within: soon},
		"too many slots to search": {settles: time.Minute, before: 2 * slotsSearched, after: 3, within: ageCap + 10*time.Minute},
		"slots become too many":    {settles: time.Minute, before: slotsSearched - 4, after: 8, within: ageCap + 10*time.Minute},
		"others become too many":   {settles: ageCap + 40*time.Minute, before: slotsSearched - 4, after: 8, within: ageCap + 10*time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { c.run(t, core.Ms(ageCap.Milliseconds())) })
		})
	}
}

// An append that has raced with the deletion may still land, although the stream has no ref and no slot yet.
func TestNoErasureIsConfirmedWhileASlotMayLand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		o, deleted := b.open(), cluster.WallClock()
		dead := o.recordsOf([]goneStream{{id: 1, deletedAt: deleted}})
		for ; cluster.WallClock() < deleted+2*o.Dials.RequestLife; time.Sleep(time.Minute + time.Second) {
			remains, err := o.tellRemains(b.ctx, &Explanation{}, dead)
			b.must(err)
			if age := cluster.WallClock() - deleted; (remains != "") != (age < o.Dials.RequestLife) {
				t.Errorf("%d ms after the deletion: %q", age, remains)
			}
		}
	})
}

// A trimmed record keeps its ref until the duties retention and gc have run.
func TestTheErasureOfATrimmedRecordNamesItsDelay(t *testing.T) {
	for _, duty := range []keys.Queue{keys.Retention, keys.GC} {
		synctest.Test(t, func(t *testing.T) {
			const stream = 1
			b := newBench(t)
			o := b.open()
			says := func(want string) {
				t.Helper()
				due, err := o.nextTrim(b.ctx, stream)
				b.must(err)
				var e Explanation
				_, err = o.tellRemains(b.ctx, &e, deadRecords{refsUntil: due, dropsRefs: keys.Retention})
				b.must(err)
				if !strings.Contains(text(&e), want) {
					t.Errorf("with the duty %s, want %q:\n%s", duty, want, text(&e))
				}
			}
			b.put(plan.ArmTrim(&o.Dials, stream, cluster.WallClock()-4*o.Dials.TrimBucket))
			says("the background job retention has overdue work")
			_, err := auditor.PauseDuties(b.ctx, b.cluster.Metadata, 3*time.Hour, "a test", duty)
			b.must(err)
			says("deletion is paused until")
		})
	}
}

func (c erasureCase) run(t *testing.T, ageCap core.Ms) {
	b := newBench(t, func(d *core.Dials) { d.Linger = [core.Classes]core.Ms{ageCap, ageCap} }) // The bench takes it for the age cap too.
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Hour)
	defer cancel()
	b.ctx = ctx
	a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"})
	b.must(err)
	s, err := star.NewSession(b.cluster, nil)
	b.must(err)
	leader, err := star.Start(b.cluster, star.Config{ID: "s1"})
	b.must(err)
	defer func() {
		for _, end := range []func(context.Context) error{leader.Close, s.Close, a.Close} {
			b.must(end(ctx))
		}
	}()
	create := func(name string) uint64 {
		id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: name})
		b.must(err)
		_, err = leader.Open(ctx, id)
		b.must(err)
		return id
	}
	write := func(id uint64, record string) {
		p, err := leader.Append(ctx, id, star.Bodies([]byte(record)))
		b.must(err)
		_, err = p.Wait(ctx)
		b.must(err)
	}

	id, other, what := create("n"), create("other"), "b/n"
	write(id, "personal data")
	time.Sleep(c.settles)
	for range c.before {
		write(other, "kept")
	}
	if c.trims {
		what = "b/n@0"
		_, err = s.Trim(ctx, id, 1)
	} else {
		err = s.Delete(ctx, id)
	}
	b.must(err)

	const step = 20 * time.Second
	o := b.open()
	var promised, lastSeen core.Ms
	var previous string
	for i := 0; ; i++ {
		e := b.why(o, what, "b/n")
		if !e.Found { // The stream's last row has gone, and its auditor has yet to write that into the audit log.
			time.Sleep(step / 2)
			e = b.why(o, what, "b/n")
		}
		now, said := cluster.WallClock(), text(&e)
		fail := func(format string, args ...any) {
			t.Fatalf("at %s %s:\n%s\nbefore:\n%s", human.Moment(now), fmt.Sprintf(format, args...), said, previous)
		}
		var until core.Ms
		for _, f := range e.Facts {
			if strings.HasPrefix(f.Text, "the last object") {
				until = f.At
			}
		}
		if b.hasBytes("personal data") {
			lastSeen = now
			if until <= now {
				fail("the bytes exist")
			}
		} else if strings.Contains(said, erased) {
			return
		} else if time.Duration(now-lastSeen)*time.Millisecond > c.within {
			fail("the bytes have been gone since %s", human.Moment(lastSeen))
		}
		namesDelay := strings.Contains(said, "deletion is paused") || strings.Contains(previous, "has overdue work")
		if mayMove := c.pauses && namesDelay; promised != 0 && until > promised && !mayMove {
			fail("the time has moved by %d ms", until-promised)
		}
		promised, previous = until, said

		if i < c.after {
			write(other, "kept")
		}
		if i == c.after && c.restarts {
			b.must(leader.Close(ctx))
			leader, err = star.Start(b.cluster, star.Config{ID: "s1"})
			b.must(err)
		}
		if time.Duration(i)*step == 10*time.Minute && c.pauses {
			_, err := auditor.PauseDuties(ctx, b.cluster.Metadata, 30*time.Minute, "a test", keys.TrimCheck)
			b.must(err)
		}
		time.Sleep(step)
	}
}
