package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/internal/positions"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// backlog is a stream whose position is not at its listed tail, or must be checked.
// Invariant: while it is queued, only take changes it or moves its position. A list may forget it.
type backlog struct {
	s2.StreamTail
	origin s2.ListOrigin
	queued bool // it is in the queue, or being read

	failures int // of consecutive reads
	err      error
	readAt   time.Time // when the last read began
	retryAt  time.Time
}

// isChecked reports whether the position is of the listed generation. That does not rule out a restore: one can repeat a
// generation, and a disk's snapshot keeps it.
func (b *backlog) isChecked(p positions.Position) bool { return p.Generation == b.origin.Generation }

type readResult struct {
	of        *backlog
	batch     s2.ReadBatch
	err       error
	star      int64 // the index of the one that was asked
	diverged  bool  // the stream no longer has the last delivered record
	unchecked error // why that record could not be compared, although later ones can be read
}

// readBacklog reads one batch from a position, or nothing new if the position must be checked. It begins with the last
// delivered record, to compare it. Within a generation, one that is gone, was skipped or fails alone is passed over.
func (c *Client) readBacklog(ctx context.Context, basin string, b *backlog, p positions.Position) readResult {
	if !b.isChecked(p) || minTail(b.StreamTail) < p.Next {
		return c.readFromLast(ctx, basin, b, p, 0)
	}
	most := sizes.Limit[uint64](s2.MaxBatchRecords, 2) >> (2 * b.failures) // A shorter read may succeed.
	count := max(1, min(most, minTail(b.StreamTail)-p.Next))
	if p.Next == 0 || p.Timestamp == 0 {
		return c.readBatch(ctx, basin, b, p.Next, count)
	}
	result := c.readFromLast(ctx, basin, b, p, count)
	if mayBeOneRecord(result.err) {
		return c.readPastLast(ctx, basin, result, p.Next, count)
	}
	if records := result.batch.Records; len(records) > 0 && records[0].SeqNum < p.Next {
		result.batch.Records = records[1:]
	}
	hasNothingNew := result.err == nil && len(result.batch.Records) == 0 // A large record can fill a read.
	if !result.diverged && (hasNothingNew || isUnreadable(result.err)) {
		return c.readBatch(ctx, basin, b, p.Next, count)
	}
	return result
}

// readFromLast reads the last delivered record and some more, and compares its timestamp.
func (c *Client) readFromLast(ctx context.Context, basin string, b *backlog, p positions.Position, more uint64) readResult {
	result := c.readBatch(ctx, basin, b, p.Next-1, 1+more)
	found := result.batch.Records
	differs := len(found) > 0 && found[0].SeqNum == p.Next-1 && found[0].Timestamp != p.Timestamp
	result.diverged = differs || errors.As(result.err, new(*s2.OutOfRange))
	return result
}

// readPastLast follows a read that may have failed at the last delivered record. It reads the new records if only that
// one fails, and otherwise returns the failure.
func (c *Client) readPastLast(ctx context.Context, basin string, failed readResult, next, count uint64) readResult {
	reader := c.readerOf(basin, failed.of)
	reader.star = &failed.star
	if isAlone, _ := reader.onlyLastFails(ctx, next); !isAlone {
		return failed
	}
	batch, star, err := reader.read(ctx, next, count)
	return readResult{of: failed.of, batch: batch, err: err, star: star, unchecked: failed.err}
}

func (c *Client) readBatch(ctx context.Context, basin string, b *backlog, from, count uint64) readResult {
	batch, star, err := c.readerOf(basin, b).read(ctx, from, count)
	return readResult{of: b, batch: batch, err: err, star: star}
}

// readerOf returns a reader that only the listed stream, cluster and generation answer. It opens no idle stream.
func (c *Client) readerOf(basin string, b *backlog) batchReader {
	return batchReader{
		s: c.Stream(basin, b.Name),
		conditions: []string{
			"If-Match", b.ID, ClusterHeader, b.origin.Cluster, s2.GenerationHeader, fmt.Sprint(b.origin.Generation),
			s2.LeaveIdleHeader, "true",
		},
	}
}

