package client

import (
	"context"
	"errors"

	"nova/prod/s2"
)

// batchReader reads single batches of a stream, each in one attempt.
type batchReader struct {
	s          *Stream
	conditions []string // fields of the header: names and values in turn
	star       *int64   // see request.only
}

// read also returns the index of the star that it has asked.
func (b batchReader) read(ctx context.Context, from, count uint64) (_ s2.ReadBatch, star int64, _ error) {
	return b.send(ctx, s2.Read{From: s2.FromSeqNum, Start: from, Count: &count})
}

func (b batchReader) send(ctx context.Context, ask s2.Read) (_ s2.ReadBatch, star int64, _ error) {
	r := &request{
		method: "GET", path: b.s.path() + "/records", query: ask.Query(), basin: b.s.basin, noKey: b.s.noKey, want: success{media: s2.Protobuf},
		fields: append([]string{"Accept", s2.Protobuf.ContentType()}, b.conditions...), only: b.star,
	}
	_, body, err := b.s.c.attempt(ctx, r)
	if err != nil {
		return s2.ReadBatch{}, r.server, err
	}
	batch, err := s2.DecodeReadBatch(body)
	if err == nil && len(batch.Records) == 0 && batch.Tail == nil {
		err = errors.New("the answer to a read has neither a record nor the tail")
	}
	return batch, r.server, err
}

// mayBeOneRecord reports whether a star has failed a read as it does at a record whose object is missing, malformed or
// out of reach. An outage gives the same errors. A proxy's own answer has no code.
func mayBeOneRecord(err error) bool {
	return s2.HasCode(err, s2.CodeUnavailable) || s2.HasCode(err, s2.CodeStorage)
}

// onlyLastFails reports whether the star can read on from a position, and afterwards still fails at the record before it.
// Only that justifies going on without comparing that record: an outage may be the start after a restore, when the
// comparison matters most. If there is no record to read on with, it returns the tail.
func (b batchReader) onlyLastFails(ctx context.Context, next uint64) (_ bool, tail *s2.Position) {
	batch, _, err := b.read(ctx, next, 1)
	if out, ok := errors.AsType[*s2.OutOfRange](err); ok {
		return false, &out.Tail
	}
	if len(batch.Records) == 0 && !s2.HasCode(err, s2.CodeLost) {
		return false, batch.Tail
	}
	_, _, err = b.read(ctx, next-1, 1)
	return mayBeOneRecord(err), nil
}
