package restore

import (
	"slices"

	"nova/core"
)

// schedule chooses the chain to absorb. That is the first by cut, unless it meets a gap: the log may
// lack the cut of a chain that has the missing records. The others are then tried in order, and the
// first fills its gaps only once none of them can finish.
type schedule struct {
	current  int  // index into found.chains
	deferred bool // the first chain is still at the gap that it met
	forced   bool // every chain has met a gap since one last finished
}

// pass leaves the current chain at a gap.
func (s *schedule) pass(f *found) {
	next := (s.current + 1) % len(f.chains)
	*s = schedule{current: next, deferred: true, forced: next == 0}
}

// yield moves the current chain behind all others, before a slot that has a fence in another store. If the log
// has lost a cut that dropped the slot, later chains have acknowledged other records under its sequence numbers.
// These must be absorbed first. If the cut has kept the slot, those chains wait for it at a gap.
func (s *schedule) yield(f *found, slot uint64) {
	c := f.chains[s.current]
	c.yieldsFrom = slot + 1
	s.finish(f)
	f.chains = append(f.chains, c) // finish has made a new slice.
}

// mustYield reports whether a chain yields before a slot. None does in a restore to an earlier time, where
// other chains would not wait at a gap, but drop the stream's later records.
func (c *chain) mustYield(slot *readSlot, until core.Ms) bool {
	return slot.fenced && c.cutRev == notCut && slot.Slot >= c.yieldsFrom && until == 0
}

// finish removes the current chain.
func (s *schedule) finish(f *found) {
	f.chains = slices.Concat(f.chains[:s.current], f.chains[s.current+1:])
	*s = schedule{deferred: s.current > 0}
}
