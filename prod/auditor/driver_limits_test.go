package auditor

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// auditorsDriver starts an auditor, and returns the driver through which its duties reach the stores.
func auditorsDriver(t *testing.T, c *cluster.Cluster, cfg Config) *driver.Driver {
	t.Helper()
	a, err := Start(c, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Kill)
	return a.Host.Driver
}

// Spec R14, RC7, L7.
func TestAnAuditorKeepsToItsRates(t *testing.T) {
	for _, tc := range []struct {
		config Config
		op     func(core.Obj) core.Op
		count  int
		class  core.Class
	}{
		{Config{ID: "requests", RequestsPerSecond: 10}, core.Stat, 64 + 30, core.Standard}, // The first 64 are a burst.
		{Config{ID: "deletes", DeletesPerSecond: 10}, core.Delete, 30, core.Standard},
		{Config{ID: "express", RequestsPerSecond: 10}, core.Stat, 64 + 30, core.Express},
		{Config{ID: "keys", RequestsPerSecond: 10, DeletesPerSecond: 1000}, core.Delete, 30, core.Standard},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := clustertest.On(t, core.SpecDials())
			driver, began := auditorsDriver(t, c, tc.config), time.Now()
			for i := range tc.count {
				op := tc.op(core.Obj{Store: c.Stores.Home(tc.class), Key: fmt.Sprint("k", i)})
				if r := driver.Do(t.Context(), op); r.Outcome != core.OK && r.Outcome != core.Absent {
					t.Errorf("%s: %v", op.Key, r.Outcome)
				}
			}
			if took := time.Since(began); took < 2800*time.Millisecond {
				t.Errorf("at 10 a second, %d %s took %v", tc.count, tc.config.ID, took)
			}
		})
	}
}

// Spec G11, C7.
func TestAnAuditorWithAWrongClockSendsNoDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead atomic.Int64
		cfg := clustertest.Config(t, memstores.Start(t, core.SpecDials()))
		cfg.Clock = func() core.Ms { return cluster.WallClock() + core.Ms(ahead.Load()) }
		c := clustertest.Open(t, cfg)
		driver := auditorsDriver(t, c, Config{ID: "a"})
		op := core.Delete(core.Obj{Store: c.Stores.Home(core.Standard), Key: "k"})
		if r := driver.Do(t.Context(), op); r.Outcome != core.OK {
			t.Fatalf("a delete with the right clock: %v", r.Outcome)
		}
		ahead.Store(5 * 60_000) // The store would still accept the signature.
		if r := driver.Do(t.Context(), op); r.Outcome != core.Refused {
			t.Errorf("a delete with a clock that is ahead: %v", r.Outcome)
		}
	})
}

// Spec ST13.
func TestAnAuditorKeepsDroppedSlotsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clustertest.On(t, core.SpecDials())
		a, err := Start(c, Config{ID: "aud"})
		if err != nil {
			t.Fatal(err)
		}
		defer a.Kill()
		if kept := a.Host.Env.Dials.KeepDropped; kept != 24*3_600_000 {
			t.Errorf("dropped slots stay for %d ms", kept)
		}
	})
}

// Spec GC6.
func TestBothKindsOfRewriteBeginOutputs(t *testing.T) {
	for q, want := range map[keys.Queue]bool{keys.Denorm: true, keys.GC: true, keys.Retention: false} {
		if got := duty.BeginsOutput(core.Path{}.Then(core.Branch(q)), keys.Trim(1)); got != want {
			t.Errorf("a read of the watermark by %s begins an output: %v", q, got)
		}
	}
}
