// Package inuse knows which streams have open requests.
package inuse

import (
	"maps"
	"slices"
	"sync"
)

// Streams counts the open requests of each stream.
type Streams struct {
	mu       sync.Mutex
	requests map[uint64]int
}

// Add counts so many more requests, or fewer.
func (u *Streams) Add(stream uint64, n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.requests == nil {
		u.requests = map[uint64]int{}
	}
	u.requests[stream] += n
	if u.requests[stream] == 0 {
		delete(u.requests, stream)
	}
}

// Sorted returns the streams that have a request.
func (u *Streams) Sorted() []uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Sorted(maps.Keys(u.requests))
}
