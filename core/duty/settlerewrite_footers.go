package duty

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// batchSlots is what the stores say of a batch's slots: which are there, and which chunks they hold.
// Invariant: a slot is in one of the sets only after a definite answer from every replica.
type batchSlots struct {
	marker  format.BatchMarker
	reads   core.Group[protocol.ReadSlot]
	footers core.Results[slotFooter] // of marker.Slots

	missing    slotSet        // every store calls them absent
	accepted   slotSet        // the same, and an operator has accepted their loss
	torn       slotSet        // their footer is damaged in every replica
	tornChunks []format.Chunk // what refs name in those; immutable
}

// slotFooter is what came of reading the footer of one slot.
type slotFooter struct {
	verdict core.Verdict
	gone    bool // every store calls the slot absent
	footer  format.Footer
}

// slotSet is slots of one chain, ascending; immutable.
type slotSet []uint64

func (s slotSet) has(slot uint64) bool {
	_, found := slices.BinarySearch(s, slot)
	return found
}

// namedBy reports whether a ref to the chain names one of the slots.
func (s slotSet) namedBy(ref *format.Ref) bool {
	return slices.ContainsFunc(ref.Spans, func(span format.Span) bool { return s.has(span.Slot) })
}

// readFooters reads the footer of every slot. It reports whether all answers are there.
func (b *batchSlots) readFooters(t core.Turn, e *core.Env, chain *protocol.Chain) bool {
	if !b.reads.Run(t, len(b.marker.Slots), e.Dials.FootersAbreast, func(i int, read *protocol.ReadSlot, t core.Turn) bool {
		slot := &b.marker.Slots[i]
		if slot.State == format.SlotWrittenOff { // No ref names the slot any more: an empty footer will do.
			b.footers.Set(i, slotFooter{verdict: core.Done})
			return true
		}
		v := read.Step(t, e, chain.Const.Stores, keys.Slot(chain.Star, chain.Epoch, slot.Slot), slot.Footer)
		if v != core.Working {
			b.footers.Set(i, slotFooter{v, read.Gone, read.Footer})
		}
		return v != core.Working
	}) {
		return false
	}
	b.reads = core.Group[protocol.ReadSlot]{}
	return true
}

// judgeFooters fills the sets, and reports whether every answer was definite. A missing slot is
// never given up without an operator: the process may be asking the wrong stores.
func (b *batchSlots) judgeFooters(t core.Turn, chain *protocol.Chain) bool {
	for i, read := range b.footers.All() {
		switch slot := &b.marker.Slots[i]; {
		case read.verdict == core.Again:
			return false
		case read.verdict == core.Broken:
			b.torn = append(slices.Clip(b.torn), slot.Slot)
		case read.gone && slot.State == format.SlotAccepted:
			b.accepted = append(slices.Clip(b.accepted), slot.Slot)
		case read.gone:
			b.missing = append(slices.Clip(b.missing), slot.Slot)
		}
	}
	if n := len(b.missing); n > 0 {
		t.NoteOf(core.NoteMissing, int64(n), keys.Slot(chain.Star, chain.Epoch, b.missing[0]))
	}
	return true
}

func (b *batchSlots) addTornChunks(refs []plan.RefRow) {
	b.tornChunks = slices.Clip(b.tornChunks)
	for i := range refs {
		for _, span := range refs[i].Spans {
			if b.torn.has(span.Slot) {
				b.tornChunks = append(b.tornChunks, span.Chunk)
			}
		}
	}
}

// chunks yields every chunk of the batch.
func (b *batchSlots) chunks(yield func(format.Chunk) bool) {
	for i := range b.footers.Len() {
		footer := b.footers.At(i).footer
		for k := range footer.Len() {
			if !yield(footer.Chunk(k)) {
				return
			}
		}
	}
	slices.Values(b.tornChunks)(yield)
}

