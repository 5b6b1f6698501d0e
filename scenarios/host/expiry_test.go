package host

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// Streams expire together, so that their tombstones share revisions, stamps and notices.
func TestStreamsDieTogether(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		const streams = 200
		l.Dials = func(d *core.Dials) { d.PollEvery, d.Quiesce, d.ScanPage = 2000, 30_000, 64 }
		ctx := context.Background()
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		config := s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 5}, DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: 5}}
		var all sync.WaitGroup
		for i := range streams {
			all.Go(func() {
				s := c.Stream(basin, fmt.Sprint("s", i))
				err := s.Create(ctx, config)
				if err == nil {
					_, err = s.Append(ctx, batch("one"))
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		time.Sleep(20 * time.Second)
		for _, prefix := range []string{"stream/", "due/teardown/"} {
			rows, revisions := r.rowsUnder(prefix), map[int64]bool{}
			for _, row := range rows {
				revisions[row.Rev] = true
			}
			if len(rows) != streams || len(revisions) > streams/4 {
				t.Errorf("%d rows under %s have %d revisions", len(rows), prefix, len(revisions))
			}
		}
		for _, prefix := range []string{"name/", "ref/", "empty/", "due/retention/", "change/stream/"} {
			if rows := r.rowsUnder(prefix); len(rows) > 0 {
				t.Errorf("%d rows are left under %s", len(rows), prefix)
			}
		}
		for i := range streams {
			if _, err := c.Stream(basin, fmt.Sprint("s", i)).Append(ctx, batch("two")); err == nil {
				t.Errorf("stream %d takes an append after its deletion", i)
			}
		}
		return r.end(nil)
	})
}

// Spec RT10.
func TestAnAppendWakesRetention(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		s := c.Stream(basin, "s")
		if err := s.Create(ctx, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 1}}); err != nil {
			t.Error(err)
		}
		for round := range 2 {
			if _, err := s.Append(ctx, batch("one")); err != nil {
				t.Error(err)
			}
			time.Sleep(5*time.Second + time.Duration(r.dials.RequestLife)*time.Millisecond)
			markers := r.rowsUnder("due/retention/")
			due, _ := keys.ParseDue(markers[0].Key)
			if refs := r.rowsUnder("ref/"); len(refs) > 0 || due.At < now()+plan.IdlePeriod(&r.dials)/2 {
				t.Errorf("round %d: %d refs are left, and retention is due in %d ms", round, len(refs), due.At-now())
			}
		}
		return r.end(nil)
	})
}
