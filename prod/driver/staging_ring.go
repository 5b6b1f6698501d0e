package driver

import (
	"math"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
)

// ring is a part of the staging file. It gathers slots into a segment in memory, and writes each full segment over the
// oldest ones.
//
// Invariant: each record in the ring is in one of its segments, and there it belongs to a slot of the index or to a
// range that awaits erasure. So Erase leaves no record behind.
type ring struct {
	of         *Staging
	base, size int64 // where it lies in the file

	mu       sync.RWMutex
	written  int64                   // bytes so far, with those that were skipped at the end of the ring
	segments []*segment              // in the file, oldest first
	open     *segment                // in memory, or nil
	pages    map[pageKey]*stagedPage // nil: the file is closed

	writing sync.Mutex // is taken before mu by all who change the ring, so that readers need not wait for the disk
}

// The index is in memory, and may have millions of small slots. So consecutive slots share a page of it.
const pageSlots = 32

type pageKey struct {
	Chain
	page uint64
}

type stagedPage [pageSlots]stagedSlot

// maxStagedOffset keeps the offsets in a stagedSlot short.
const maxStagedOffset = math.MaxInt32

// stagedSlot says where a ring has its part of a slot.
type stagedSlot struct {
	in     *segment // nil: the ring lacks the slot
	origin uint32   // of the part in that segment
	len    uint32

	first, start, footer uint32 // offsets in the slot: of its small range, of this part, and of its last run
}

func (x stagedSlot) end() int64 { return int64(x.start) + int64(x.len) }

func (x stagedSlot) covers(off, n int64) bool {
	return x.in != nil && off >= int64(x.start) && off+n <= x.end()
}

func pageOf(o core.Obj) (_ pageKey, index uint64, isSlot bool) {
	star, epoch, slot, err := keys.ParseSlot(o.Key)
	return pageKey{Chain{star, epoch}, slot / pageSlots}, slot % pageSlots, err == nil
}

// segmentBytes is from what length a segment is written. With more, a round would need fewer reads, but a ring would
// keep more in memory.
func (r *ring) segmentBytes() int64 { return min(4<<20, r.size/16) }

func (r *ring) close() {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pages, r.segments, r.open = nil, nil, nil
}

// slot returns the entry of a slot, or the zero value.
func (r *ring) slot(o core.Obj) stagedSlot {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.find(o)
}

// find is slot while r.mu is held.
func (r *ring) find(o core.Obj) stagedSlot {
	if len(r.pages) == 0 {
		return stagedSlot{}
	}
	key, i, isSlot := pageOf(o)
	if p := r.pages[key]; isSlot && p != nil && p[i].in != nil && !p[i].in.isDropped {
		return p[i]
	}
	return stagedSlot{}
}

// oldest returns when the oldest segment was written, and reports whether a part would fill more than seven eighths
// of the ring. The rest is for slots that rewrites ask for.
func (r *ring) oldest(p *slotPart) (sealed time.Time, isFull bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.segments) == 0 {
		return time.Time{}, false
	}
	return r.segments[0].sealed, r.written-r.segments[0].at+r.open.size()+p.size() > r.size/8*7
}

// add puts a part of a slot into the open segment.
func (r *ring) add(p *slotPart) {
	key, i, isSlot := pageOf(p.slot)
	if !isSlot || len(p.runs) == 0 || p.size() > min(r.size/2, maxStagedOffset) {
		return
	}
	r.writing.Lock()
	defer r.writing.Unlock()
	if r.pages == nil || r.slot(p.slot).in != nil {
		return
	}
	r.mu.Lock()
	if r.open == nil {
		r.open = &segment{}
	}
	if r.pages[key] == nil {
		r.pages[key] = &stagedPage{}
	}
	r.pages[key][i] = stagedSlot{
		in: r.open, origin: r.open.add(p), len: uint32(len(p.bytes)),
		first: uint32(p.first), start: uint32(p.start), footer: uint32(p.runs[len(p.runs)-1].off),
	}
	r.mu.Unlock()
	if r.open.size() >= r.segmentBytes() {
		r.seal()
	}
}

// seal writes the open segment. r.writing is held.
func (r *ring) seal() {
	g := r.open
	if g == nil {
		return
	}
	b, blocks := g.sorted()
	at := r.written
	if left := r.size - at%r.size; left < int64(len(b)) {
		at += left
	}
	var written int64
	if r.displace(at + int64(len(b)) - r.size) {
		written = r.of.write(b, r.base+at%r.size)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	g.become(at, b[:written], blocks) // Of a write that has failed, only these bytes need erasing. More zeros would fill the disk.
	r.open = nil
	if written > 0 {
		r.segments, r.written = append(r.segments, g), at+written
	}
	if written < int64(len(b)) {
		g.drop()
	}
}

// displace erases the segments that begin before a position, and reports whether it could. r.writing is held.
func (r *ring) displace(before int64) bool {
	for len(r.segments) > 0 && r.segments[0].at < before {
		if !r.wipe(r.segments[0]) {
			return false
		}
	}
	return true
}

// read returns bytes of one run of a slot.
func (r *ring) read(o core.Obj, stream uint64, off, n int64) (b []byte, ok bool) {
	r.mu.RLock()
	x := r.find(o)
	if !x.covers(off, n) {
		r.mu.RUnlock()
		return nil, false
	}
	origin := x.origin + uint32(off) - x.start
	if x.in == r.open {
		defer r.mu.RUnlock()
		return x.in.readOpen(origin, n), true
	}
	from, end := x.in.blockOf(stream, origin)
	at := r.base + x.in.at%r.size + from
	r.mu.RUnlock()
	// The segment may be overwritten meanwhile. The caller checks the bytes.
	b, err := readRun(r.of.file, at, end-from, runKey(stream, origin), n)
	if err != nil {
		r.forget(o)
	}
	return b, b != nil
}
