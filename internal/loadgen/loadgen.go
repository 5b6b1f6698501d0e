// Package loadgen has what all load generators share: when a request is due, the bodies of its records, and the
// percentiles of the latencies.
package loadgen

import (
	"slices"
	"time"
)

// Schedule spaces requests evenly. A request is timed from when it was due, so a stalled server cannot
// hide the queue before it.
type Schedule struct {
	Began time.Time
	Rate  int // requests a second; 0: each is due as soon as it can be sent
}

// Begin returns a schedule whose first request is due now.
func Begin(rate int) Schedule { return Schedule{time.Now(), rate} }

// Due returns when request i is due.
func (s Schedule) Due(i int) time.Time {
	if s.Rate == 0 {
		return time.Now()
	}
	return s.Began.Add(time.Duration(i) * time.Second / time.Duration(s.Rate))
}

// Await sleeps until request i is due, and returns that time.
func (s Schedule) Await(i int) time.Time {
	due := s.Due(i)
	time.Sleep(time.Until(due))
	return due
}

// Percentiles summarises latencies. Without any it is zero.
type Percentiles struct{ P50, P99, Max time.Duration }

// Summarise sorts the latencies, and returns their percentiles.
func Summarise(latencies []time.Duration) Percentiles {
	n := len(latencies)
	if n == 0 {
		return Percentiles{}
	}
	slices.Sort(latencies)
	return Percentiles{latencies[n/2], latencies[n*99/100], latencies[n-1]}
}
