package auditor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/cluster"
)

// A marker that is armed between two looks is taken when it is ripe, long before
// the drain would look again; what ripens later is left to polling, and nothing of
// the duty's work is done twice.
func TestAnAuditorIsNudged(t *testing.T) { synctest.Test(t, testAnAuditorIsNudged) }
func testAnAuditorIsNudged(t *testing.T) {
	d := shipped.Dials()
	d.PollEvery = 120_000
	c, _ := clustertest.On(t, d)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second) // before the first poll
	defer cancel()
	tally := &cluster.Counters{}
	m, err := c.BeginSession()
	if err != nil {
		t.Fatal(err)
	}
	arm := func(stream uint64, at core.Ms) {
		t.Helper()
		key := keys.DueRetention(keys.ShardOfStream(stream, c.Dials.Shards), at, stream)
		if _, err := m.Txn(ctx, []core.Write{core.Put(key, format.RetentionMarker{}.Encode())}); err != nil {
			t.Fatal(err)
		}
	}
	ran := func(n int64) {
		t.Helper()
		for ; ; time.Sleep(10 * time.Millisecond) {
			if tally.Duty(keys.Retention).Runs >= n {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("%d of %d markers were taken", tally.Duty(keys.Retention).Runs, n)
			}
		}
	}
	arm(1, cluster.WallClock()) // for the first pass
	a, err := Start(c, Config{ID: "a", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	ran(1)
	time.Sleep(200 * time.Millisecond)
	arm(2, cluster.WallClock())
	ran(2)
	ripe := cluster.WallClock() + 1500
	arm(3, ripe)
	ran(3)
	if early := ripe - cluster.WallClock(); early > 0 {
		t.Errorf("a marker was taken %d ms before it was ripe", early)
	}
	arm(4, cluster.WallClock()+1_800_000)
	time.Sleep(300 * time.Millisecond)
	if n := tally.Duty(keys.Retention).Runs; n != 3 {
		t.Errorf("%d runs for 3 ripe markers", n)
	}
	if err := a.Close(ctx); err != nil {
		t.Error(err)
	}
}

// However much is written, the drains are woken once per gap; what leads to no
// ripe marker wakes nobody.
func TestNudgesAreRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := core.SpecDials()
		d.PollEvery = 1000
		var pokes atomic.Int64
		n := newNudger(&d, func() { pokes.Add(1) })
		if n.pause != 100*time.Millisecond {
			t.Fatalf("a gap of %v", n.pause)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { n.pokeUntilDone(ctx); close(ended) }()
		for _, key := range []string{
			"due/nonsense", keys.DueReap(0, cluster.WallClock()+5000, "data/b/x"), // no marker; ripe when polling finds it
			keys.DueDenorm(0, "s", 1, 0),                     // its schedule row says when
			keys.SchedOrphan(0, cluster.WallClock(), "data"), // born now: judged in an hour
		} {
			n.rowWritten(key)
		}
		time.Sleep(150 * time.Millisecond)
		if p := pokes.Load(); p != 0 {
			t.Errorf("%d pokes for nothing", p)
		}
		began := time.Now()
		for time.Since(began) < 500*time.Millisecond {
			n.rowWritten(keys.DueReap(0, cluster.WallClock(), "data/b/x"))
			n.rowWritten(keys.SchedDenorm(0, cluster.WallClock(), "s", 1, 0))
			n.rowWritten(keys.DueGC(0, 5, "data/b/x"))
			n.rowWritten(keys.SchedOrphan(0, cluster.WallClock()-d.OrphanGrace, "data"))
			n.rowWritten("")
			time.Sleep(time.Millisecond)
		}
		time.Sleep(150 * time.Millisecond)
		took := time.Since(began)
		if p := pokes.Load(); p < 2 || p > int64(took/n.pause)+2 {
			t.Errorf("%d pokes in %v", p, took)
		}
		cancel()
		<-ended
	})
}
