package migrate

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/format0"
	"nova/prod/cluster"
	"nova/prod/driver"
)

const (
	// An output ends with the chunk that reaches either bound.
	outputBytes  = 16 << 20
	outputChunks = 4096
	// chunkVersion is the layout of the chunks that add writes.
	chunkVersion = 2
	// writerName stands in the writer row of a copy, in place of a star.
	writerName = "upgrade"
)

// descriptor returns the descriptor of a stream's copy.
func descriptor(s *stored.Stream) format.Stream {
	d := s.Stream
	d.Bucket, d.Name = format0.Basin(s.Bucket), format0.Stream(s.Name)
	if s.Overwritten {
		d.Birth = cluster.WallClock()
	}
	return d
}

// streamCopy writes the settled objects and the rows of one stream. The key and the bytes of an
// output depend only on the refs before it, so a repeated run adopts an output that has no ref yet.
type streamCopy struct {
	*migration
	id     uint64
	stream format.Stream
	newest core.Ms // time of the last record so far

	body   []byte // of the next output
	chunks []format.Chunk
}

// copyStream goes on after the copy's last ref. The descriptor comes last, and marks the copy complete.
func (m *migration) copyStream(ctx context.Context, s *stored.Stream) error {
	c := &streamCopy{migration: m, id: m.plan.Base + s.ID, stream: descriptor(s)}
	if row, err := m.rows.Get(ctx, keys.Stream(c.id)); err != nil || row.Rev != 0 {
		return err
	}
	next := s.First
	from, end := keys.RefRange(c.id, 0)
	if err := m.rows.Each(ctx, from, end, func(row core.Row) error {
		ref, err := format.DecodeRef(row.Val)
		for _, e := range ref.Entries {
			next, c.newest = e.End(), e.Newest
		}
		return err
	}); err != nil {
		return err
	}
	if err := m.old.Read(ctx, s, next, c.newest, func(r stored.Range) error { return c.add(ctx, r) }); err != nil {
		return err
	}
	if err := c.flush(ctx); err != nil {
		return err
	}
	return m.commit(ctx, c.streamRows(s)...)
}

func (c *streamCopy) streamRows(s *stored.Stream) []core.Write {
	writes := []core.Write{core.Put(keys.Stream(c.id), c.stream.Encode())}
	if s.End == 0 { // The first absorb arms retention.
		return writes
	}
	writer := format.Writer{Star: writerName, Epoch: c.plan.Epoch, End: s.End, Newest: c.newest, Timestamp: uint64(c.newest)}
	writes = append(writes, core.Put(keys.Writer(c.id), writer.Encode()))
	if s.First > 0 {
		writes = append(writes, core.Put(keys.Trim(c.id), format.EncodeNumber(s.First)))
	}
	if s.MaxAge > 0 {
		marker := keys.DueRetention(keys.ShardOfStream(c.id, c.cluster.Dials.Shards), c.plan.Began, c.id)
		writes = append(writes, core.Put(marker, format.RetentionMarker{Policy: s.Policy}.Encode()))
	}
	return writes
}

// add makes a chunk of a range. A record's time becomes its timestamp too.
func (c *streamCopy) add(ctx context.Context, r stored.Range) error {
	if r.Records == nil {
		c.report("%q: the records from %d to %d are lost", address(c.stream), r.First, r.End-1)
		if err := c.flush(ctx); err != nil {
			return err
		}
		entry := c.entry(r.First, r.End, c.newest)
		entry.Lost = true
		return c.putRef(ctx, entry)
	}
	off, oldest, before := len(c.body), r.Records[0].Time, core.Ms(0)
	c.body = append(c.body, chunkVersion)
	for _, record := range r.Records {
		c.body = binary.AppendUvarint(c.body, uint64(record.Time-before))
		c.body = append(c.body, 0) // no headers
		c.body = append(binary.AppendUvarint(c.body, uint64(len(record.Data))), record.Data...)
		before = record.Time
	}
	c.newest = before
	c.chunks = append(c.chunks, format.Chunk{
		Stream: c.id, First: r.First, Count: uint32(len(r.Records)), CRC: format.CRC(c.body[off:]), Off: int64(off), Len: int64(len(c.body) - off),
		Oldest: oldest, Newest: c.newest, FirstTimestamp: uint64(oldest), LastTimestamp: uint64(c.newest),
	})
	if len(c.body) < outputBytes && len(c.chunks) < outputChunks {
		return nil
	}
	return c.flush(ctx)
}

// flush writes the output, and then its ref.
func (c *streamCopy) flush(ctx context.Context) error {
	if len(c.chunks) == 0 {
		return nil
	}
	tail, window := format.EncodeTail(format.SettledObject, int64(len(c.body)), c.chunks)
	object := append(c.body, tail...)
	e := c.entry(c.chunks[0].First, c.chunks[len(c.chunks)-1].End(), c.chunks[0].Oldest)
	e.Footer, e.Bytes = window, int64(len(object))
	c.body, c.chunks = nil, nil
	o := core.Obj{Store: c.buckets.Home(e.Class), Key: keys.Settled{
		Bucket: c.stream.Bucket, Stream: c.id, Epoch: e.Epoch, First: e.First,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true,
	}.Key()}
	body := &driver.Body{N: e.Bytes, CRC: format.CRC(object), HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader(object)) }}
	if _, err := c.buckets.Do(ctx, core.Create(o, nil, 0), body); err != nil {
		return err
	}
	return c.putRef(ctx, e)
}

func (c *streamCopy) entry(first, end uint64, oldest core.Ms) format.Entry {
	return format.Entry{
		Epoch: c.plan.Epoch, First: first, Count: end - first, LiveFrom: first, Class: core.Standard,
		Generation: c.cluster.Generation, CreatedRev: 1, // No intent has etcd's first revision.
		Oldest: oldest, Newest: c.newest, FirstTimestamp: uint64(oldest), LastTimestamp: uint64(c.newest),
	}
}

func (c *streamCopy) putRef(ctx context.Context, e format.Entry) error {
	ref := format.Ref{Kind: format.CatalogRow, First: e.First, End: e.End(), Entries: []format.Entry{e}}
	return c.commit(ctx, core.Put(keys.Ref(c.id, ref.End-1), ref.Encode()))
}
