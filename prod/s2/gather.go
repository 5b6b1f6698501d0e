package s2

import "math"

// Gatherer makes batches of the records that a read finds, and ends the read where
// its bounds say. All records of a read go through one Gatherer, wherever they come
// from.
type Gatherer struct {
	count, bytes uint64 // what the bounds still allow
	until        *uint64
	tags         bool    // the read asks for them
	ended        bool    // a record was beyond the bounds
	had          EventID // including what the current batch holds

	batch RawBatch
	size  int // metered bytes in batch
	proto int // bytes of batch's records in a message
}

// Gather returns the Gatherer of the read.
func (r Read) Gather() *Gatherer {
	left := func(bound *uint64, had uint64) uint64 {
		if bound == nil {
			return math.MaxUint64 // No read comes so far.
		}
		return *bound - min(had, *bound)
	}
	return &Gatherer{count: left(r.Count, r.had.Count), bytes: left(r.Bytes, r.had.Bytes), until: r.Until, tags: r.Tags, had: r.had}
}

// Add takes the next record. It does not if the batch is full: take the batch then,
// and add the record again. Nor does it if the record is beyond the read's bounds:
// the Gatherer is Done then.
func (g *Gatherer) Add(r RawRecord) bool {
	size := r.MeteredSize()
	if g.EndsBefore(r.Timestamp, size) {
		return false
	}
	proto := bytesSize(r.protoSize())
	if n := len(g.batch.Records); n > 0 && (n == MaxBatchRecords || g.size+size > MaxBatchSize || g.proto+proto > maxRecordProto) {
		return false
	}
	if !g.tags {
		r.Tag = 0
	}
	g.batch.Records = append(g.batch.Records, r)
	g.size, g.proto = g.size+size, g.proto+proto
	g.count, g.bytes = g.count-1, g.bytes-uint64(size)
	g.had = EventID{SeqNum: r.SeqNum, Count: g.had.Count + 1, Bytes: g.had.Bytes + uint64(size)}
	return true
}

// EndsBefore reports whether the next record, with a timestamp and a metered size, is beyond the
// read's bounds. The Gatherer is Done then.
func (g *Gatherer) EndsBefore(timestamp uint64, size int) bool {
	g.ended = g.Done() || uint64(size) > g.bytes || g.until != nil && timestamp >= *g.until
	return g.ended
}

// Done reports whether the read has come to its bounds: it is complete with the
// batch that is gathered.
func (g *Gatherer) Done() bool { return g.ended || g.count == 0 || g.bytes == 0 }

// Left returns how many more records and metered bytes the bounds of the read allow.
func (g *Gatherer) Left() (records, bytes uint64) { return g.count, g.bytes }

// Batch returns the records that are gathered, and begins the next batch. last says
// how far the read has come with them.
func (g *Gatherer) Batch() (b RawBatch, last EventID) {
	b, g.batch, g.size, g.proto = g.batch, RawBatch{}, 0, 0
	return b, g.had
}
