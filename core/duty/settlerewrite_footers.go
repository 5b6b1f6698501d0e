package duty

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// nameStreams takes from the batch's footers which streams are left to judge, and how far their
// windows may reach.
func (b *rewriteBatch) nameStreams(t core.Turn, e *core.Env, era *SettleRewrite) {
	all := b.namedStreams()
	era.dense = era.dense || e.Dials.DenseStreams > 0 && len(all) >= e.Dials.DenseStreams
	b.dense = era.dense
	if len(all) > 1 {
		b.horizon = b.stagingHorizon(&e.Dials)
	}
	b.streams = slices.DeleteFunc(all, func(s streamRange) bool { return progressOf(era.progress, s.id) >= s.end })
	t.Note(core.NoteMemberCovered, int64(len(all)-len(b.streams)))
	if b.ripeByLinger && e.Dials.SpreadSlots > 0 && b.marker.Ready == plan.SpreadReady(&e.Dials, &b.marker) {
		b.keepSpreadChecks(&e.Dials)
	}
	if b.dense {
		b.covered.Make(len(b.streams))
	}
}

// chunks yields every chunk of the batch.
func (b *rewriteBatch) chunks(yield func(format.Chunk) bool) {
	for i := range b.footers.Len() {
		footer := b.footers.At(i).footer
		for k := range footer.Len() {
			if !yield(footer.Chunk(k)) {
				return
			}
		}
	}
}

// namedStreams returns the streams that the footers name, each from its first to its last record in
// the batch.
func (b *rewriteBatch) namedStreams() []streamRange {
	var chunks []streamRange
	for c := range b.chunks {
		chunks = append(chunks, streamRange{c.Stream, c.First, c.End()})
	}
	return uniteRanges(chunks)
}

// uniteRanges sorts ranges by stream, and returns one range for each stream.
func uniteRanges(ranges []streamRange) (streams []streamRange) {
	slices.SortFunc(ranges, func(x, y streamRange) int { return cmp.Compare(x.id, y.id) })
	for _, c := range ranges {
		if n := len(streams); n > 0 && streams[n-1].id == c.id {
			streams[n-1].first, streams[n-1].end = min(streams[n-1].first, c.first), max(streams[n-1].end, c.end)
			continue
		}
		streams = append(streams, c)
	}
	return streams
}

// stagingHorizon is the slot up to which the chain fits into Dials.StagedBytes, if the later slots
// are like those of this batch; 0: no bound. Members that went further would evict the slots that
// the next members need, and fetch a slot for every chunk.
func (b *rewriteBatch) stagingHorizon(d *core.Dials) uint64 {
	if d.StagedBytes == 0 {
		return 0
	}
	var bytes int64
	for i := range b.marker.Slots {
		bytes += b.marker.Slots[i].Footer.Len + plan.StagedOverhead
	}
	for c := range b.chunks {
		if c.Len < plan.SmallChunk(d) {
			bytes += c.Len
		}
	}
	return max(b.marker.End(), b.marker.Slots[0].Slot+uint64(d.StagedBytes*int64(len(b.marker.Slots))/bytes))
}

// keepSpreadChecks leaves all streams to the age cap but those that are checked in this batch.
func (b *rewriteBatch) keepSpreadChecks(d *core.Dials) {
	var checked []uint64
	for c := range b.chunks {
		if plan.ChecksSpread(d, &c) {
			checked = append(checked, c.Stream)
		}
	}
	slices.Sort(checked)
	n := len(b.streams)
	b.streams = slices.DeleteFunc(b.streams, func(s streamRange) bool {
		_, found := slices.BinarySearch(checked, s.id)
		return !found
	})
	b.waitsForAgeCap = len(b.streams) < n
}
