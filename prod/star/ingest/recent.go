package ingest

import (
	"context"
	"slices"
	"sort"
	"strings"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/sizes"
)

// Recent is what a star has acknowledged last. Readers find records here that no ref names yet,
// and those who follow a stream need no store. The bytes go when others need their room. Where a
// chunk stands is known until the chunk is absorbed: from then on the refs tell.
type Recent struct {
	star string
	room int64 // bytes that may be kept

	mu        sync.Mutex
	used      int64
	streams   map[uint64]*recentStream
	kept      []*RecentChunk // that have their bytes, oldest first
	bare      []*RecentChunk // that have not and are not absorbed, oldest first
	forgotten int            // chunks of deleted streams that may still be in kept

	epoch      uint64 // of the last slot
	checkpoint uint64 // slots of the epoch below it are absorbed
}

// recentStream is the last chunks of a stream. They ascend and touch.
type recentStream struct {
	chunks  []*RecentChunk
	next    uint64        // the sequence number after the last acknowledged record; 0: none yet
	trimmed uint64        // the highest watermark that an acknowledged command sets
	waiters int           // who wait for a record
	changed chan struct{} // closed when there is one; nil: nobody has waited since the last
}

// RecentChunk is one acknowledged chunk.
type RecentChunk struct {
	stream      uint64
	epoch, slot uint64
	last        uint64       // the timestamp of its last record
	Extent      serve.Extent // where the bytes stand in the chain
	Bytes       []byte       // plain, so that followers decompress nothing; nil: they had to go
}

// chunkOverhead is the memory of a RecentChunk beside its bytes. For small appends it is the larger part.
const chunkOverhead = 256

// cost is the memory that a chunk is charged for while it has its bytes.
func (c *RecentChunk) cost() int64 {
	if c.Bytes == nil {
		return 0
	}
	return int64(cap(c.Bytes)) + chunkOverhead
}

// NewRecent keeps at most room bytes of what the named star acknowledges.
func NewRecent(star string, room int64) *Recent {
	return &Recent{star: star, room: room, streams: map[uint64]*recentStream{}}
}

// absorbed reports whether refs name a chunk. r.mu is held.
func (r *Recent) absorbed(c *RecentChunk) bool { return c.epoch != r.epoch || c.slot < r.checkpoint }

// stream is the entry of a stream, which is made if it is not there. r.mu is held.
func (r *Recent) stream(id uint64) *recentStream {
	s := r.streams[id]
	if s == nil {
		s = &recentStream{}
		r.streams[id] = s
	}
	return s
}

// add takes the chunks of a slot in that were acknowledged.
func (r *Recent) add(chunks []*chunk, a *serve.Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(a.Place.Stores) > 0 {
		r.epoch, r.checkpoint = a.Place.Epoch, a.Place.Checkpoint
	}
	at := make([]core.Obj, len(a.Place.Stores))
	for i, store := range a.Place.Stores {
		store = core.Store(strings.Clone(string(store))) // It is a part of the whole encoded answer.
		at[i] = core.Obj{Store: store, Key: keys.Slot(r.star, a.Place.Epoch, a.Place.Slot)}
	}
	off := int64(0)
	for i, c := range chunks {
		ack := &a.Acks[i]
		if ack.Reason == serve.None {
			r.enter(&RecentChunk{
				last:   max(ack.Timestamp, c.request.LastTimestamp),
				stream: c.request.Stream, epoch: a.Place.Epoch, slot: a.Place.Slot, Bytes: c.bytes,
				Extent: serve.Extent{First: ack.First, Count: uint64(c.request.Count), At: at, Off: off, Len: c.request.Len, Saved: c.request.Saved, CRC: c.request.CRC, Timestamp: max(ack.Timestamp, c.request.FirstTimestamp), Newest: c.request.Newest},
			}, c.request.TrimPoint(ack.First))
		}
		if ack.Reason == serve.None || ack.Reason == serve.Deleted { // Chunks of a deleted stream are in the slot, too.
			off += c.request.Len
		}
	}
	r.makeRoom()
}

// enter puts a chunk at the end of its stream. r.mu is held.
func (r *Recent) enter(c *RecentChunk, trim uint64) {
	s := r.stream(c.stream)
	if c.Extent.First != s.next { // Others have led the stream meanwhile: what was before is absorbed.
		for _, old := range s.chunks {
			r.used -= old.cost()
			old.Bytes = nil
		}
		s.chunks = nil
	}
	s.chunks, s.next, s.trimmed = append(s.chunks, c), c.Extent.End(), max(s.trimmed, trim)
	r.kept, r.used = append(r.kept, c), r.used+c.cost()
	s.wake()
}

func (s *recentStream) wake() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// End is where the last chunk of a stream ends; zero if none is kept.
func (r *Recent) End(stream uint64) serve.Tail {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil && len(s.chunks) > 0 {
		return serve.Tail{Next: s.next, Timestamp: s.chunks[len(s.chunks)-1].last}
	}
	return serve.Tail{}
}

