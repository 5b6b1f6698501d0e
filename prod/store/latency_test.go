package store

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoadDoesNotRaiseTheUnloadedLatency(t *testing.T) {
	const near, far, loaded = 30 * time.Millisecond, 600 * time.Millisecond, 2 * time.Second
	synctest.Test(t, func(t *testing.T) {
		var e Endpoint
		for _, phase := range []struct {
			what              string
			bytes             int64
			lasts, took, want time.Duration
		}{
			{"a distant store", 100, time.Second, far, far},
			{"it becomes fast", 100, time.Minute, near, near},
			{"the processor is busy", 100, leastPeriod, loaded, near},
			{"it is idle again", 100, time.Minute, near, near},
			{"the uplink is saturated", 4 << 20, time.Hour, loaded, near},
			{"the store stays slow", 100, 3 * leastPeriod, far, far},
			{"it stalls", 100, 3 * leastPeriod, loaded, maxUnloadedLatency},
		} {
			for range phase.lasts / time.Second {
				e.notePut(phase.bytes, phase.took)
				time.Sleep(time.Second)
			}
			if e.UnloadedLatency() != phase.want || e.Latency() != phase.took {
				t.Errorf("%s: %v without load, want %v; %v for timeouts", phase.what, e.UnloadedLatency(), phase.want, e.Latency())
			}
		}
	})
}
