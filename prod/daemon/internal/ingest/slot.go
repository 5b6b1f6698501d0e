package ingest

import (
	"nova/core/serve"
	"nova/prod/budget"
)

// smallPart divides BatchLimits.Slot into what a full slot takes beyond it, of streams that have little to append.
const smallPart = 8

// fillSlot takes the batches of the next slot out of the ready lines, in the order of the lines. Small
// lines need not wait for their turn, so that a small append does not wait behind every bulk one.
// b.mu is held.
func (b *Batcher) fillSlot() (chunks []*chunk) {
	var launched, left []*line
	size, limit, full := int64(0), b.limits.Slot, false
	for _, l := range b.ready {
		fitting := func() int { return l.fitting(limit-size, serve.MaxChunks-len(chunks), size == 0) }
		if !full && fitting() == 0 {
			full, limit = true, size+b.limits.Slot/smallPart
		}
		n := 0
		if !full || l.bytes <= budget.Small {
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

// fitting counts the first batches that fit into so many bytes, up to most. An empty slot takes any batch.
func (l *line) fitting(room int64, most int, empty bool) (n int) {
	for ; n < min(len(l.batches), most) && (empty && n == 0 || l.batches[n].room <= room); n++ {
		room -= l.batches[n].room
	}
	return n
}