// namedStreams returns the streams of the chunks, each from its first to its last record in
// the batch.
func (b *batchSlots) namedStreams() []streamRange {
	var chunks []streamRange
	for c := range b.chunks {
		chunks = append(chunks, streamRange{c.Stream, c.First, c.End()})
	}
	return uniteRanges(chunks)
}

// uniteRanges sorts ranges by stream, and returns one range for each stream.
func uniteRanges(ranges []streamRange) (streams []streamRange) {
	slices.SortFunc(ranges, byStream)
	for _, c := range ranges {
		if n := len(streams); n > 0 && streams[n-1].id == c.id {
			streams[n-1].first, streams[n-1].end = min(streams[n-1].first, c.first), max(streams[n-1].end, c.end)
			continue
		}
		streams = append(streams, c)
	}
	return streams
}

// stagedSlots is how many slots like those of the batch fit into Dials.StagedBytes with their small ranges, and how
// many into the room for busy streams. Each is at least the batch. Members that went further would evict the slots that the
// next members need, and fetch a slot for every chunk.
func (b *batchSlots) stagedSlots(d *core.Dials) (reach, busyReach uint64) {
	var bytes, busy int64
	for i := range b.marker.Slots {
		window, footer := b.marker.Slots[i].Footer, b.footers.At(i).footer
		bytes += max(window.Off-plan.SmallRangeStart(d, footer), 0) + window.Len + plan.StagedOverhead
		busy += plan.BusySize(d, footer)
	}
	fitting := func(room, bytes int64) uint64 {
		return max(b.marker.End()-b.marker.Slots[0].Slot, uint64(room*int64(len(b.marker.Slots))/bytes))
	}
	reach = fitting(d.StagedBytes, plan.QuietSize(d, bytes, busy))
	return reach, min(reach, fitting(cmp.Or(d.BusyBytes, d.StagedBytes), max(busy, 1)))
}

// busyStreams returns the ids of the streams that the slots call busy, ascending.
func (b *batchSlots) busyStreams(d *core.Dials) (ids []uint64) {
	for _, slot := range b.footers.All() {
		if plan.BusySize(d, slot.footer) == 0 {
			continue
		}
		start := plan.SmallRangeStart(d, slot.footer)
		for i := range slot.footer.Busy() {
			if c := slot.footer.Chunk(i); c.Off >= start {
				ids = append(ids, c.Stream)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// A stream is not quiet if it has manyChunks in one batch, or longWindow in all that a round takes at that rate. The
// plan of its window would take megabytes.
const manyChunks, longWindow = 32, 2048

// quietStreams returns the ids of those of the batch's streams that have only a few small chunks, ascending. A window
// may have so many slots.
func (b *batchSlots) quietStreams(d *core.Dials, all []streamRange, slots uint64) (ids []uint64) {
	chunks := make([]int, len(all))
	for c := range b.chunks {
		i, _ := slices.BinarySearchFunc(all, streamRange{id: c.Stream}, byStream)
		chunks[i]++
		if c.Len >= plan.LargeChunk(d) {
			chunks[i] = manyChunks
		}
	}
	for i := range all {
		if chunks[i] < manyChunks && uint64(chunks[i])*slots < longWindow*uint64(len(b.marker.Slots)) {
			ids = append(ids, all[i].id)
		}
	}
	return ids
}

// updatedMarker returns the marker with what the era has seen of its slots.
func (b *batchSlots) updatedMarker() format.BatchMarker {
	next := b.marker
	next.Attempts, next.Missing = 0, 0
	next.Slots = slices.Clone(next.Slots)
	for i := range next.Slots {
		switch s := &next.Slots[i]; {
		case b.missing.has(s.Slot):
			s.State = format.SlotMissing
		case b.accepted.has(s.Slot):
			s.State = format.SlotWrittenOff
		case s.State != format.SlotWrittenOff:
			s.State = format.SlotStands
		}
	}
	return next
}
