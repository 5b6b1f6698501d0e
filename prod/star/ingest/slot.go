package ingest

import (
	"slices"
	"time"

	"nova/core/serve"
	"nova/prod/budget"
)

// A small append must not wait behind every bulk one. So it joins a slot that is full, and while
// full slots queue up, one flight is kept for it.
const (
	// smallPart divides BatchLimits.Slot into what a slot takes of small lines out of turn.
	smallPart = 8
	// keptFor is for how long after a small append a flight is kept for the next.
	keptFor = time.Second
	// leastFlights is how many flights there must be for one to be kept.
	leastFlights = 4
)

func (b *Batcher) isSmall(l *line) bool { return l.bytes <= min(budget.Small, b.limits.Slot/smallPart) }

// lastFlightKept returns for how long the only free flight is kept for small lines. b.mu is held.
func (b *Batcher) lastFlightKept() time.Duration {
	if b.limits.Flying < leastFlights || len(b.flights) < b.limits.Flying-1 || b.waiting < b.limits.Slot ||
		b.isSmall(b.ready[0]) || slices.ContainsFunc(b.flights, func(f *flight) bool { return f.kept }) {
		return 0
	}
	return keptFor - time.Since(b.smallAt)
}

// fillSlot takes the batches of the next slot out of the ready lines: up to limit bytes in the order of
// the lines, and then small lines. b.mu is held.
func (b *Batcher) fillSlot(limit int64) (chunks []*chunk) {
	var launched, left []*line
	size, full := int64(0), false
	for _, l := range b.ready {
		fitting := func() int { return l.fitting(limit-size, serve.MaxChunks-len(chunks), size == 0) }
		if !full && (limit == 0 || fitting() == 0) {
			full, limit = true, size+b.limits.Slot/smallPart
		}
		n := 0
		if !full || b.isSmall(l) {
			n = fitting()
		}
		if n == 0 {
			left = append(left, l)
			continue
		}
		before := l.bytes
		b.count(l, -1)
		chunks = append(chunks, l.launch(n, b.sessions.Add(1))...)
		size += before - l.bytes
		launched = append(launched, l)
	}
	b.ready = left
	for _, l := range launched {
		if l.isReady() {
			b.makeReady(l)
		}
	}
	return chunks
}

// largeFirst moves the streams that have a large chunk before the others, whose chunks an auditor can then
// fetch with one request: see plan.SmallRangeStart. A stream's chunks stay together, and in their order.
func (b *Batcher) largeFirst(written []*chunk) []*chunk {
	isLarge := func(c *chunk) bool { return c.request.Len >= b.LargeChunk }
	if !slices.ContainsFunc(written, isLarge) {
		return written
	}
	var large, small []*chunk
	for first, end := 0, 0; first < len(written); first = end {
		for end < len(written) && written[end].line == written[first].line {
			end++
		}
		if ofStream := written[first:end]; slices.ContainsFunc(ofStream, isLarge) {
			large = append(large, ofStream...)
		} else {
			small = append(small, ofStream...)
		}
	}
	return append(large, small...)
}

// fitting counts the first batches that fit into so many bytes, up to most. An empty slot takes any batch.
func (l *line) fitting(room int64, most int, empty bool) (n int) {
	for ; n < min(len(l.batches), most) && (empty && n == 0 || l.batches[n].room <= room); n++ {
		room -= l.batches[n].room
	}
	return n
}
