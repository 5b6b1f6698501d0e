package ingest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/internal/sizes"
	"nova/prod/access/tenant"
	"nova/prod/budget"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// Batch is records of one stream that are appended whole or not at all.
type Batch struct {
	Records   []s2.SequencedRecord // their timestamps do not fall; their sequence numbers do not count
	Condition serve.Condition
	Skip      uint32 // empty records before the others, which a trim among those must drop
	Tag       uint64 // see s2.AppendInput
}

// Acked says where an acknowledged batch stands.
type Acked struct {
	Start s2.Position // of the first record
	End   s2.Position // the number after the last record, and the last record's timestamp
	Tail  s2.Position // the same of the stream
}

// Pending is a batch on its way.
type Pending struct {
	session *session
	batch   Batch
	room    int64 // bytes that the batch needs in a slot, at most
	memory  int64 // the same with its decoded headers
	loan    *budget.Reservation
	since   time.Time
	arrived core.Ms
	opens   bool // it is the first of its session, so Batcher.requests counts it

	// Of the batch within its chunk, once it is written.
	offset      uint32 // records before it
	first, last uint64 // timestamps

	done  chan struct{} // closed when the following are set
	acked Acked
	err   error
}

func newPending(s *session, batch Batch) *Pending {
	p := &Pending{session: s, batch: batch, room: int64(batch.Skip) * s2.SkippedSize, done: make(chan struct{})}
	for i := range batch.Records {
		p.room += int64(records.Room(&batch.Records[i]))
		p.memory += s2.HeaderSize * int64(len(batch.Records[i].Headers))
	}
	if batch.Tag != 0 {
		p.room += records.TagRoom
	}
	p.memory += p.room
	return p
}

// Done is closed when Wait no longer blocks.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Wait waits until the batch is acknowledged. After an error that wraps records.ErrUndecided the batch
// may be in, or come in later; after any other it is not.
func (p *Pending) Wait(ctx context.Context) (Acked, error) {
	select {
	case <-p.done: // whatever ctx says
		return p.acked, p.err
	default:
	}
	select {
	case <-p.done:
		return p.acked, p.err
	case <-ctx.Done():
		return Acked{}, fmt.Errorf("await an acknowledgement: %w: %w", records.ErrUndecided, context.Cause(ctx))
	}
}

// session is what the batches of one caller have in common. Once one of them is not
// acknowledged, none that he gave later is appended, though others go on with the stream. The
// batcher's lock guards it.
type session struct {
	number uint64 // 0: of a caller who gives one batch only
	alone  bool   // its batches have chunks of their own
	begun  bool   // it has given a batch
	flying int    // its batches in flight
	broken error
	tenant tenant.ID
}

// Appender appends batches to one stream that the star has open, in the order in which they are
// given.
type Appender struct {
	batcher *Batcher
	stream  uint64
	session session
}

// Appender begins a session of appends to a stream.
func (b *Batcher) Appender(stream uint64) *Appender {
	return &Appender{batcher: b, stream: stream, session: session{number: b.sessions.Add(1)}}
}

// For names the tenant whose request the session counts as. Call it before the first batch.
func (a *Appender) For(id tenant.ID) *Appender {
	a.session.tenant = id
	return a
}

// Add gives the next batch, and blocks while too much is on its way. The batch must not change
// until its append has ended.
func (a *Appender) Add(ctx context.Context, b Batch) (*Pending, error) {
	return a.batcher.add(ctx, &a.session, a.stream, b)
}

// TryAdd is Add for the usual case, in which the batch is taken at once. Otherwise it returns nil.
func (a *Appender) TryAdd(batch Batch) *Pending {
	b, p := a.batcher, newPending(&a.session, batch)
	p.loan = b.memory.TryBorrow(b.ctx, p.memory, p.memory)
	if p.loan != nil && len(batch.Records) > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		if p.session.broken == nil && b.ctx.Err() == nil && b.hasRoom(a.stream) {
			b.enter(a.stream, p)
			return p
		}
	}
	p.loan.Return()
	return nil
}

// chunk is batches of one stream that go to the star as one.
type chunk struct {
	line    *line
	session uint64 // as the star sees it; 0: none
	follows bool   // others of the session are in an earlier slot that is on its way
	alone   bool   // it has one batch, of a session that has had conditions
	batches []*Pending
	room    int64  // of the batches
	bytes   []byte // plain
	request serve.AppendChunk

	err    error // why it was not appended
	behind bool  // only because an earlier chunk with its session number was not
}

