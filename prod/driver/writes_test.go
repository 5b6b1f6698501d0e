package driver

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/meta"
)

type conflictError struct{}

func (conflictError) Error() string    { return "409" }
func (conflictError) Conflicted() bool { return true }

// holdingStore lets its first write hold the key until it is cancelled. Other writes get a conflict
// meanwhile, or wait.
type holdingStore struct {
	ObjectStore
	waits    bool
	sent     atomic.Int64
	released chan struct{}
}

func (s *holdingStore) Do(ctx context.Context, _ core.Op, _ *Body) (core.Reply, error) {
	if s.sent.Add(1) == 1 {
		<-ctx.Done()
		close(s.released)
		return unknown, ctx.Err()
	}
	if s.waits {
		<-s.released
	}
	select {
	case <-s.released:
		return core.Reply{}, nil
	default:
		return unknown, conflictError{}
	}
}

func driverOver(t *testing.T, s ObjectStore, change func(*Options)) *Driver {
	o := Options{Dials: core.SpecDials(), Meta: struct{ meta.Metastore }{}, Stores: map[core.Store]ObjectStore{"s": s}, Log: slog.New(slog.DiscardHandler)}
	if change != nil {
		change(&o)
	}
	d, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func createOf(key string) core.Op {
	return core.Create(core.Obj{Store: "s", Key: key}, core.LiteralBody("data"), 1<<41)
}

func TestAHedgePassesACopyThatHoldsTheKey(t *testing.T) {
	for waits, within := range map[bool]time.Duration{false: firstHedge + time.Second/2, true: 8 * firstHedge} {
		synctest.Test(t, func(t *testing.T) {
			d, began := driverOver(t, &holdingStore{waits: waits, released: make(chan struct{})}, nil), time.Now()
			if got := d.Do(t.Context(), createOf(keys.Slot("star", 1, 0))).Outcome; got != core.OK || time.Since(began) > within {
				t.Errorf("later copies wait: %v: %s after %v", waits, got, time.Since(began))
			}
		})
	}
}

func TestAnObjectOfTheLogIsSentOnce(t *testing.T) {
	for first, sent := range map[core.Outcome]int64{core.OK: 1, core.Refused: 2} {
		synctest.Test(t, func(t *testing.T) {
			s := &scriptedStore{script: func(n int64) (time.Duration, core.Outcome) {
				if n == 1 {
					return 30 * time.Millisecond, first
				}
				return 30 * time.Millisecond, core.OK
			}}
			d, began := s.driver(t), time.Now()
			var flushes sync.WaitGroup
			for i, after := range []time.Duration{0, 10, 20, 100} {
				flushes.Go(func() {
					time.Sleep(after * time.Millisecond)
					got := d.Do(t.Context(), createOf(keys.Log(1, 7, 1))).Outcome
					if stored := got == core.OK || got == core.Exists; stored != (i > 0 || first == core.OK) || stored && time.Since(began) < time.Duration(sent)*30*time.Millisecond {
						t.Errorf("the first write is %s: flush %d gets %s after %v", first, i, got, time.Since(began))
					}
				})
			}
			flushes.Wait()
			if d.Do(t.Context(), createOf(keys.Log(1, 8, 1))); s.sent.Load() != sent+1 {
				t.Errorf("the first write is %s: %d requests for two objects", first, s.sent.Load())
			}
		})
	}
}

// pacedStore notes when keys are deleted.
type pacedStore struct {
	ObjectStore
	mu       sync.Mutex
	bySecond map[int64]int
}

func (s *pacedStore) Delete(_ context.Context, keys []string) ([]core.Reply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bySecond[time.Now().Unix()] += len(keys)
	return make([]core.Reply, len(keys)), nil
}

func TestDeletesArePacedByKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots = 8000
		s := &pacedStore{bySecond: map[int64]int{}}
		d := driverOver(t, s, func(o *Options) { o.DeletesPerSecond = 1000 })
		var all sync.WaitGroup
		for i := range slots {
			all.Go(func() {
				if r := d.Do(t.Context(), core.Delete(core.Obj{Store: "s", Key: fmt.Sprint(i)})); r.Outcome != core.OK {
					t.Error(r.Outcome)
				}
			})
		}
		all.Wait()
		for _, n := range s.bySecond {
			if n > 2000 || len(s.bySecond) > slots/1000+1 {
				t.Fatalf("keys by second: %v", s.bySecond)
			}
		}
	})
}

// walkingStore takes a minute for a listing, as a directory bucket does for a long chain.
type walkingStore struct{ ObjectStore }

func (walkingStore) Do(ctx context.Context, _ core.Op, _ *Body) (core.Reply, error) {
	select {
	case <-time.After(time.Minute):
		return core.Reply{}, nil
	case <-ctx.Done():
		return unknown, ctx.Err()
	}
}

func TestTheListingOfAChainMayTakeLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if r := driverOver(t, walkingStore{}, nil).Do(t.Context(), core.List("s", keys.ChainPrefix("star", 1), "", 1)); r.Outcome != core.OK {
			t.Error(r.Outcome)
		}
	})
}
