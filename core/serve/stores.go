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

// nextStores chooses the stores of a new epoch. One that has failed is left out only if another is
// known to work. Otherwise all others may be lost, and a chain in them alone could never be settled.
//
// Failures count as of the roll's start. A slow roll would otherwise forget its cause, and take that store again.
func (s *Star) nextStores(e *core.Env) []core.Store {
	class := e.Stores.ByClass[s.Class]
	set := s.failures.storesFor(class, s.rolledAt, e.Dials.LiveHeadProbe)
	someFailed, someWork := false, false
	for i, store := range s.chain.Const.Stores {
		failed, works := s.pipeline.judgeStore(i)
		someFailed, someWork = someFailed || failed, someWork || works && slices.Contains(set, store)
	}
	if someFailed && !someWork {
		return s.failures.mostStores(class)
	}
	return set
}

// judgeStore reports whether a store of the chain has failed to take a pending slot, and whether it
// has taken the last one that it was sent.
func (p *pipeline) judgeStore(i int) (failed, works bool) {
	for k := p.first; k < p.next; k++ {
		if r := &p.at(k).replicas[i]; r.writing {
			failed, works = failed || r.step == replicaFailed, r.step == replicaStands || r.step == replicaConfirm
		}
	}
	return failed, works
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
