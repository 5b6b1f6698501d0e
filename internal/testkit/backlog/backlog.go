// Package backlog computes the rows and objects of a cluster whose small appends wait for a rewrite. It
// stores nothing, so a test or a benchmark can have millions of rows without appending.
package backlog

import (
	"fmt"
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

	Basin  string
	Stores []core.Store // that have the slots; the first has the settled objects too
	Shards int
	Time   core.Ms // of every record
}

// Name is that of a stream. Names ascend with the ids.
func (*Backlog) Name(id uint64) string { return fmt.Sprintf("user-%09d", id) }

// slotsPerTurn is how many consecutive slots have one append of every stream.
func (b *Backlog) slotsPerTurn() uint64 { return b.Streams / b.PerSlot }

func (b *Backlog) slotsPerBatch() uint64 { return SpansPerRow * b.slotsPerTurn() }

// Slots is how many slots the chain has.
func (b *Backlog) Slots() uint64 { return (b.Batches + b.Unabsorbed) * b.slotsPerBatch() }

func (b *Backlog) chunk(id, record, index uint64) format.Chunk {
	return format.Chunk{
		Stream: id, First: record, Count: 1, CRC: chunkCRC,
		Off: int64(index) * chunkLen, Len: chunkLen, Oldest: b.Time, Newest: b.Time,
	}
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
		chunks[i] = b.chunk(1+slot%turn+i*turn, b.Settled+slot/turn, i)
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
	end := b.Settled + b.Batches*SpansPerRow
	writer := format.Writer{Star: Star, Epoch: Epoch, End: end, AbsorbedBytes: int64(end) * chunkLen, Newest: b.Time}.Encode()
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
			Footer: footer, Bytes: footer.Off + footer.Len + format.TrailerSize,
		}
		put(keys.Ref(id, b.Settled-1), format.Ref{Kind: format.CatalogRow, End: b.Settled, Entries: []format.Entry{entry}}.Encode())
	}
	row := format.Ref{Kind: format.SpanRow, End: b.Settled, Star: Star, Epoch: Epoch, Stores: b.Stores, Spans: make([]format.Span, SpansPerRow)}
	for turn := b.slotsPerTurn(); row.End < b.Settled+b.Batches*SpansPerRow; {
		row.First, row.End = row.End, row.End+SpansPerRow
		for i := range row.Spans {
			record := row.First + uint64(i)
			row.Spans[i] = format.Span{
				Slot: (record-b.Settled)*turn + (id-1)%turn, Footer: footerAfter(b.PerSlot), Chunk: b.chunk(id, record, (id-1)/turn),
			}
		}
		put(keys.Ref(id, row.End-1), row.Encode())
	}
}
