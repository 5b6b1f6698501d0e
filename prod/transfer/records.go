package transfer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"math"

	"nova/internal/sizes"
	"nova/prod/client"
	"nova/prod/s2"
)

// batchBytes is the metered size at which a batch is sent. Encoded, it fits nginx's default limit.
const batchBytes = 768 << 10

// appendMissing brings the target from s.next to s.end.
func (s *streamCopy) appendMissing(ctx context.Context) error {
	var b batch
	for r, err := range between(ctx, s.source, s.next, s.end.SeqNum) {
		if err != nil {
			return errors.Join(atSource(err), s.flush(ctx, &b))
		}
		followsGap := r.SeqNum > s.next+uint64(len(b.records))
		if followsGap || b.closed || b.bytes+r.MeteredSize() > sizes.Limit(batchBytes, 4<<10) {
			err = s.flush(ctx, &b)
		}
		if err == nil && followsGap {
			err = s.skipTo(ctx, s2.Position{SeqNum: r.SeqNum})
		}
		if err != nil {
			return err
		}
		if r.lost && s.stopsAtLoss() {
			return cmp.Or(s.flush(ctx, &b), s.stopAt(ctx, r.SeqNum))
		}
		if r.lost {
			if r.Record, err = s.replaceLost(ctx, r.SeqNum); err != nil {
				return atSource(err)
			}
		}
		b.add(r.SequencedRecord)
	}
	if err := s.flush(ctx, &b); err != nil || s.next == s.end.SeqNum {
		return err
	}
	return s.skipTo(ctx, s.end)
}

// batch is records that wait to be appended.
type batch struct {
	records  []client.Record
	bytes    int
	closed   bool
	hasFence bool
}

func (b *batch) add(r s2.SequencedRecord) {
	b.records = append(b.records, client.Record{Timestamp: new(r.Timestamp), Record: r.Record})
	b.bytes += r.MeteredSize()
	command, _ := r.Command()
	b.hasFence = b.hasFence || command.Name == s2.Fence
	b.closed = len(b.records) == s2.MaxBatchRecords || command.First > r.SeqNum // A trim beyond itself must not take later records.
}

func (s *streamCopy) flush(ctx context.Context, b *batch) error {
	if len(b.records) == 0 {
		return nil
	}
	ack, err := s.target.Append(ctx, client.Batch{Records: b.records, Match: client.At(s.next)})
	if err != nil {
		return atTarget(err)
	}
	retimed := func(sent client.Record, got s2.Position) bool { // A lost record has no timestamp.
		return *sent.Timestamp != got.Timestamp && (*sent.Timestamp != 0 || !mayBePadding(&sent.Record))
	}
	s.retimed = s.retimed || retimed(b.records[0], ack.Start) || retimed(b.records[len(b.records)-1], ack.End)
	s.next, s.hasRecords, s.tokenUnknown = ack.End.SeqNum, true, s.tokenUnknown && !b.hasFence
	s.Progress.Records.Add(int64(len(b.records)))
	s.Progress.Bytes.Add(int64(b.bytes))
	*b = batch{}
	return nil
}

// skipTo uses up the sequence numbers of records that are gone. The API cannot set a number, so it
// appends empty records, in batches that trim themselves. They also set the fencing token, since its
// record may be among those that are gone. A Nova adds most of the empty records itself: see s2.SkipHeader.
func (s *streamCopy) skipTo(ctx context.Context, to s2.Position) error {
	token, err := s.fencingToken(ctx)
	if err != nil {
		return atSource(err)
	}
	if s.hasRecords {
		s.problem(s.from, "records %d to %d were trimmed or expired before they were copied; the target is trimmed there too", s.next, to.SeqNum-1)
	}
	mayHaveToken := s.next > 0 // An earlier run may have set one with its padding.
	for most := uint64(s2.MaxSkip); s.next < to.SeqNum; {
		n, skip := nextPadding(to.SeqNum-s.next, most)
		padding := make([]client.Record, n)
		for i := range padding {
			padding[i].Timestamp = &to.Timestamp
		}
		padding[n-1].Record = s2.Command{Name: s2.Trim, First: s.next + n}.Record()
		if token != "" || mayHaveToken && !s.tokenUnknown { // A single record stays, until the source's own trim or policy takes it.
			padding[0].Record = s2.Command{Name: s2.Fence, Token: token}.Record()
		}
		ack, err := s.target.Append(ctx, client.Batch{Records: padding, Match: client.At(s.next), Skip: uint32(skip)})
		if err != nil {
			return atTarget(err)
		}
		used := ack.End.SeqNum - s.next
		if used < n+skip {
			most = s2.MaxBatchRecords
		}
		s.next += used
		s.Progress.Skipped.Add(int64(used))
	}
	return nil
}

// nextPadding returns how many records the next batch has, and how many numbers the server is asked to skip.
// A batch needs two records, for the token and the trim. So it never leaves a single number, even if the
// server skips none.
func nextPadding(left, most uint64) (records, skip uint64) {
	n := min(left, most)
	if left-n == 1 {
		n--
	}
	if most <= s2.MaxBatchRecords || n <= 3 {
		return n, 0
	}
	return 2, n - 2
}

// mayBePadding reports whether a record may be one of skipTo or replaceLost. A server may apply a trim late.
func mayBePadding(r *s2.Record) bool {
	_, isCommand := r.Command()
	return isCommand || isLost(r) || len(r.Body) == 0 && len(r.Headers) == 0
}

// fencingToken asks the source for its token, by an append with two conditions that cannot hold.
// Only the refusal of an append shows the token.
func (s *streamCopy) fencingToken(ctx context.Context) (string, error) {
	for _, r := range []s2.Record{s2.Command{Name: s2.Trim}.Record(), {}} { // A full server still takes trims.
		_, err := s.source.Append(ctx, client.Batch{
			Records: []client.Record{{Timestamp: new(uint64(0)), Record: r}}, Match: client.At(math.MaxInt64), Token: new(rand.Text()),
		})
		if fenced, ok := errors.AsType[*client.Fenced](err); ok {
			return fenced.Token, nil
		}
		if !s2.HasCode(err, s2.CodePermissionDenied) && !errors.As(err, new(*client.Moved)) {
			return "", err
		}
	}
	s.tokenUnknown = true
	return "", nil
}
