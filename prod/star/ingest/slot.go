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

// markBusy counts the chunks of a slot towards their streams, and marks those of busy streams.
func (b *Batcher) markBusy(written []*chunk) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, c := range written {
		if r := &c.request; r.Len < b.LargeChunk {
			r.Busy = b.busy.count(b.Busy, r.Stream, r.Len, now)
		}
	}
}

// quietLast puts the streams that have a large chunk first, and then the busy ones. An auditor can then fetch all
// small chunks with one request (plan.SmallRangeStart), and keep the busy ones apart. A stream's chunks stay together, and in
// their order.
func (b *Batcher) quietLast(written []*chunk) []*chunk {
	isLarge := func(c *chunk) bool { return c.request.Len >= b.LargeChunk }
	if !slices.ContainsFunc(written, func(c *chunk) bool { return isLarge(c) || c.request.Busy }) {
		return written
	}
	var large, busy, quiet []*chunk
	for first, end := 0, 0; first < len(written); first = end {
		for end < len(written) && written[end].line == written[first].line {
			end++
		}
		switch ofStream := written[first:end]; {
		case slices.ContainsFunc(ofStream, isLarge):
			large = append(large, ofStream...)
		case ofStream[0].request.Busy:
			busy = append(busy, ofStream...)
		default:
			quiet = append(quiet, ofStream...)
		}
	}
	return slices.Concat(large, busy, quiet)
}

// fitting counts the first batches that fit into so many bytes, up to most. An empty slot takes any batch.
func (l *line) fitting(room int64, most int, empty bool) (n int) {
	for ; n < min(len(l.batches), most) && (empty && n == 0 || l.batches[n].room <= room); n++ {
		room -= l.batches[n].room
	}
	return n
}
