package daemon

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/driver"
)

// auditorsDriver starts an auditor, and returns the driver through which its duties reach the stores.
func auditorsDriver(t *testing.T, c *Cluster, cfg AuditorConfig) *driver.Driver {
	t.Helper()
	a, err := StartAuditor(c, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Kill)
	return a.host.driver
}

// Spec R14, RC7, L7.
func TestAnAuditorKeepsToItsRates(t *testing.T) {
	for _, tc := range []struct {
		config AuditorConfig
		op     func(core.Obj) core.Op
		count  int
		class  core.Class
	}{
		{AuditorConfig{ID: "requests", RequestsPerSecond: 10}, core.Stat, 64 + 30, core.Standard}, // The first 64 are a burst.
		{AuditorConfig{ID: "deletes", DeletesPerSecond: 10}, core.Delete, 30, core.Standard},
		{AuditorConfig{ID: "express", RequestsPerSecond: 10}, core.Stat, 64 + 30, core.Express},
		{AuditorConfig{ID: "keys", RequestsPerSecond: 10, DeletesPerSecond: 1000}, core.Delete, 30, core.Standard},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := clusterOn(t, core.SpecDials())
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
		cfg := configOf(t, memstores.Start(t, core.SpecDials()))
		cfg.Clock = func() core.Ms { return WallClock() + core.Ms(ahead.Load()) }
		c := opened(t, cfg)
		driver := auditorsDriver(t, c, AuditorConfig{ID: "a"})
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

// footerStore answers every request with a footer.
type footerStore struct{ driver.ObjectStore }

func (footerStore) Do(context.Context, core.Op, *driver.Body) (core.Reply, error) {
	return core.Reply{Val: string(format.EncodeFooter([]format.Chunk{{Stream: 1, Count: 1, Len: 1}}))}, nil
}

// Spec R50, F12.
func TestASessionKeepsAFooterForItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOn(t, core.SpecDials())
		s, err := NewSession(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		var gets atomic.Int64
		cached := s.reader.Cache.Stores(map[core.Store]driver.ObjectStore{"a": readCounter{footerStore{}, &gets}})["a"]
		readAfter := func(pause core.Ms, want int64) {
			time.Sleep(time.Duration(pause) * time.Millisecond)
			_, err := cached.Do(t.Context(), core.ReadRange(core.Obj{Store: "a", Key: "k"}, 0, 100), nil)
			if err != nil || gets.Load() != want {
				t.Errorf("after %d ms more the store has had %d reads, want %d: %v", pause, gets.Load(), want, err)
			}
		}
		readAfter(0, 1)
		readAfter(1, 1)
		readAfter(c.Dials.FooterLife, 2)
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// Spec ST13.
func TestAnAuditorKeepsDroppedSlotsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOn(t, core.SpecDials())
		a, err := StartAuditor(c, AuditorConfig{ID: "aud"})
		if err != nil {
			t.Fatal(err)
		}
		defer a.Kill()
		if kept := a.host.env.Dials.KeepDropped; kept != 24*3_600_000 {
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
