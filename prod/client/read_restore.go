package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"nova/internal/human"
	"nova/internal/retry"
	"nova/prod/s2"
)

// ErrDiverged ends a read whose stream was restored from a copy that lacks records which the read has passed. Other
// records get their sequence numbers, and the read would skip those.
var ErrDiverged = errors.New("the cluster was restored from an older copy")

// lastRecord identifies the record before a reader's position.
type lastRecord struct {
	s2.Position
	checksum *uint32 // of its body; nil: the reader has seen only the tail
}

func (l *lastRecord) matches(r *s2.SequencedRecord) bool {
	return r.Position == l.Position && (l.checksum == nil || *l.checksum == crc32.ChecksumIEEE(r.Body))
}

// remember notes the last record that a batch has, or that its tail describes.
func (r *reader) remember(b *s2.ReadBatch) {
	switch n := len(b.Records); {
	case n > 0:
		r.last = &lastRecord{b.Records[n-1].Position, new(crc32.ChecksumIEEE(b.Records[n-1].Body))}
	case b.Tail == nil || b.Tail.SeqNum == 0:
	case r.last == nil || r.last.SeqNum != b.Tail.SeqNum-1:
		r.last = &lastRecord{Position: s2.Position{SeqNum: b.Tail.SeqNum - 1, Timestamp: b.Tail.Timestamp}}
	}
}

// nextAsk returns what the next session asks for, and whether that begins with the last record. A restore can repeat a
// generation, and a disk's snapshot keeps it, so every reconnection compares that record. Doing so in the session itself
// leaves no time for a restore in between.
func (r *reader) nextAsk() (ask s2.Read, compares bool) {
	ask, compares = r.ask, r.last != nil && !r.goesStraightOn
	r.goesStraightOn = false
	if !compares {
		return ask, false
	}
	ask.Start, ask.Until = r.last.SeqNum, nil // Until could hide a record that differs. take applies it.
	if ask.Count != nil {
		ask.Count = new(max(*ask.Count, *ask.Count+1))
	}
	return ask, true
}

// isRestored reports whether an answer's generation proves a restore since the last comparison.
func (r *reader) isRestored(generation string) bool {
	return r.last != nil && r.generation != "" && generation != "" && generation != r.generation
}

// isBeyondTail reports whether a refusal shows that the stream now ends before the last record. A session that does not
// compare can meet that too.
func (r *reader) isBeyondTail(err error) bool {
	out, ok := errors.AsType[*s2.OutOfRange](err)
	return ok && r.last != nil && out.Tail.SeqNum <= r.last.SeqNum
}

// compare checks the first batch of a session that begins with the last record, and takes that record off it.
func (r *reader) compare(b *s2.ReadBatch, generation string) error {
	exists := len(b.Records) > 0 && b.Records[0].SeqNum == r.last.SeqNum
	isShorter := b.Tail != nil && b.Tail.SeqNum <= r.last.SeqNum
	switch {
	case isShorter, exists && !r.last.matches(&b.Records[0]):
		return r.diverged()
	case exists:
		b.Records = b.Records[1:]
	default:
		r.warnIfRestored(generation)
	}
	r.generation = cmp.Or(generation, r.generation)
	return nil
}

// compareRefusal is compare for such a session that fails before its first batch.
func (r *reader) compareRefusal(ctx context.Context, err error, generation string) error {
	switch {
	case errors.As(err, new(*s2.OutOfRange)):
		return r.diverged()
	case isUnreadable(err):
		r.warnIfRestored(generation)
		r.generation, r.goesStraightOn = cmp.Or(generation, r.generation), true
		return errAskAgain
	case mayBeOneRecord(err):
		return r.passLast(ctx, err)
	}
	return err
}

// pollTailEvery is how often a follower asks for new records while it cannot read its last one.
const pollTailEvery = time.Second

// passLast decides how to go on after a failure that may be the last record's alone. After a change of generation the
// star refuses its reads, so that the read keeps waiting for the comparison.
func (r *reader) passLast(ctx context.Context, failure error) error {
	next := batchReader{s: r.s, conditions: []string{"If-Match", cmp.Or(r.id, "*")}, star: &r.sent.server}
	if r.generation != "" {
		next.conditions = append(next.conditions, s2.GenerationHeader, r.generation)
	}
	isAlone, tail := next.onlyLastFails(ctx, r.last.SeqNum+1)
	switch {
	case isAlone:
		if r.s.c.warn != nil {
			r.s.c.warn(fmt.Sprintf("record %d of %s cannot be read again, so the read's position cannot be checked: after the restore of an older copy, "+
				"it may skip records. The cause: %v", r.last.SeqNum, human.Quote(r.s.basin+"/"+r.s.name), failure))
		}
		r.goesStraightOn = true
		return errAskAgain
	case tail == nil || *tail != s2.Position{SeqNum: r.last.SeqNum + 1, Timestamp: r.last.Timestamp}:
		return failure
	case !r.follows():
		return errEnough
	}
	r.heard++                                                         // The follower lacks nothing, so this wait uses up no patience.
	_ = retry.Sleep(ctx, min(pollTailEvery, time.Until(r.waitUntil))) // The next session meets the same end of its context.
	return errAskAgain
}

// isUnreadable reports whether a read has stopped at a record that is lost, or has another key. Later ones may be fine.
func isUnreadable(err error) bool {
	return s2.HasCode(err, s2.CodeLost) || s2.HasCode(err, s2.CodeDecryptionFailed)
}

func (r *reader) diverged() error {
	return fmt.Errorf("%w: record %d is no longer the one that this read has passed, and earlier ones may differ too: "+
		"read the stream again from before the time of the copy", ErrDiverged, r.last.SeqNum)
}

// warnIfRestored is for a last record that is gone. Within a generation, that is an ordinary trim or loss.
func (r *reader) warnIfRestored(generation string) {
	if r.isRestored(generation) && r.s.c.warn != nil {
		r.s.c.warn(fmt.Sprintf("the cluster was restored, and record %d of %s is gone, so the read's position cannot be checked: "+
			"after the restore of an older copy, it may skip records", r.last.SeqNum, human.Quote(r.s.basin+"/"+r.s.name)))
	}
}
