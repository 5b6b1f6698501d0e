package serve

import (
	"slices"

	"nova/core"
	"nova/core/protocol"
)

// Chain is the star's newest epoch with its stores, which are immutable; epoch 0: it has none yet.
func (s *Star) Chain() (epoch uint64, stores []core.Store) {
	return s.chain.Epoch, s.chain.Const.Stores
}

// takeAnswering takes the host's word for which stores answer, and begins a roll if the chain should
// have others. So a store that was left out after a failure gets replicas again.
func (s *Star) takeAnswering(now core.Ms, e *core.Env, r *Request) {
	if s.step != starRun || s.rolling || r.Epoch != s.chain.Epoch {
		return
	}
	class := e.Stores.ByClass[s.Class]
	s.failures = failures{}
	for _, store := range class {
		if !slices.Contains(r.Answering, store) {
			s.failures.add(class, store, now)
		}
	}
	if !slices.Equal(s.failures.storesFor(class, now, e.Dials.LiveHeadProbe), s.chain.Const.Stores) {
		s.right.lost = true
	}
}

// hasOtherStore reports whether the running epoch has a store that an old one lacks.
func (s *Star) hasOtherStore(old *protocol.Chain) bool {
	return slices.ContainsFunc(s.chain.Const.Stores, func(store core.Store) bool { return !slices.Contains(old.Const.Stores, store) })
}

// standing counts the stores that are known to hold the slot.
func (s *pendingSlot) standing(c *protocol.Chain) (n int) {
	for i := range c.Const.Stores {
		if s.replicas[i].step == replicaStands {
			n++
		}
	}
	return n
}
