package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// footerSample reads some footers of a backlog that seems to fill the fetch cache, to find how much of it is
// large chunks. A slot that cannot be read is left out of the sample: its rewrite reports any damage.
//
// Successive surveys sample mostly the same slots. Each footer is read by its window, so that the driver's cache of
// footers can answer a later survey while it still holds that footer. That cache does not serve the read of a tail.
type footerSample struct {
	task
	stores []core.Store // of the chain; immutable
	reads  core.Group[protocol.ReadSlot]
	shares []int64 // the plan.LargeShare of each footer that was read; immutable
	unsure bool    // an answer was indefinite
}

// run reports whether it has finished.
func (s *footerSample) run(t core.Turn, e *core.Env, backlog *plan.Backlog) bool {
	slots := backlog.SlotsToSample(&e.Dials)
	if len(slots) == 0 {
		return true
	}
	first, _ := keys.ParseDue(backlog.From) // The survey has parsed it.
	if s.stores == nil {
		chain, v := lookup(&s.task, t, keys.ChainConst(first.Star, first.Epoch), format.DecodeChainConst)
		if v != core.Done || chain.Rev == 0 {
			s.unsure = v == core.Again
			return v != core.Working
		}
		s.stores = chain.Val.Stores
	}
	return s.reads.Run(t, len(slots), e.Dials.FootersAbreast, func(i int, r *protocol.ReadSlot, t core.Turn) bool {
		v := r.Step(t, e, s.stores, keys.Slot(first.Star, first.Epoch, slots[i].Slot), slots[i].Footer)
		if v == core.Done && !r.Gone {
			s.shares = append(slices.Clip(s.shares), plan.LargeShare(&e.Dials, r.Footer, r.Window))
		}
		s.unsure = s.unsure || v == core.Again
		return v != core.Working
	})
}

// failedSamples tracks the surveys in which a sample got no footer, and might get one at another try. A round cannot
// be taken back, so such a sample causes none at first. After plan.BetweenRounds the markers alone decide, since
// the rewrites of other slots may work.
type failedSamples struct {
	since    core.Ms // each survey has had one; 0: the last had none
	inSurvey bool    // the current one has
}

// shares returns the shares by which to judge the backlog of a finished sample.
func (f *failedSamples) shares(now core.Ms, d *core.Dials, s *footerSample) []int64 {
	if len(s.shares) > 0 || !s.unsure {
		return s.shares
	}
	f.inSurvey = true
	if f.since == 0 || f.since > now {
		f.since = now
	}
	if now >= f.since+plan.BetweenRounds(d) {
		return nil
	}
	return []int64{plan.WholeShare}
}

func (f *failedSamples) endSurvey() {
	if !f.inSurvey {
		f.since = 0
	}
	f.inSurvey = false
}
