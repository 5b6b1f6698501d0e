// Package latency estimates how long requests take from the most recent ones.
package latency

import (
	"slices"
	"time"
)

const samples = 32

// Window holds the last latencies. Its zero value is empty. It is not safe for concurrent use.
type Window struct {
	recent, sorted [samples]time.Duration
	next, filled   int
}

// Add replaces the oldest latency.
func (w *Window) Add(took time.Duration) {
	w.recent[w.next] = took
	w.next, w.filled = (w.next+1)%samples, min(w.filled+1, samples)
	w.sorted = w.recent
	slices.Sort(w.sorted[:w.filled])
}

// Empty reports whether no latency was added yet.
func (w *Window) Empty() bool { return w.filled == 0 }

// Full reports whether each new latency replaces an old one.
func (w *Window) Full() bool { return w.filled == samples }

// Percentile is the latency at a percentile from 0 to 100, or 0 if the window is empty.
func (w *Window) Percentile(p int) time.Duration { return w.sorted[max(w.filled-1, 0)*p/100] }
