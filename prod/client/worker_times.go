package client

import (
	"context"
	"errors"
	"time"

	"nova/internal/positions"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// timestampOf returns 0 for the zero time.
func timestampOf(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) }

// seeks reports whether the next read of a stream begins at Worker.Since.
func (w *Worker) seeks(p positions.Position) bool {
	isUnplaced := p.Next > 0 && p.Timestamp == 0 // It has skipped records, which were not before Since.
	return p.Timestamp < timestampOf(w.Since) && !isUnplaced
}

func (w *Worker) isTooLate(record *s2.SequencedRecord) bool {
	return !w.Until.IsZero() && record.Timestamp >= timestampOf(w.Until)
}

// read makes the next read of a stream. It runs beside the work, and changes nothing of it.
func (r *work) read(ctx context.Context, b *backlog, p positions.Position) readResult {
	if !r.seeks(p) {
		return r.c.readBacklog(ctx, r.Basin, b, p)
	}
	count := max(sizes.Limit[uint64](s2.MaxBatchRecords, 2)>>(2*b.failures), 1)
	batch, star, err := r.c.readerOf(r.Basin, b).send(ctx, s2.Read{From: s2.FromTimestamp, Start: timestampOf(r.Since), Count: &count})
	if beyond, ok := errors.AsType[*s2.OutOfRange](err); ok && beyond.Tail.SeqNum >= minTail(b.StreamTail) { // Those records have expired.
		batch, err = s2.ReadBatch{Tail: &beyond.Tail}, nil
	}
	return readResult{of: b, batch: batch, err: err, star: star}
}
