package plan

import (
	"nova/core"
	"nova/core/format"
)

const (
	// chunkWeight is what a star holds in memory for a chunk that is not absorbed, beside its bytes.
	chunkWeight = 256
	// leastReach is a distance in slots that is cheap to fetch whatever the cache holds.
	leastReach = 256
)

// SlotWeight is what a slot counts towards Dials.BacklogBytes. It bounds the memory of the star, and
// the bytes that the rewrite of one batch stages.
func SlotWeight(d *core.Dials, footer format.Footer) (weight int64) {
	for i := range footer.Len() {
		if weight += chunkWeight; footer.Chunk(i).Len < SmallChunk(d) {
			weight += footer.Chunk(i).Len
		}
	}
	return weight
}

// WaitsForAgeCap reports whether records of a batch stay in their slots until the age cap,
// unless somebody ripens the marker. A marker that failed, or waits for a missing slot, has a
// date of its own.
func WaitsForAgeCap(d *core.Dials, b *format.BatchMarker, now core.Ms) bool {
	switch {
	case b.Parked || b.Missing != 0 || b.Attempts != 0:
		return false
	case b.Ready == Ready(d, b.Class, b.Birth, false):
		return b.Ready > now
	}
	return RipeByLinger(d, b, now) || b.Ready > now+d.GateRetry
}

// ChecksSpread reports whether a chunk is one of those at which a rewrite checks over how many
// slots the stream is spread: one chunk in Dials.SpreadSlots. The sequence numbers decide, so
// that the absorb and the rewrite agree without a stored counter.
func ChecksSpread(d *core.Dials, c *format.Chunk) bool {
	every := uint64(d.SpreadSlots) * uint64(c.Count)
	return every > 0 && c.First/every != c.End()/every
}

// LeastToCross is how many bytes a stream needs in a batch of many streams to be taken for one that has crossed the
// size trigger: 8 KiB. A stream with less in each batch is spread long before it has enough for an object.
func LeastToCross(d *core.Dials) int64 { return d.SizeTrigger / int64(2*d.SpreadSlots) }

// isSpread reports whether span rows name so many slots that they are slow to read, and lie
// within Candidates.Reach.
func isSpread(d *core.Dials, rows []RefRow, reach uint64) bool {
	slots, last := 0, uint64(0)
	for i := range rows {
		for k := range rows[i].Spans {
			if slot := rows[i].Spans[k].Slot; slots == 0 || slot != last {
				slots, last = slots+1, slot
			}
		}
	}
	return slots >= d.SpreadSlots+d.LocalSpread && (reach == 0 || last-rows[0].Spans[0].Slot < max(reach, leastReach))
}
