package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// reachFinder finds up to which slot a chain fits into Dials.StagedBytes, from the batch that is worked on.
// It sums the slots that the batch markers name. The batch's own slots give only an estimate (stagedSlots),
// and if they are larger than the later ones, that would have every stream rewritten twice in one round.
//
// If all fit, it takes the slots from the checkpoint on to be like those. A round includes a batch whose marker
// exists, even if its absorb has not ended yet.
type reachFinder struct {
	task
	checkpoint uint64 // of the chain, when the batch was opened
	end        uint64 // the slots before it are summed; 0: none yet
	bytes      int64
}

// find reports whether it has finished. It reads nothing if the estimate reaches the checkpoint. If a marker
// cannot be read, it ends there.
func (f *reachFinder) find(t core.Turn, e *core.Env, era *SettleRewrite, batch *format.BatchMarker, estimate uint64) bool {
	if estimate >= f.checkpoint {
		return true
	}
	if f.end == 0 && !f.add(&e.Dials, batch) {
		return true
	}
	for f.end < f.checkpoint {
		page, v := f.scan(t, func() core.Op {
			key, _ := keys.ParseDue(era.markers[era.current].Key)
			at := func(slot uint64) string { return keys.DueDenorm(key.Shard, key.Star, key.Epoch, slot) }
			return core.Scan(at(f.end), at(f.checkpoint), e.Dials.ScanPage)
		})
		if v != core.Done {
			return v != core.Working
		}
		for _, row := range page.Rows {
			if marker, err := format.DecodeBatchMarker(row.Val); err != nil || !f.add(&e.Dials, &marker) {
				return true
			}
		}
		if !page.More {
			break
		}
	}
	f.end += uint64((e.Dials.StagedBytes - f.bytes) * int64(f.end-batch.Slots[0].Slot) / f.bytes)
	return true
}

// add sums the slots of a batch, and reports whether all of them fit. If the absorb has counted the batch, large chunks
// and those of busy streams are left out, as they are when a round is chosen. Otherwise they would split the round.
func (f *reachFinder) add(d *core.Dials, batch *format.BatchMarker) bool {
	size := func(slot format.BatchSlot) int64 { return slot.Footer.Off + slot.Footer.Len + plan.StagedOverhead }
	var whole int64
	for _, slot := range batch.Slots {
		whole += size(slot)
	}
	quiet := whole
	if batch.Load.Rows > 0 {
		quiet = min(plan.QuietSize(d, batch.Load.Staged, batch.Load.Busy), whole)
	}
	for _, slot := range batch.Slots {
		f.bytes += max(size(slot)*quiet/whole, 1)
		if f.bytes > d.StagedBytes {
			return false
		}
		f.end = slot.Slot + 1
	}
	return true
}
