package dirstore

import (
	"sync"

	"golang.org/x/sys/unix"

	"nova/core"
)

const (
	leastJump core.Ms = 1000
	// distrustFor is how long after a jump the wall clock counts as wrong.
	distrustFor core.Ms = 3_600_000
)

// clock stands in for the clock of a bucket, with which auditors compare theirs before they delete.
// It counts on from the wall clock at the start by the time since boot, which nobody sets, and
// follows a jump only after an hour.
type clock struct {
	now, steady func() core.Ms

	mu            sync.Mutex
	trusted, last core.Ms // differences of the two clocks
	jumped        core.Ms // when last was first seen, by steady
}

func (c *clock) start(now, steady func() core.Ms) {
	c.now, c.steady = now, steady
	c.trusted, c.jumped = now()-steady(), steady()
	c.last = c.trusted
}

// Skew implements s3store.Backend.
func (s *Store) Skew() core.Ms {
	c := &s.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	steady := c.steady()
	offset := c.now() - steady
	if isJump(offset - c.last) {
		c.last, c.jumped = offset, steady
	}
	if steady-c.jumped >= distrustFor {
		c.trusted, c.last = offset, offset
	}
	return c.trusted - offset
}

func isJump(by core.Ms) bool { return max(by, -by) >= leastJump }

// sinceBoot includes the time for which the machine was suspended.
func sinceBoot() core.Ms {
	var t unix.Timespec
	_ = unix.ClockGettime(bootClock, &t) // Every supported kernel has this clock.
	return core.Ms(t.Nano() / 1e6)
}
