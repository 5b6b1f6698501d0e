package protocol

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// missingSlots is what a settlement knows of slots below the cut that no store has intact. It absorbs
// nothing of their batch, so that no stream leaves the chain and gets a sequence number again. The
// batch's marker lists them as missing, as it would absorbed ones, until they are back or a person
// accepts their loss. Then they are absorbed as empty, and each gap that they leave is marked as lost.
type missingSlots struct {
	marker   Row[format.BatchMarker] // of the batch, as it was before the last look for its slots
	accepted bool                    // a person has accepted the loss of a slot of the chain
	after    string                  // the last marker that the search for an acceptance has read
}

// judgeBatch says whether the batch can be absorbed, and returns the next step.
func (s *Settlement) judgeBatch() settlementStep {
	from := s.head.Val.Checkpoint
	switch v := s.batch.verdict(); {
	case v == core.Done:
		return settlementAbsorbBatch
	case v == core.Again:
		return s.leave(v)
	case !s.gone || s.goneFrom != from:
		// Perhaps another process absorbed these slots, and they were rewritten and trimmed,
		// while this settler was paused. The head says so.
		s.gone, s.goneFrom, s.batch = true, from, slotBatch{}
		return settlementReadMissing
	}
	next := settlementAbsorbBatch
	for _, f := range s.batch.found.All() {
		switch {
		case f.verdict == core.Again:
			return s.leave(f.verdict)
		case f.gone && s.missing.stateOf(f.slot.Slot) != format.SlotAccepted:
			next = settlementReportMissing
		}
	}
	return next
}

func (s *Settlement) failBatch(v core.Verdict) settlementStep {
	return s.fail(v, fmt.Sprintf("the slots from %d on do not continue what is absorbed, or a row does not decode", s.head.Val.Checkpoint))
}

// stepMissing takes a step about missing slots, and returns the next.
func (s *Settlement) stepMissing(t core.Turn, e *core.Env) (next settlementStep, answered bool) {
	c, m := &s.chain, &s.missing
	switch core.AtStep(&t, s.step) {
	case settlementReadMissing: // Before the second look: a slot that is back by then is not given up.
		marker, v := c.ReadListed(&s.call, t, e, s.goneFrom)
		if v == core.Working {
			return 0, false
		}
		if m.marker = marker; v != core.Done {
			return s.fail(v, marker.Why), true
		}
		return s.confirmThen(settlementReadHead), true
	case settlementReportMissing:
		if writes := s.reportMissing(t.Now, e); s.call.Sent() || writes != nil {
			r, answered := s.call.Await(t, core.Txn(writes...))
			if !answered {
				return 0, false
			}
			if r.Outcome != core.OK {
				return s.leave(core.Again), true
			}
		}
		gone := slices.IndexFunc(s.batch.found.All(), func(f foundSlot) bool { return f.gone })
		slot := s.goneFrom + uint64(gone)
		t.NoteOf(core.NoteMissing, 1, keys.Slot(c.Star, c.Epoch, slot))
		s.Missing = true
		return s.fail(core.Broken, fmt.Sprintf("slot %d below the cut is missing or damaged in every store of %v: restore a replica, or see nova lost ls", slot, c.Const.Stores)), true
	case settlementFindAccepted: // The rewrite keeps such a marker until the whole chain is absorbed.
		from, end := keys.ChainBatchesRange(c.shard(e), c.Star, c.Epoch)
		page, answered := s.call.Await(t, core.Scan(max(from, m.after), end, e.Dials.ScanPage))
		switch {
		case !answered:
			return 0, false
		case page.Outcome != core.OK:
			return s.leave(core.Again), true
		}
		for _, row := range page.Rows {
			marker, _ := format.DecodeBatchMarker(row.Val) // One that is damaged accepts nothing.
			m.accepted, m.after = m.accepted || HasAccepted(&marker), row.Key+"\x00"
		}
		switch {
		case m.accepted:
			return settlementReadHead, true
		case !page.More:
			return s.failBatch(core.Broken), true
		}
	default:
	}
	return s.step, true
}

// HasAccepted reports whether a batch has a slot whose loss is accepted, and not written off yet.
func HasAccepted(m *format.BatchMarker) bool {
	return slices.ContainsFunc(m.Slots, func(s format.BatchSlot) bool { return s.State == format.SlotAccepted })
}

func (m *missingSlots) stateOf(slot uint64) format.SlotState {
	for _, s := range m.marker.Val.Slots {
		if s.Slot == slot {
			return s.State
		}
	}
	return format.SlotStands
}

// reportMissing returns the writes that make the batch's marker say which slots are missing, or nil
// if it says so already.
func (s *Settlement) reportMissing(now core.Ms, e *core.Env) []core.Write {
	b, was := &Batch{Chain: &s.chain, Slots: s.batch.footers(), Claim: s.claim.mark}, &s.missing.marker
	a := Absorb{head: s.head, marker: *was}
	a.addSlots(now, e, b)
	marker := &a.marker.Val
	for i := range marker.Slots {
		slot := &marker.Slots[i]
		k := int(slot.Slot - s.goneFrom)
		if k < s.batch.found.Len() && s.batch.found.At(k).gone && slot.State == format.SlotStands {
			slot.State = format.SlotMissing
		}
	}
	if marker.Missing == 0 {
		marker.Missing = now
	}
	if was.Rev != 0 && marker.Encode() == was.Val.Encode() {
		return nil
	}
	return a.armMarker(e, b)
}

// markFound corrects the slots of a marker that were missing and that a batch has. It reports
// whether there were any.
func markFound(slots []format.BatchSlot, b *Batch) (found bool) {
	for i, s := range slots {
		k := s.Slot - b.first()
		if s.State != format.SlotStands && k < uint64(len(b.Slots)) && b.Slots[k].Footer != "" {
			slots[i], found = format.BatchSlot{Slot: s.Slot, Footer: b.Slots[k].Window}, true
		}
	}
	return found
}

// addLost closes a ref that marks the records before a chunk as lost, if the transaction has room.
func (d *rowsDraft) addLost(refs *refsDraft, next *format.Chunk) bool {
	if len(refs.spans) > 0 && !d.closeRef(refs) {
		return false
	}
	record := refs.open
	ref := plan.LostBefore(next, &record)
	if !d.reserve(ref) {
		return false
	}
	if len(refs.done) == 0 {
		refs.newest = record.Newest
	}
	refs.done, refs.open, refs.writer = append(refs.done, ref), record, record
	return true
}