// take moves a position by the result of a read, and queues the stream again if it is still behind.
func (r *work) take(ctx context.Context, result readResult) error {
	b, tail := result.of, minTail(result.of.StreamTail)
	p, _ := r.file.Get(b.ID)
	b.queued = false
	if r.behind[b.ID] != b { // A list has shown its successor meanwhile.
		return nil
	}
	wasChecked := b.isChecked(p)
	refusal, _ := errors.AsType[*s2.Error](result.err)
	isLost := refusal != nil && refusal.Lost != nil
	if result.unchecked != nil && (result.err == nil || isLost) {
		r.Report(Notice{Kind: Unchecked, Stream: p.Stream, ID: p.ID, To: p.Next, Err: result.unchecked})
	}
	switch {
	case s2.HasCode(result.err, s2.CodeStreamNotFound):
		return r.forget(p, false)
	case result.diverged: // Nothing says since when, so the stream begins anew.
		r.Report(Notice{Kind: Diverged, Stream: p.Stream, ID: p.ID, To: p.Next, Missed: true})
		p.Next, p.Timestamp, p.Generation = 0, 0, b.origin.Generation
	case !wasChecked && (result.err == nil || isLost):
		p = r.adopt(b, p, result.batch.Records)
	case tail < p.Next && (result.err == nil || isLost): // The read has only compared the last delivered record.
	case isLost && refusal.Lost.First > p.Next: // The records before them are trimmed.
		p = r.skip(Trimmed, p, min(refusal.Lost.First, tail))
	case isLost && refusal.Lost.Last >= p.Next:
		p = r.skip(Lost, p, min(refusal.Lost.Last+1, tail))
	case result.err != nil:
		r.backOff(b, result.err)
		return nil
	case len(result.batch.Records) == 0: // The listed tail can be from before a restore.
		p = r.skip(Trimmed, p, min(tail, result.batch.Tail.SeqNum))
	default:
		var err error
		if p, err = r.deliver(ctx, b, p, result.batch.Records); err != nil {
			return err
		}
	}
	if b.failures > 0 {
		b.failures, b.err, r.stuckSince = 0, nil, time.Time{}
	}
	switch {
	case p.Next < tail:
		r.enqueue(b)
	case p.Next == tail:
		p.Timestamp = cmp.Or(p.Timestamp, b.LastTimestamp) // The last record may have been skipped.
		delete(r.behind, b.ID)
	case wasChecked: // The delivered records are not absorbed yet. The next list has them compared again.
		delete(r.behind, b.ID)
	default: // The metastore has fallen back, and is yet to absorb the records again. Until then they can be lost.
		p.Generation = 0
		delete(r.behind, b.ID)
	}
	r.file.Put(p)
	return nil
}

// deliver passes on the first consecutive records. Those from the listed tail on wait for a later list: after a
// loss, other records could get their numbers.
func (r *work) deliver(ctx context.Context, b *backlog, p positions.Position, records []s2.SequencedRecord) (positions.Position, error) {
	tail, first := minTail(b.StreamTail), records[0].SeqNum
	p = r.skip(Trimmed, p, min(first, tail))
	n := 0
	for n < len(records) && records[n].SeqNum == first+uint64(n) && records[n].SeqNum < tail && !r.isTooLate(&records[n]) {
		n++
	}
	endsEarly := n < len(records) && records[n].SeqNum == first+uint64(n) && r.isTooLate(&records[n])
	for records = records[:n]; len(records) > 0; records = records[n:] {
		if err := ctx.Err(); err != nil {
			return p, err
		}
		n = min(len(records), max(r.Room(), 1))
		p.Next, p.Timestamp = records[n-1].SeqNum+1, records[n-1].Timestamp
		if err := r.Handle(b.StreamTail, slices.Clip(records[:n])); err != nil {
			return p, err
		}
		r.file.Put(p)
		if r.Room() <= 0 {
			if err := r.save(); err != nil {
				return p, err
			}
		}
	}
	if endsEarly && p.Next < tail { // Timestamps never fall within a stream.
		p.Next, p.Timestamp = tail, 0
	}
	return p, nil
}

func (r *work) skip(why NoticeKind, p positions.Position, to uint64) positions.Position {
	if why == Trimmed && r.seeks(p) { // The export does not want the records before the first that it has found.
		p.Next, p.Timestamp = max(p.Next, to), 0
	}
	if to > p.Next {
		predatesWorker := why == Trimmed && p.Next == 0 && to <= p.Initial
		r.Report(Notice{Kind: why, Stream: p.Stream, ID: p.ID, From: p.Next, To: to, Missed: !predatesWorker})
		p.Next, p.Timestamp = to, 0
	}
	return p
}

// adopt moves a position that has not diverged into the listed generation.
func (r *work) adopt(b *backlog, p positions.Position, found []s2.SequencedRecord) positions.Position {
	if len(found) == 0 || found[0].SeqNum != p.Next-1 {
		r.Report(Notice{Kind: Unchecked, Stream: p.Stream, ID: p.ID, To: p.Next})
	}
	p.Generation = b.origin.Generation
	return p
}

// isTemporary reports whether a read that has failed may succeed after the next list. A current tail can have records
// that are stored, and that their star serves only once the store has confirmed them.
func isTemporary(err error) bool { return retryable(err) || errors.As(err, new(*s2.OutOfRange)) }

// backOff lets a stream wait for a later list. An outage may end at any time. A refusal mostly lasts, as that
// of an unfinished recovery does, and steady polling would alert the operator.
func (r *work) backOff(b *backlog, err error) {
	isOutage, longest := retryable(err) && !s2.HasCode(err, s2.CodeRateLimited), 10*time.Minute
	if isOutage {
		longest = 20 * time.Second
	}
	b.failures++
	b.err, b.retryAt = err, b.readAt.Add(min(time.Second<<min(b.failures, 10), longest))
	isNews := !isTemporary(err) || b.failures > 2 // A failover is none.
	if isOutage {
		isNews = b.failures%3 == 0 // That is about once a minute.
	}
	if isNews {
		r.Report(Notice{Kind: ReadFailed, Stream: b.Name, ID: b.ID, Err: err})
	}
}
