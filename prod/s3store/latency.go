package s3store

import (
	"sync"
	"sync/atomic"
	"time"

	"nova/prod/internal/latency"
)

// maxLatency keeps a store that stalls from stretching timeouts without bound.
const maxLatency = 2 * time.Second

// Latency is how long the endpoint usually takes for a PUT or for a small GET, whichever is slower.
// It is 0 before the first answer, and without an endpoint.
func (e *Endpoint) Latency() time.Duration {
	if e == nil {
		return 0
	}
	return min(time.Duration(max(e.reads.usual.Load(), e.writes.usual.Load())), maxLatency)
}

// usualLatency is a low percentile of recent latencies, which leaves out stalls.
type usualLatency struct {
	mu     sync.Mutex
	recent latency.Window
	usual  atomic.Int64
}

func (l *usualLatency) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent.Add(took)
	l.usual.Store(int64(l.recent.Percentile(25)))
}
