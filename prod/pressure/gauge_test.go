package pressure

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/meta"
)

type fakeEtcd struct {
	meta.Metastore
	space   core.Space
	outcome core.Outcome
}

func (e fakeEtcd) Space(context.Context) (uint64, core.Space, bool, error) {
	return 0, e.space, false, nil
}

func (e fakeEtcd) Txn(context.Context, []core.Write) (core.Reply, error) {
	return core.Reply{Outcome: e.outcome}, nil
}

func TestTheFlagCountsOnlyWithoutAReportedQuota(t *testing.T) {
	for _, c := range []struct{ reported, flag, want int64 }{{0, 0, DefaultQuota}, {0, 100, 100}, {50, 100, 50}, {500, 100, 500}} {
		synctest.Test(t, func(t *testing.T) {
			var g Gauge
			go g.Run(t.Context(), fakeEtcd{space: core.Space{InUse: 7, Quota: c.reported}}.Space, c.flag, slog.New(slog.DiscardHandler))
			synctest.Wait()
			if got := g.Space(); got != (core.Space{InUse: 7, Quota: c.want}) {
				t.Errorf("%+v: %+v", c, got)
			}
		})
	}
}

func TestNoSpaceEndsWaitsAndPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gauge
		waiting, done := g.UnlessFull(t.Context())
		defer done()
		began := time.Now()
		_, _ = Metastore{fakeEtcd{outcome: core.NoSpace}, &g}.Txn(t.Context(), nil)
		<-waiting.Done()
		for range 10 { // A request awaits its batches one after the other.
			g.NoteFull()
			next, done := g.UnlessFull(t.Context())
			<-next.Done()
			done()
		}
		if err := g.Admit(100); !errors.Is(err, ErrFull) || !errors.Is(context.Cause(waiting), ErrFull) || time.Since(began) >= 5*time.Second {
			t.Errorf("after %v: %v, %v", time.Since(began), err, context.Cause(waiting))
		}
		time.Sleep(fullFor)
		if err := g.Admit(100); err != nil {
			t.Error(err)
		}
		later, done := g.UnlessFull(t.Context())
		defer done()
		if synctest.Wait(); later.Err() != nil {
			t.Error("a wait ends though etcd has room again")
		}
	})
}

func TestOnlyDeletesOfRefsWaitForRoom(t *testing.T) {
	for _, c := range []struct {
		percent int64
		write   core.Write
		want    time.Duration
	}{
		{core.SlowRewrites, core.DelRange("ref/a", "ref/b"), deleteDelay},
		{core.SlowRewrites - 1, core.DelRange("ref/a", "ref/b"), 0},
		{core.SlowRewrites, core.Put("ref/a", ""), 0},
		{core.SlowRewrites, core.Del("ref/a"), deleteDelay},
		{core.SlowRewrites, core.Del("lease/a"), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var g Gauge
			g.Record(core.Space{InUse: c.percent, Quota: 100}, false)
			began := time.Now()
			_, _ = Metastore{fakeEtcd{}, &g}.Txn(t.Context(), []core.Write{c.write})
			if got := time.Since(began); got != c.want {
				t.Errorf("%+v: %v", c, got)
			}
		})
	}
}

// trio is three members that answer in turn. One of them is defragmented.
type trio struct {
	fakeEtcd
	mu    sync.Mutex
	inUse []int64 // of those that are up
	next  int
}

func (e *trio) Space(context.Context) (uint64, core.Space, bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.next = (e.next + 1) % len(e.inUse)
	return uint64(e.next), core.Space{InUse: e.inUse[e.next], Quota: 100}, false, nil
}

func TestTheFullestMemberCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gauge
		e := &trio{inUse: []int64{41, 81, 81}}
		go g.Run(t.Context(), e.Space, 0, slog.New(slog.DiscardHandler))
		becomes := func(want int64, within time.Duration, inUse ...int64) {
			t.Helper()
			e.mu.Lock()
			e.inUse = inUse
			e.mu.Unlock()
			time.Sleep(within)
			for range 6 {
				if time.Sleep(sampleEvery); g.Space().InUse != want {
					t.Fatalf("of %v the gauge shows %d, want %d", inUse, g.Space().InUse, want)
				}
			}
		}
		becomes(81, 3*sampleEvery, 41, 81, 81)
		becomes(60, 3*sampleEvery, 41, 41, 60)
		becomes(41, time.Minute, 41, 41) // The third is gone.
	})
}
