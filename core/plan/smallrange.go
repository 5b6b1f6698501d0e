package plan

import (
	"nova/core"
	"nova/core/format"
)

// SmallRangeStart returns where a slot's small range begins: at the end of its last large chunk, or at 0. The
// range ends with the footer. An auditor fetches it once for all streams, and keeps nothing else of the slot.
//
// A star writes the streams with a large chunk first. Up to release 0.10 it did not, and each small chunk
// before the range costs a request.
func SmallRangeStart(d *core.Dials, footer format.Footer) int64 {
	for i := footer.Len() - 1; i >= 0; i-- {
		if c := footer.Chunk(i); c.Len >= LargeChunk(d) {
			return c.Off + c.Len
		}
	}
	return 0
}

// StagedOverhead is what an object takes in the fetch cache beside its bytes.
const StagedOverhead = 384

// StagedSize is what a round of rewrites needs of the fetch cache for a slot. A slot with one chunk has only one
// reader, so it needs nothing.
func StagedSize(d *core.Dials, footer format.Footer, window format.FooterWindow) int64 {
	start := SmallRangeStart(d, footer)
	if footer.Len() < 2 || start >= window.Off {
		return 0
	}
	return window.Off - start + window.Len + StagedOverhead
}

// BusySize is the part of StagedSize that the chunks of busy streams take.
func BusySize(d *core.Dials, footer format.Footer) int64 {
	if footer.Len() < 2 || footer.Busy() == 0 {
		return 0
	}
	return max(footer.BusyEnd()-SmallRangeStart(d, footer), 0)
}

// QuietSize is what counts towards Dials.StagedBytes of a batch's staged bytes: all but those of busy streams, as far
// as these have room of their own.
func QuietSize(d *core.Dials, staged, busy int64) int64 { return staged - min(busy, d.BusyBytes) }
