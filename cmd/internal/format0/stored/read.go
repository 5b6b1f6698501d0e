package stored

import (
	"context"
	"errors"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// readAhead is how much of a settled object is read at once: its chunks may be tiny.
const readAhead = 8 << 20

// Range is the records [First, End) of a stream: those of one chunk, or lost ones.
type Range struct {
	First, End uint64
	Records    []Record // nil: they are lost
}

// Read calls f for the ranges of a stream from a sequence number to its end, in order and without
// gaps. A record's time is raised to that of the record before it, and to floor, as today's streams
// require.
func (c *Cluster) Read(ctx context.Context, s *Stream, from uint64, floor core.Ms, f func(Range) error) error {
	r := &reader{cluster: c, stream: s, next: from, floor: floor, take: f}
	if from < s.absorbedEnd {
		start, end := keys.RefRange(s.ID, from)
		if err := c.Rows.Each(ctx, start, end, func(row core.Row) error {
			ref, err := decodeRef(row.Val)
			if err != nil {
				return r.lose(r.next, fmt.Errorf("row %s: %w", row.Key, err))
			}
			return r.readRef(ctx, ref)
		}); err != nil {
			return err
		}
	}
	for _, ref := range s.unabsorbed {
		if err := r.readRef(ctx, ref); err != nil {
			return err
		}
	}
	if r.next > s.End {
		return fmt.Errorf("its refs end at %d, beyond the %d of its writer row", r.next, s.End)
	}
	return r.reach(s.End)
}

// reader is one Read.
type reader struct {
	cluster *Cluster
	stream  *Stream
	next    uint64 // every record below it was taken
	floor   core.Ms
	take    func(Range) error
}

func (r *reader) readRef(ctx context.Context, ref format.Ref) error {
	for _, span := range ref.Spans {
		if span.Chunk.End() <= r.next {
			continue
		}
		key := keys.Slot(ref.Star, ref.Epoch, span.Slot)
		records, err := fromAny(ref.Stores, func(store core.Store) ([]Record, error) {
			bytes, err := r.cluster.Buckets.read(ctx, core.Obj{Store: store, Key: key}, span.Chunk.Off, span.Chunk.Len)
			if err != nil {
				return nil, err
			}
			return decodeChunk(bytes, span.Chunk)
		})
		if err := r.deliver(key, span.Chunk, records, err); err != nil {
			return err
		}
	}
	for _, entry := range ref.Entries {
		if err := r.readEntry(ctx, entry); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readEntry(ctx context.Context, e format.Entry) error {
	if err := r.reach(e.First); err != nil {
		return err
	}
	if e.Lost || e.End() <= r.next {
		return r.skip(e.End())
	}
	o := core.Obj{Store: r.cluster.Buckets.Home(e.Class), Key: keys.Settled{
		Bucket: r.stream.Bucket, Stream: r.stream.ID, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true,
	}.Key()}
	chunks, err := r.cluster.readFooter(ctx, o, e.Footer)
	if errors.Is(err, ErrAbsent) {
		if err := r.cluster.Buckets.checkNotElsewhere(ctx, o); err != nil {
			return err
		}
	}
	if err != nil {
		return r.lose(e.End(), fmt.Errorf("the footer of %s: %w", o.Key, err))
	}
	var window string // the object's bytes from windowOff on
	var windowOff int64
	for _, c := range chunks {
		if c.End() <= r.next || c.First >= e.End() {
			continue
		}
		if c.Off < windowOff || c.Off+c.Len > windowOff+int64(len(window)) {
			windowOff = c.Off
			if window, err = r.cluster.Buckets.read(ctx, o, c.Off, max(c.Len, min(readAhead, e.Footer.Off-c.Off))); err != nil {
				return r.lose(e.End(), err)
			}
		}
		records, err := decodeChunk(window[c.Off-windowOff:][:c.Len], c)
		if err := r.deliver(o.Key, c, records, err); err != nil {
			return err
		}
	}
	return nil
}

// deliver passes on the result of reading a chunk that ends above next.
func (r *reader) deliver(key string, c format.Chunk, records []Record, err error) error {
	if err != nil {
		return r.lose(c.End(), fmt.Errorf("a chunk of %s: %w", key, err))
	}
	if err := r.reach(c.First); err != nil {
		return err
	}
	live := Range{First: r.next, End: c.End(), Records: records[r.next-c.First:]}
	for i := range live.Records {
		r.floor = max(r.floor, live.Records[i].Time)
		live.Records[i].Time = r.floor
	}
	r.next = live.End
	return r.take(live)
}

// reach treats a gap before a sequence number as a loss.
func (r *reader) reach(seq uint64) error {
	if r.next >= seq {
		return nil
	}
	return r.lose(seq, fmt.Errorf("no ref or slot covers them, up to %d: %w", seq, ErrAbsent))
}

// lose gives up the records below end if cause is a loss that the operator accepts.
func (r *reader) lose(end uint64, cause error) error {
	if !IsLoss(cause) || !r.cluster.AcceptLost {
		return fmt.Errorf("the records from %d: %w", r.next, cause)
	}
	return r.skip(end)
}

// skip passes on the records below end as lost.
func (r *reader) skip(end uint64) error {
	if r.next >= end {
		return nil
	}
	lost := Range{First: r.next, End: end}
	r.next = end
	return r.take(lost)
}
