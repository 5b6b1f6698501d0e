package daemon

import (
	"maps"
	"slices"
	"sync"
)

// streamsInUse counts the open requests of each stream.
type streamsInUse struct {
	mu       sync.Mutex
	requests map[uint64]int
}

// Keep spares a stream from delete-on-empty until release is called, while a star of this process leads it.
func (s *Session) Keep(stream uint64) (release func()) {
	s.c.kept.add(stream, 1)
	return func() { s.c.kept.add(stream, -1) }
}

func (u *streamsInUse) add(stream uint64, n int) {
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

func (u *streamsInUse) sorted() []uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Sorted(maps.Keys(u.requests))
}
