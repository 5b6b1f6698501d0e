package checks

import (
	"fmt"
	"sort"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/world"
)

// Chunk is a chunk that a client has submitted. Its bytes are a numbered blob, so they can be
// recognized wherever they are found.
type Chunk struct {
	Blob   uint64
	Stream uint64
	Count  uint32
	CRC    uint32
	Len    int64
	Terms  serve.Terms
	Acked  bool
	First  uint64 // the number of its first record; set once it is acknowledged

	lost bool // a person has accepted the loss of its slot
}

// Ledger is what the clients know: what they have submitted, and what they were told is safe.
// It judges law 3.
type Ledger struct {
	chunks  []*Chunk                // by blob, from 1
	acked   map[uint64][]*Chunk     // by stream, ascending by First
	slots   map[uint64][]slotPlace  // by blob: the slots that have held it
	chains  map[string]*chainChunks // by the prefix of the chain's keys
	commits commits
	slot    *world.Object // that was decoded last
}

// chainChunks is the slots of one chain.
type chainChunks struct {
	constKey, headKey string
	slots             map[uint64]*world.Object // by number
}

// slotPlace is a slot that has held a blob.
type slotPlace struct {
	chain *chainChunks
	slot  uint64
	key   string
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	return &Ledger{acked: map[uint64][]*Chunk{}, slots: map[uint64][]slotPlace{}, chains: map[string]*chainChunks{}, commits: newCommits()}
}

// chain returns the entry of a chain, by the key of one of its slots or rows.
func (l *Ledger) chain(key string) *chainChunks {
	prefix := key[:strings.LastIndexByte(key, '/')+1]
	c := l.chains[prefix]
	if c == nil {
		c = &chainChunks{constKey: prefix + keys.PartConst, headKey: prefix + keys.PartHead, slots: map[uint64]*world.Object{}}
		l.chains[prefix] = c
	}
	return c
}

// Submit adds a new chunk for a stream.
func (l *Ledger) Submit(stream uint64, count uint32, size int64) *Chunk {
	c := &Chunk{Blob: uint64(len(l.chunks) + 1), Stream: stream, Count: count, Len: size}
	c.CRC = world.BlobCRC(c.Blob, 0, size)
	l.chunks = append(l.chunks, c)
	return c
}

// Ack notes that a chunk was acknowledged. Its first record has the number first. Ack returns
// what is wrong with that, or "".
func (l *Ledger) Ack(c *Chunk, first uint64) string {
	if c.Acked {
		return fmt.Sprintf("blob %d of stream %d was acknowledged twice, at %d and %d", c.Blob, c.Stream, c.First, first)
	}
	c.Acked, c.First = true, first
	as := l.acked[c.Stream]
	i := sort.Search(len(as), func(i int) bool { return as[i].First >= first })
	if i < len(as) && as[i].First < first+uint64(c.Count) || i > 0 && as[i-1].First+uint64(as[i-1].Count) > first {
		return fmt.Sprintf("stream %d: [%d, %d) was given out twice", c.Stream, first, first+uint64(c.Count))
	}
	as = append(as, nil)
	copy(as[i+1:], as[i:])
	as[i] = c
	l.acked[c.Stream] = as
	return ""
}

// Acked returns the acknowledged chunks of a stream, in order. The caller must not change the
// list.
func (l *Ledger) Acked(stream uint64) []*Chunk { return l.acked[stream] }

// Of returns the chunk whose bytes are a blob, or nil.
func (l *Ledger) Of(blob uint64) *Chunk {
	if blob == 0 || blob > uint64(len(l.chunks)) {
		return nil
	}
	return l.chunks[blob-1]
}

// Whole returns the chunk whose bytes are a body, or nil if the body is anything but one whole
// chunk.
func (l *Ledger) Whole(b *world.Body) *Chunk {
	blob, off, n, ok := b.Blob()
	c := l.Of(blob)
	if !ok || c == nil || off != 0 || n != c.Len {
		return nil
	}
	return c
}

// noteSlot notes which chunks a new slot holds.
func (l *Ledger) noteSlot(c *world.Change) {
	_, _, slot, err := keys.ParseSlot(c.Key)
	if err != nil || l.slot != nil && l.slot.Key == c.Key && l.slot.Body.Equal(&c.Object.Body) {
		return // a replica
	}
	l.slot = c.Object
	t, err := format.ParseTail(c.Object.Tail(c.Object.Size()), c.Object.Size())
	if err != nil || t.Kind != format.SlotObject {
		return
	}
	l.chain(c.Key).slots[slot] = c.Object
	for i := range t.Footer.Len() {
		k := t.Footer.Chunk(i)
		b := c.Object.Body.Slice(k.Off, k.Len)
		if ch := l.Whole(&b); ch != nil {
			l.slots[ch.Blob] = append(l.slots[ch.Blob], slotPlace{l.chain(c.Key), slot, c.Key})
		}
	}
}

// changed follows which slots are written and committed.
func (l *Ledger) changed(s *sim.Sim, cs []world.Change) {
	for i := range cs {
		if cs[i].Kind == world.ObjectPut {
			l.noteSlot(&cs[i])
		}
		l.followCommits(s, &cs[i])
	}
}

// StreamState returns whether a stream lives, and its watermark.
func StreamState(m *world.Meta, id uint64) (live bool, mark uint64) {
	if r, ok := m.Lookup(keys.Stream(id)); ok {
		st, err := format.DecodeStream(r.Val)
		live = err == nil && !st.Deleted
	}
	if r, ok := m.Lookup(keys.Trim(id)); ok {
		mark, _ = format.DecodeNumber(r.Val)
	}
	return live, mark
}

// BucketOf returns the bucket of a stream, or "".
func BucketOf(m *world.Meta, id uint64) string {
	r, _ := m.Lookup(keys.Stream(id))
	st, err := format.DecodeStream(r.Val)
	if err != nil {
		return ""
	}
	return st.Bucket
}
