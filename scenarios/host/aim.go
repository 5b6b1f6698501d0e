package host

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
)

// aims makes events coincide. Every passing state of a process, such as a start, a handover, a create or
// the fill of a cache, shows in a request to a store. So a seed picks some kinds of request. It holds such a
// request or its answer for a moment, and meanwhile wakes the users that pause, or injects another fault.
type aims struct {
	r     *run
	until context.Context

	mu   sync.Mutex
	rng  *rand.Rand
	hits map[string]int // by kind of request
	now  chan struct{}  // is closed and replaced at each hit
}

const (
	// A seed picks one kind of request in so many, and more of a process that starts or stops.
	aimsOneIn, passingOneIn = 6, 2
	hitsOfAKind             = 2
	// longestHold is too short to be a fault: it excuses nothing.
	longestHold = 60 * time.Millisecond
)

// aimUntil aims at requests until a context ends.
func (r *run) aimUntil(until context.Context) {
	r.net.aims.Store(&aims{r: r, until: until, rng: newRand(r.seed, 8), hits: map[string]int{}, now: make(chan struct{})})
}

// kindOf names a request to the metastore by what it does to which kinds of row.
func kindOf(op *core.Op) string {
	kind := fmt.Sprint(op.Kind, " ", firstPart(op.Key))
	for _, w := range op.Txn {
		if part := fmt.Sprint(" ", w.Verb, firstPart(w.Version.Key)); !strings.Contains(kind, part) {
			kind += part
		}
	}
	return kind
}

func firstPart(key string) string {
	part, _, _ := strings.Cut(key, "/")
	return part
}

// aim may change what happens to a request. Those of auditors are left to the simulator of the core.
func (s site) aim(kind string, w *memstores.Trip) {
	a := s.net.aims.Load()
	if a == nil || a.until.Err() != nil || s.p == nil || s.p.node != nil && !s.p.isStar() {
		return
	}
	oneIn := uint32(aimsOneIn)
	if !s.p.serves.Load() {
		kind, oneIn = fmt.Sprint("passing ", s.p.runs.Load(), kind), passingOneIn
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if crc32.ChecksumIEEE(fmt.Append(nil, a.r.seed, kind))%oneIn != 0 || a.hits[kind] == hitsOfAKind || a.rng.IntN(2) == 0 {
		return
	}
	if !s.net.has("aimed requests") {
		return
	}
	a.hits[kind]++
	close(a.now)
	a.now = make(chan struct{})
	*pick(a.rng, &w.There, &w.Back, &w.Back) += time.Duration(a.rng.Int64N(int64(longestHold)))
	switch faulty, rarely := s.net.faulty.Load(), a.rng.IntN(16) == 0; {
	case rarely && s.p.isStar() && faulty:
		a.r.strike(s.p.node, pick(a.rng, starKilled, starRestarted, processFroze, starCut), s.net.between(0, longestFault))
	case rarely && a.r.shape.weather == restarts:
		a.r.die(pick(a.rng, a.r.stars...), starRestarted)
	case s.p.files != nil && s.hop != toObject: // No network lies between a server and its Pebble.
	case faulty && a.rng.IntN(4) == 0:
		w.Unanswered = true
		s.note(answerLost, 0)
	}
}

// pauseForAim is pause, which an aimed request may end early.
func (u *user) pauseForAim(most time.Duration) {
	var hit <-chan struct{}
	if a := u.r.net.aims.Load(); a != nil && u.oneIn(2) {
		a.mu.Lock()
		hit = a.now
		a.mu.Unlock()
	}
	select {
	case <-time.After(time.Duration(u.rng.Int64N(int64(most)))):
	case <-hit:
	}
}
