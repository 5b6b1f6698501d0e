// Package backlog computes the rows and objects of a cluster whose small appends wait for a rewrite. It
// stores nothing, so a test or a benchmark can have millions of rows without appending.
package backlog

import (
	"fmt"
	"math/big"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const (
	// Star has written the only chain, which is still open.
	Star = "earlier"
	// Epoch is that of the chain.
	Epoch = 1
	// SpansPerRow is how many appends a stream has in each batch. They lie half a batch apart.
	SpansPerRow = 2
)

var (
	// Record is the body of every record. The benchmarks' store needs no memory for this letter.
	Record = strings.Repeat("x", 100)

	chunkBytes = "\x02\x00\x00\x64" + Record // version, timestamp, headers, length
	chunkCRC   = format.CRC([]byte(chunkBytes))
	chunkLen   = int64(len(chunkBytes))
)

// Backlog describes streams with the ids 1 to Streams. Each append has one record.
type Backlog struct {
	Streams    uint64 // a multiple of PerSlot
	PerSlot    uint64 // appends in a slot
	Settled    uint64 // appends of each stream that are in its settled object; 0: it has no object
	Batches    uint64 // that are absorbed: each has a span row for every stream
	Unabsorbed uint64 // batches after those, of which only the slots exist

	// Shuffled gives each stream one append in each batch, at another place each time, and with a timestamp. The number of
	// streams must then have no prime factor but 2 and 5.
	Shuffled bool

	Basin  string
	Stores []core.Store // that have the slots; the first has the settled objects too
	Shards int
	Time   core.Ms // of every record

	knownStrides [][2]uint64
}

// Name is that of a stream. Names ascend with the ids.
func (*Backlog) Name(id uint64) string { return fmt.Sprintf("user-%09d", id) }

// slotsPerTurn is how many consecutive slots have one append of every stream.
func (b *Backlog) slotsPerTurn() uint64 { return b.Streams / b.PerSlot }

func (b *Backlog) slotsPerBatch() uint64 { return b.spansPerRow() * b.slotsPerTurn() }

func (b *Backlog) spansPerRow() uint64 {
	if b.Shuffled {
		return 1
	}
	return SpansPerRow
}

// strides returns, for each batch, how far apart neighbouring streams lie in it, and the inverse of that.
func (b *Backlog) strides(turn uint64) (stride, inverse uint64) {
	for uint64(len(b.knownStrides)) <= turn {
		next := big.NewInt(int64(uint64(len(b.knownStrides)+1)*2654435761%b.Streams/10*10 + 3))
		b.knownStrides = append(b.knownStrides, [2]uint64{next.Uint64(), new(big.Int).ModInverse(next, big.NewInt(int64(b.Streams))).Uint64()})
	}
	return b.knownStrides[turn][0], b.knownStrides[turn][1]
}

// place returns the slot of a stream's append in a turn, and its index there.
func (b *Backlog) place(id, turn uint64) (slot, index uint64) {
	at, slots := id-1, b.slotsPerTurn()
	if b.Shuffled {
		stride, _ := b.strides(turn)
		at = at * stride % b.Streams
	}
	return turn*slots + at%slots, at / slots
}

// streamAt is the inverse of place.
func (b *Backlog) streamAt(slot, index uint64) uint64 {
	slots := b.slotsPerTurn()
	at := slot%slots + index*slots
	if b.Shuffled {
		_, inverse := b.strides(slot / slots)
		at = at * inverse % b.Streams
	}
	return 1 + at
}

// Slots is how many slots the chain has.
func (b *Backlog) Slots() uint64 { return (b.Batches + b.Unabsorbed) * b.slotsPerBatch() }

func (b *Backlog) chunk(id, record, index uint64) format.Chunk {
	c := format.Chunk{
		Stream: id, First: record, Count: 1, CRC: chunkCRC,
		Off: int64(index) * chunkLen, Len: chunkLen, Oldest: b.Time, Newest: b.Time,
	}
	c.FirstTimestamp, c.LastTimestamp = b.timestamp(), b.timestamp()
	return c
}

func (b *Backlog) timestamp() uint64 {
	if b.Shuffled {
		return uint64(b.Time)
	}
	return 0
}

func footerAfter(chunks uint64) format.FooterWindow {
	return format.FooterWindow{Off: int64(chunks) * chunkLen, Len: format.FooterSize(int(chunks))}
}

func encodeObject(kind format.ObjectKind, chunks []format.Chunk) string {
	body := strings.Repeat(chunkBytes, len(chunks))
	tail, _ := format.EncodeTail(kind, int64(len(body)), chunks)
	return body + tail
}

// Slot returns a slot's object.
func (b *Backlog) Slot(slot uint64) (key, content string) {
	chunks, turn := make([]format.Chunk, b.PerSlot), b.slotsPerTurn()
	for i := range b.PerSlot {
		chunks[i] = b.chunk(b.streamAt(slot, i), b.Settled+slot/turn, i)
	}
	return keys.Slot(Star, Epoch, slot), encodeObject(format.SlotObject, chunks)
}

// Object returns the settled object of a stream.
func (b *Backlog) Object(id uint64) (key, content string) {
	chunks := make([]format.Chunk, b.Settled)
	for i := range b.Settled {
		chunks[i] = b.chunk(id, i, i)
	}
	name := keys.Settled{Bucket: b.Basin, Stream: id, Epoch: Epoch}
	return name.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 1}).Key(), encodeObject(format.SettledObject, chunks)
}

