// Package tails gathers concurrent requests for tails. Each needs a read of etcd that is sent after
// it came, and that read costs as much as ten requests.
package tails

import (
	"context"
	"sync"
	"time"

	"nova/core/serve"
)

// linger is the longest that a request waits for others.
const linger = 2 * time.Millisecond

// Gatherer holds requests until as many wait as were lately in progress at once. So a caller that is
// alone never waits, and callers that ask again and again share each read.
type Gatherer struct {
	wake chan struct{}

	mu       sync.Mutex
	waiting  map[uint64]uint64 // the stream, by the request's ID
	active   int               // between Begin and End
	expected int               // the most that were active since the last batch
}

// NewGatherer returns a gatherer, which does nothing without Run.
func NewGatherer() *Gatherer {
	return &Gatherer{wake: make(chan struct{}, 1), waiting: map[uint64]uint64{}}
}

// Begin adds a request.
func (g *Gatherer) Begin(id, stream uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting[id] = stream
	g.active++
	g.expected = max(g.expected, g.active)
	if len(g.waiting) == 1 || len(g.waiting) == g.expected {
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
}

// End notes that a request was answered or given up.
func (g *Gatherer) End(id uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.waiting, id)
	g.active--
}

// Run sends one batch after the other, until ctx ends.
func (g *Gatherer) Run(ctx context.Context, send func([]serve.TailRequest)) {
	var timeout <-chan time.Time // set while requests wait
	for {
		overdue := false
		select {
		case <-g.wake:
		case <-timeout:
			overdue = true
		case <-ctx.Done():
			return
		}
		batch, held := g.take(overdue)
		switch {
		case !held:
			timeout = nil
		case timeout == nil:
			timeout = time.After(linger)
		}
		if len(batch) > 0 {
			send(batch)
		}
	}
}

// take returns the requests that wait, or reports that they are held for more.
func (g *Gatherer) take(overdue bool) (batch []serve.TailRequest, held bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if n := len(g.waiting); n == 0 || n < g.expected && !overdue {
		return nil, n > 0
	}
	batch = make([]serve.TailRequest, 0, len(g.waiting))
	for id, stream := range g.waiting {
		batch = append(batch, serve.TailRequest{ID: id, Stream: stream})
	}
	g.waiting, g.expected = make(map[uint64]uint64, len(batch)), g.active
	return batch, false
}
