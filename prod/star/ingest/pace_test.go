package ingest

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/bodies"
)

const putLatency = 30 * time.Millisecond

func TestSlotsArePaced(t *testing.T) {
	for _, c := range []struct {
		name           string
		streams, bound int
		slots          int // in two seconds, at most
		p50            time.Duration
	}{
		{"many streams", 500, 0, 110, 41 * time.Millisecond},
		{"many writers of one stream", 1, 0, 110, 41 * time.Millisecond},
		{"bounded, after a pause", 500, 20, 45, 56 * time.Millisecond}, // The first few slots look like a burst.
	} {
		synctest.Test(t, func(t *testing.T) {
			s, b := batcherOn(t, BatchLimits{PerSecond: c.bound})
			s.latency = putLatency
			var clients sync.WaitGroup
			took := make([]time.Duration, 2000)
			for i := range took {
				began, p := time.Now(), mustAppend(t, b, uint64(i%c.streams), "small")
				clients.Go(func() {
					if _, err := p.Wait(t.Context()); err != nil {
						t.Error(err)
					}
					took[i] = time.Since(began)
				})
				time.Sleep(time.Millisecond)
			}
			clients.Wait()
			if p50 := slices.Sorted(slices.Values(took))[len(took)/2]; s.slots > c.slots || p50 > c.p50 || took[0] != putLatency {
				t.Errorf("%s: %d slots, p50 %v, the first append took %v", c.name, s.slots, p50, took[0])
			}
		})
	}
}

// A lone client waits for the bound only once it has used the slots of five seconds.
func TestUnusedSlotsAreSavedForABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bound = 20
		s, b := batcherOn(t, BatchLimits{PerSecond: bound})
		s.latency = time.Millisecond
		for _, c := range []struct {
			idle, busy time.Duration
			slots      int
		}{{time.Hour, time.Second, 6 * bound}, {0, time.Minute, 60 * bound}, {2 * time.Second, time.Second, 3 * bound}} {
			time.Sleep(c.idle)
			slots := 0
			for began := time.Now(); time.Since(began) < c.busy; slots++ {
				if _, err := mustAppend(t, b, 1, "small").Wait(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if slots < c.slots-1 || slots > c.slots+1 {
				t.Errorf("%d slots in %v after a pause of %v, want %d", slots, c.busy, c.idle, c.slots)
			}
		}
	})
}

// Full slots are neither paced nor bounded, and sessions that share a stream do not take turns.
func TestFullSlotsOfSeveralSessionsGoAbreast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 1 << 10, PerSecond: 1})
		s.latency = putLatency
		writers := []*Appender{b.Appender(1), b.Appender(1)}
		for i := range 4 {
			if _, err := writers[i%2].Add(t.Context(), texts(bodies.Text(1<<10))); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.now != 4 || len(s.held[1]) != 4 {
			t.Errorf("%d slots are in flight with %d records, want 4 and 4", s.now, len(s.held[1]))
		}
	})
}

func TestSlotsOfLargeAppendsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 40_000})
		s.latency = putLatency
		for i := range uint64(1000) { // Twelve full slots a second, for two seconds.
			mustAppend(t, b, i%100, bodies.Text(1000))
			time.Sleep(2 * time.Millisecond)
		}
		time.Sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.slots > 110 {
			t.Errorf("%d slots", s.slots)
		}
	})
}