// Rows calls put for the rows of the chain and of the streams. It leaves out the counters.
func (b *Backlog) Rows(put func(key, value string)) {
	b.chainRows(put)
	each := func(f func(id uint64)) {
		for id := range b.Streams {
			f(id + 1)
		}
	}
	each(func(id uint64) { put(keys.Name(b.Basin, b.Name(id)), format.Name{ID: id, Birth: b.Time}.Encode()) })
	each(func(id uint64) { b.refs(id, put) })
	each(func(id uint64) {
		put(keys.Stream(id), format.Stream{Bucket: b.Basin, Name: b.Name(id), Birth: b.Time}.Encode())
	})
	end := b.Settled + b.Batches*b.spansPerRow()
	writer := format.Writer{Star: Star, Epoch: Epoch, End: end, AbsorbedBytes: int64(end) * chunkLen, Newest: b.Time, Timestamp: b.timestamp()}.Encode()
	each(func(id uint64) { put(keys.Writer(id), writer) })
}

func (b *Backlog) chainRows(put func(key, value string)) {
	const day = 24 * 3600 * 1000
	shard, absorbed := keys.ShardOfChain(Star, Epoch, b.Shards), b.Batches*b.slotsPerBatch()
	put(keys.ChainConst(Star, Epoch), format.ChainConst{Stores: b.Stores, Pipeline: 4, Birth: b.Time}.Encode())
	put(keys.ChainHead(Star, Epoch), format.ChainHead{State: format.ChainOpen, Checkpoint: absorbed}.Encode())
	put(keys.ChainTrim(Star, Epoch), format.ChainTrim{}.Encode())
	put(keys.Mint(Star, core.Standard), format.EncodeNumber(Epoch))
	put(keys.DueSettle(shard, b.Time+day, Star, Epoch), format.SettleMarker{}.Encode())
	for first := uint64(0); first < absorbed; first += b.slotsPerBatch() {
		marker := format.BatchMarker{Birth: b.Time, Ready: b.Time + day}
		for i := range b.slotsPerBatch() {
			marker.Slots = append(marker.Slots, format.BatchSlot{Slot: first + i, Footer: footerAfter(b.PerSlot)})
		}
		put(keys.DueDenorm(shard, Star, Epoch, first), marker.Encode())
		put(keys.SchedDenorm(shard, marker.Ready, Star, Epoch, first), "")
	}
}

func (b *Backlog) refs(id uint64, put func(key, value string)) {
	if b.Settled > 0 {
		footer := footerAfter(b.Settled)
		entry := format.Entry{
			Epoch: Epoch, Count: b.Settled, Generation: 1, CreatedRev: 1, Oldest: b.Time, Newest: b.Time,
			FirstTimestamp: b.timestamp(), LastTimestamp: b.timestamp(), Footer: footer, Bytes: footer.Off + footer.Len + format.TrailerSize,
		}
		put(keys.Ref(id, b.Settled-1), format.Ref{Kind: format.CatalogRow, End: b.Settled, Entries: []format.Entry{entry}}.Encode())
	}
	row := format.Ref{Kind: format.SpanRow, End: b.Settled, Star: Star, Epoch: Epoch, Stores: b.Stores, Spans: make([]format.Span, b.spansPerRow())}
	for row.End < b.Settled+b.Batches*b.spansPerRow() {
		row.First, row.End = row.End, row.End+b.spansPerRow()
		for i := range row.Spans {
			record := row.First + uint64(i)
			slot, index := b.place(id, record-b.Settled)
			row.Spans[i] = format.Span{Slot: slot, Footer: footerAfter(b.PerSlot), Chunk: b.chunk(id, record, index)}
		}
		put(keys.Ref(id, row.End-1), row.Encode())
	}
}
