package protocol

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ReadListed reads the batch marker at a chain's checkpoint. An absorb lists only committed slots
// there, and does so before it writes a ref or a writer record for them. So the marker is all
// that the metastore proves of slots that are not absorbed. The verdicts are those of Lookup.
func (c *Chain) ReadListed(call *core.Call, t core.Turn, e *core.Env, checkpoint uint64) (Row[format.BatchMarker], core.Verdict) {
	key := keys.DueDenorm(c.shard(e), c.Star, c.Epoch, checkpoint)
	return Lookup(call, t, key, format.DecodeBatchMarker)
}

// ListedEnd is the slot after the last that a marker of ReadListed proves committed; 0: none.
func ListedEnd(marker *Row[format.BatchMarker]) uint64 {
	if len(marker.Val.Slots) == 0 {
		return 0
	}
	return marker.Val.End()
}

// provenEnd is the lowest possible cut, whatever the stores have.
func (s *Settlement) provenEnd() uint64 { return max(ListedEnd(&s.listed), s.Committed) }

// readMarker reads which slots of the open chain are proven, and returns the next step. A judgement
// of a later slot is kept, because slow stores would otherwise be read again for ever.
func (s *Settlement) readMarker(t core.Turn, e *core.Env) (next settlementStep, answered bool) {
	marker, v := s.chain.ReadListed(&s.call, t, e, s.head.Val.Checkpoint)
	if v == core.Working {
		return 0, false
	}
	s.listed = marker
	switch {
	case v != core.Done:
		return s.fail(v, marker.Why), true
	case s.slot < s.provenEnd():
		s.judge = JudgeSlot{}
	case s.judge.Fate == FateStale:
		return settlementJudgeSlot, true
	case s.judge.Fate == FateDead:
		return settlementFenceSlots, true
	}
	return settlementReadAhead, true
}

// reportLowCut reports acknowledged slots that another settler, which had no proof, has cut off.
func (s *Settlement) reportLowCut(t core.Turn) {
	if s.State < format.ChainCut || s.Cut >= s.Committed {
		return
	}
	first := keys.Slot(s.chain.Star, s.chain.Epoch, s.Cut)
	what := fmt.Sprintf("%s was lost, and its chain is cut there: the acknowledged slots %d to %d are dropped",
		first, s.Cut, s.Committed-1)
	t.NoteOf(core.NoteMissing, int64(s.Committed-s.Cut), what)
}
