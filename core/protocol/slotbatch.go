package protocol

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// slotBatch reads the footers of neighbouring slots, abreast.
type slotBatch struct {
	reads core.Group[ReadSlot]
	found core.Results[foundSlot]
	slots []SlotFooter // of found, once all are read; immutable
}

// foundSlot is one slot of a batch, and how its read ended.
type foundSlot struct {
	slot    SlotFooter
	verdict core.Verdict
	gone    bool // no store has the slot with an intact footer
}

// read reads the slots [from, end) that are not among those kept, and reports whether all are read.
func (b *slotBatch) read(t core.Turn, e *core.Env, c *Chain, from, end uint64, kept []SlotFooter) bool {
	n := int(end - from)
	if b.found.Len() != n {
		b.found.Make(n)
	}
	return b.reads.Run(t, n, e.Dials.FootersAbreast, func(i int, m *ReadSlot, t core.Turn) bool {
		slot := from + uint64(i)
		if k, ok := slices.BinarySearchFunc(kept, slot, func(s SlotFooter, slot uint64) int { return cmp.Compare(s.Slot, slot) }); ok {
			b.found.Set(i, foundSlot{slot: kept[k], verdict: core.Done})
			return true
		}
		v := m.Step(t, e, c.Const.Stores, keys.Slot(c.Star, c.Epoch, slot), format.FooterWindow{})
		if v == core.Working {
			return false
		}
		b.found.Set(i, foundSlot{SlotFooter{slot, m.Window, m.Footer}, v, m.Gone || v == core.Broken})
		return true
	})
}

// verdict is Broken if a slot is gone or torn, else Again if nothing definite is known of
// a slot, else Done.
func (b *slotBatch) verdict() core.Verdict {
	v := core.Done
	for _, f := range b.found.All() {
		switch {
		case f.gone:
			return core.Broken
		case f.verdict == core.Again:
			v = core.Again
		}
	}
	return v
}

// footers is the slots in order.
func (b *slotBatch) footers() []SlotFooter {
	if b.slots == nil {
		b.slots = make([]SlotFooter, b.found.Len())
		for i := range b.slots {
			b.slots[i] = b.found.At(i).slot
		}
	}
	return b.slots
}
