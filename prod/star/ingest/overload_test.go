package ingest

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOverloadTakesManyRequestsAndALongWait(t *testing.T) {
	for _, c := range []struct {
		what       string
		batches    int
		oneSession bool
		latency    time.Duration
		want       bool
	}{
		{"many requests wait for long", overloadRequests, false, time.Second, true},
		{"few wait for a store that stalls", overloadRequests - 1, false, time.Second, false},
		{"many are answered in time", 2 * overloadRequests, false, overloadAfter / 4, false},
		{"one session has sent many batches", 2 * overloadRequests, true, time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, b := batcherOn(t, BatchLimits{})
			s.latency = c.latency
			appender := b.Appender(1)
			for i := range c.batches {
				if !c.oneSession {
					appender = b.Appender(uint64(1 + i))
				}
				if _, err := appender.Add(t.Context(), texts("x")); err != nil {
					t.Fatal(err)
				}
			}
			overloaded := false
			for range 500 {
				time.Sleep(10 * time.Millisecond)
				overloaded = overloaded || b.Overloaded()
			}
			if overloaded != c.want || b.Overloaded() || b.requests.Total() != 0 {
				t.Errorf("%s: overloaded %v, and %v in the end, with %d requests", c.what, overloaded, b.Overloaded(), b.requests.Total())
			}
		})
	}
}

func TestOverloadFollowsTheStoresLatency(t *testing.T) {
	const usual = 600 * time.Millisecond
	for latency, want := range map[time.Duration]bool{usual: false, 10 * usual: true} {
		synctest.Test(t, func(t *testing.T) {
			s, b := batcherOn(t, BatchLimits{PerSecond: 20})
			s.latency, b.StoreLatency = latency, func() time.Duration { return usual }
			overloaded := false
			for i := range uint64(8000) {
				overloaded = overloaded || b.Overloaded()
				mustAppend(t, b, i%100, "x")
				time.Sleep(time.Second / 2000)
			}
			time.Sleep(time.Minute)
			if overloaded != want {
				t.Errorf("slots take %v: overloaded %v", latency, overloaded)
			}
		})
	}
}