// Oldest is when the first chunk that is kept of a stream has arrived; 0 if none is kept.
func (r *Recent) Oldest(stream uint64) core.Ms {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil && len(s.chunks) > 0 {
		return s.chunks[0].Extent.Newest
	}
	return 0
}

// Trimmed is the watermark of a stream by the commands that may not be absorbed yet; 0: none.
func (r *Recent) Trimmed(stream uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil {
		return s.trimmed
	}
	return 0
}

// makeRoom lets the oldest bytes go, and forgets where chunks stand that are absorbed. r.mu is
// held.
func (r *Recent) makeRoom() {
	for r.used > r.room && len(r.kept) > 0 {
		c := r.kept[0]
		r.kept, r.used = withoutFirst(r.kept), r.used-c.cost()
		c.Bytes = nil
		r.bare = append(r.bare, c)
	}
	for len(r.bare) > 0 && r.absorbed(r.bare[0]) {
		c := r.bare[0]
		r.bare = withoutFirst(r.bare)
		if s := r.streams[c.stream]; s != nil && len(s.chunks) > 0 && s.chunks[0] == c {
			s.chunks = withoutFirst(s.chunks)
			r.drop(c.stream, s)
		}
	}
}

// withoutFirst also clears the first element, which the slice's array would keep in memory.
func withoutFirst(chunks []*RecentChunk) []*RecentChunk {
	chunks[0] = nil
	return chunks[1:]
}

// drop forgets a stream of which nothing is left and for which nobody waits. r.mu is held.
func (r *Recent) drop(id uint64, s *recentStream) {
	if len(s.chunks) == 0 && s.waiters == 0 {
		delete(r.streams, id)
	}
}

// Find returns the chunks of a stream from the one on that holds a record, all with their bytes
// or all without. It returns none if the refs name the record.
func (r *Recent) Find(stream, seq uint64) (chunks []RecentChunk) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[stream]
	if s == nil {
		return nil
	}
	first := sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].Extent.End() > seq })
	for _, c := range s.chunks[first:] {
		if c.Extent.First > seq && len(chunks) == 0 || len(chunks) > 0 && (c.Bytes == nil) != (chunks[0].Bytes == nil) ||
			len(chunks) == sizes.Limit(findAtMost, 3) {
			break
		}
		chunks = append(chunks, *c)
	}
	return chunks
}

// FirstInMemory is the first record of a stream whose bytes are kept; 0 if none is.
func (r *Recent) FirstInMemory(stream uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil {
		if i := sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].Bytes != nil }); i < len(s.chunks) {
			return s.chunks[i].Extent.First
		}
	}
	return 0
}

// Seek returns a sequence number below which all records of a stream are older than a timestamp.
func (r *Recent) Seek(stream, timestamp uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil {
		if i := sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].Extent.Timestamp >= timestamp }); i > 0 {
			return s.chunks[i-1].Extent.First
		}
	}
	return 0
}

// findAtMost is how many chunks one find returns.
const findAtMost = 256

// Await returns once a record with this sequence number or a higher one is acknowledged here, or
// ctx has ended.
func (r *Recent) Await(ctx context.Context, stream, seq uint64) error {
	r.mu.Lock()
	s := r.stream(stream)
	s.waiters++
	defer func() {
		r.mu.Lock()
		s.waiters--
		if r.streams[stream] == s {
			r.drop(stream, s)
		}
		r.mu.Unlock()
	}()
	for s.next <= seq {
		if s.changed == nil {
			s.changed = make(chan struct{})
		}
		changed := s.changed
		r.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
		r.mu.Lock()
	}
	r.mu.Unlock()
	return nil
}

// Leave wakes whoever waits for a stream that the star may not lead any more. Its chunks stay: the
// star may lead it again by now, and no ref names the newest.
func (r *Recent) Leave(stream uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.streams[stream]; s != nil {
		r.streams[stream] = &recentStream{chunks: s.chunks, next: s.next, trimmed: s.trimmed}
		r.drop(stream, r.streams[stream])
		s.next = 1<<64 - 1
		s.wake()
	}
}

// Forget drops what is known of a stream that is deleted, and wakes whoever waits for it.
func (r *Recent) Forget(stream uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[stream]
	if s == nil {
		return
	}
	for _, c := range s.chunks {
		r.used -= c.cost()
		c.Bytes = nil
	}
	if r.forgotten += len(s.chunks); 4*r.forgotten > len(r.kept) { // One pass serves many deletions.
		r.kept, r.forgotten = slices.DeleteFunc(r.kept, func(c *RecentChunk) bool { return c.Bytes == nil }), 0
	}
	r.bare = slices.DeleteFunc(r.bare, func(c *RecentChunk) bool { return c.stream == stream })
	delete(r.streams, stream)
	s.next = 1<<64 - 1
	s.wake()
}
