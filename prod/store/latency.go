package store

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"nova/internal/latency"
)

const (
	// maxLatency keeps a store that stalls from stretching timeouts without bound.
	maxLatency         = 2 * time.Second
	maxUnloadedLatency = 750 * time.Millisecond
	// smallBody is the size up to which bandwidth adds little to the time of a PUT.
	smallBody   = 64 << 10
	leastPeriod = 5 * time.Minute
)

// Latency is how long the endpoint usually takes for a PUT or for a small GET, whichever is slower.
// It is 0 before the first answer, and without an endpoint.
func (e *Endpoint) Latency() time.Duration {
	if e == nil {
		return 0
	}
	return min(time.Duration(max(e.reads.usual.Load(), e.writes.usual.Load())), maxLatency)
}

// UnloadedLatency is Latency without what the process's own load adds: it counts only small
// requests, at their fastest in the last five to ten minutes. Overload is measured against it.
func (e *Endpoint) UnloadedLatency() time.Duration {
	if e == nil {
		return 0
	}
	return min(time.Duration(max(e.reads.least.Load(), e.smallWrites.least.Load())), maxUnloadedLatency)
}

func (e *Endpoint) notePut(bytes int64, took time.Duration) {
	e.writes.add(took)
	if bytes <= smallBody {
		e.smallWrites.add(took)
	}
}

// usualLatency is a low percentile of recent latencies, which leaves out stalls.
type usualLatency struct {
	usual atomic.Int64
	least atomic.Int64 // of usual, in this period and the one before

	mu            sync.Mutex
	recent        latency.Window
	periodBegan   time.Time
	leastInPeriod int64
}

func (l *usualLatency) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent.Add(took)
	usual, least := int64(l.recent.Percentile(25)), l.least.Load()
	if time.Since(l.periodBegan) >= leastPeriod {
		least = cmp.Or(l.leastInPeriod, usual)
		l.periodBegan, l.leastInPeriod = time.Now(), usual
	}
	l.leastInPeriod = min(l.leastInPeriod, usual)
	l.usual.Store(usual)
	l.least.Store(min(least, usual))
}