// joinedBytes bounds the batches that share a chunk, however large slots are. A rewrite turns to
// another replica of a damaged chunk only if one part of its upload holds the whole chunk, which is
// certain up to Dials.PartMax - Dials.PartMin.
const joinedBytes = 8 << 20

// joinedSpan bounds the time between the arrivals in a chunk, whose records expire together.
const joinedSpan core.Ms = 200

// chunksOf makes chunks of a stream's batches. A batch with a condition, or with commands, has a
// chunk of its own: what becomes of the chunk becomes of all of it.
func chunksOf(l *line, batches []*Pending) (chunks []*chunk) {
	joins := false    // the last chunk takes the next batch
	var size int64    // of the last chunk
	var began core.Ms // when its first batch arrived
	for _, p := range batches {
		alone := p.session.alone || p.isCommand()
		if !joins || alone || size+p.room > sizes.Limit[int64](joinedBytes, 2<<10) || p.arrived-began > joinedSpan {
			size, began = 0, p.arrived
			chunks = append(chunks, &chunk{line: l, alone: p.session.alone})
		}
		size += p.room
		last := chunks[len(chunks)-1]
		last.batches, last.room, joins = append(last.batches, p), size, !alone
	}
	return chunks
}

// isCommand reports whether a batch has a command among its records.
func (p *Pending) isCommand() bool {
	for i := range p.batch.Records {
		if _, ok := p.batch.Records[i].Command(); ok {
			return true
		}
	}
	return false
}

// writeAll writes the chunks of a slot. Long ones take milliseconds to compress, so they are written concurrently.
func writeAll(chunks []*chunk, blobs *Blobs) {
	const long = 128 << 10
	var others sync.WaitGroup
	for _, c := range chunks[1:] {
		if c.room >= long {
			others.Go(func() { c.write(blobs) })
		} else {
			c.write(blobs)
		}
	}
	chunks[0].write(blobs)
	others.Wait()
}

// write writes the bytes of a chunk, and the request for it.
func (c *chunk) write(blobs *Blobs) {
	count := uint32(0)
	var tags []records.Tag
	for _, p := range c.batches {
		if p.batch.Tag != 0 {
			tags = append(tags, records.Tag{Record: count, Value: p.batch.Tag})
		}
		count += p.batch.Skip + uint32(len(p.batch.Records))
	}
	c.bytes = records.AppendHead(make([]byte, 0, 1+c.room), tags)
	r := &c.request
	r.Stream, r.Oldest = c.line.id, c.batches[0].arrived
	timestamp := uint64(0)
	for _, p := range c.batches {
		p.offset, r.Newest = r.Count, max(r.Newest, p.arrived)
		c.bytes, r.Count = records.AppendEmpty(c.bytes, p.batch.Skip), r.Count+p.batch.Skip
		for i := range p.batch.Records {
			record := &p.batch.Records[i]
			before := timestamp
			timestamp = max(timestamp, record.Timestamp)
			if i == 0 && p.batch.Skip == 0 {
				p.first = timestamp
			}
			written := s2.SequencedRecord{Position: s2.Position{Timestamp: timestamp}, Record: record.Record}
			c.bytes = records.Append(c.bytes, &written, before)
			if command, ok := record.Command(); ok {
				r.Orders = append(r.Orders, serve.Order{Record: r.Count, Fences: command.Name == s2.Fence, Token: command.Token, Trim: command.First})
			}
			r.Count++
		}
		p.last = timestamp
	}
	r.FirstTimestamp, r.LastTimestamp = c.batches[0].first, timestamp
	r.Session, r.Follows = c.session, c.follows
	if c.alone {
		r.Condition = c.batches[0].batch.Condition
	}
	stored := records.Compress(c.bytes, r.Count)
	r.CRC, r.Len, r.Saved, r.Blob = format.CRC(stored), int64(len(stored)), int64(len(c.bytes)-len(stored)), blobs.put(stored)
}

// acknowledge says where the batches of a chunk stand.
func (c *chunk) acknowledge(k *serve.Ack) {
	tail := s2.Position{SeqNum: k.First + uint64(c.request.Count), Timestamp: max(c.request.LastTimestamp, k.Timestamp)}
	for _, p := range c.batches {
		first := k.First + uint64(p.offset)
		p.acked = Acked{
			Start: s2.Position{SeqNum: first, Timestamp: max(p.first, k.Timestamp)},
			End:   s2.Position{SeqNum: first + uint64(p.batch.Skip) + uint64(len(p.batch.Records)), Timestamp: max(p.last, k.Timestamp)},
			Tail:  tail,
		}
	}
}
