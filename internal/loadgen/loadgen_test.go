package loadgen

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAStallCountsForEveryRequestThatItDelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		schedule := Begin(100)
		var latencies []time.Duration
		for i := range 200 {
			due := schedule.Await(i)
			if i == 50 {
				time.Sleep(1500 * time.Millisecond)
			}
			latencies = append(latencies, time.Since(due))
		}
		want := Percentiles{510 * time.Millisecond, 1490 * time.Millisecond, 1500 * time.Millisecond}
		if got := Summarise(latencies); got != want || Summarise(nil) != (Percentiles{}) {
			t.Errorf("got %v, want %v", got, want)
		}
		if closedLoop := Begin(0); !closedLoop.Await(1000).Equal(closedLoop.Began) {
			t.Error("a request without a rate has waited")
		}
	})
}
