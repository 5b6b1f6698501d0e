package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// footerSample reads some footers of a backlog that seems to fill the fetch cache, and takes the large chunks
// out of its count. A slot that cannot be read is left out of the sample: its rewrite reports any damage.
type footerSample struct {
	task
	stores []core.Store // of the chain; immutable
	reads  core.Group[protocol.ReadSlot]
	shares int64 // the sum of plan.LargeShare
	read   int   // footers
}

// run reports whether it has finished.
func (s *footerSample) run(t core.Turn, e *core.Env, backlog *plan.Backlog) bool {
	slots := backlog.SlotsToSample(&e.Dials)
	if len(slots) == 0 {
		return true
	}
	first, _ := keys.ParseDue(backlog.From) // The survey has parsed it.
	if s.stores == nil {
		chain, v := read(&s.task, t, keys.ChainConst(first.Star, first.Epoch), format.DecodeChainConst)
		if v != core.Done {
			return v != core.Working
		}
		s.stores = chain.Val.Stores
	}
	if !s.reads.Run(t, len(slots), e.Dials.FootersAbreast, func(i int, r *protocol.ReadSlot, t core.Turn) bool {
		v := r.Step(t, e, s.stores, keys.Slot(first.Star, first.Epoch, slots[i]), format.FooterWindow{})
		if v == core.Done && !r.Gone {
			s.shares, s.read = s.shares+plan.LargeShare(&e.Dials, r.Footer, r.Window), s.read+1
		}
		return v != core.Working
	}) {
		return false
	}
	backlog.DiscountLargeChunks(s.shares, s.read)
	return true
}
