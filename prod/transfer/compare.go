package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"nova/internal/sizes"
	"nova/prod/client"
	"nova/prod/s2"
)

// quickRecords is how many records Copier.Quick compares.
const quickRecords = 100

var errRefused = errors.New("the target stream is unchanged; choose another name for the result")

func refusal(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), errRefused)
}

// compare refuses a target that is not an earlier copy of the source.
func (s *streamCopy) compare(ctx context.Context, tail s2.Position) error {
	if tail.SeqNum > s.end.SeqNum {
		return refusal("the target has other records: it ends at %d, and the source at %d", tail.SeqNum, s.end.SeqNum)
	}
	var from uint64
	if s.Quick {
		from = tail.SeqNum - min(tail.SeqNum, sizes.Limit[uint64](quickRecords, 3))
	}
	err := s.compareFrom(ctx, from, tail)
	if !s2.HasCode(err, s2.CodeDecryptionFailed) {
		return err
	}
	if err = s.compareFrom(ctx, tail.SeqNum-1, tail); s2.HasCode(err, s2.CodeDecryptionFailed) {
		err = s.compareLastTimestamp(ctx, tail)
	}
	if err == nil {
		s.hasRecords = true
		s.note(s.to, "it has records of another key, so not all were compared")
	}
	return err
}

// compareLastTimestamp is for a target whose last record has another key. The source's record of that
// number must have another key too, and the same timestamp. A read shows that: it fails only if the
// record is within its bounds.
func (s *streamCopy) compareLastTimestamp(ctx context.Context, tail s2.Position) error {
	for _, until := range []uint64{tail.Timestamp, tail.Timestamp + 1} {
		var failed error
		for _, failed = range s.source.Read(ctx, client.From(tail.SeqNum-1), client.Count(1), func(r *s2.Read) { r.Until = &until }) {
			break
		}
		if otherKey := s2.HasCode(failed, s2.CodeDecryptionFailed); failed != nil && !otherKey {
			return atSource(failed)
		} else if otherKey != (until > tail.Timestamp) {
			return refusal("the target has another record at number %d", tail.SeqNum-1)
		}
	}
	return nil
}

func (s *streamCopy) compareFrom(ctx context.Context, from uint64, tail s2.Position) error {
	nextOriginal, stop := iter.Pull2(between(ctx, s.source, from, tail.SeqNum))
	defer stop()
	original, failed, more := nextOriginal()
	var equal, onlyInSource int
	fenceMayBeGone := tail.SeqNum > 0 && from == 0 && (!more || original.SeqNum > 0)
	passOriginalsBelow := func(seqNum uint64) {
		for ; more && failed == nil && original.SeqNum < seqNum; original, failed, more = nextOriginal() {
			onlyInSource++
		}
	}
	for copied, err := range between(ctx, s.target, from, tail.SeqNum) {
		if err != nil {
			return atTarget(err)
		}
		if command, _ := copied.Command(); command.Name == s2.Fence {
			fenceMayBeGone = false
		}
		passOriginalsBelow(copied.SeqNum)
		switch {
		case failed != nil:
			return atSource(failed)
		case !more || original.SeqNum > copied.SeqNum: // It is gone at the source.
			continue
		case isLost(&original.Record):
			if original.lost && mayBePadding(&copied.Record) { // Any other record was copied before the loss.
				s.lost.add(copied.SeqNum)
			}
		case isLost(&copied.Record):
			onlyInSource++
		case !same(&original.SequencedRecord, &copied.SequencedRecord):
			return refusal("the target has other records, first at number %d", copied.SeqNum)
		default:
			equal, s.hasRecords = equal+1, true
			s.Progress.Compared.Add(1)
		}
		original, failed, more = nextOriginal()
	}
	passOriginalsBelow(tail.SeqNum)
	if failed == nil && fenceMayBeGone { // An earlier run may have been killed before it reported that it cannot ask.
		_, failed = s.fencingToken(ctx)
	}
	switch {
	case failed != nil:
		return atSource(failed)
	case equal == 0 && onlyInSource > 0:
		return refusal("the target has used the numbers below %d, and has none of the source's records there", tail.SeqNum)
	case equal == 0 && tail != s.end:
		return s.unlessOnlyPadded(ctx, tail.SeqNum)
	case onlyInSource > 0 && s.untouchable:
		return refusal("%s exists, and %d of the records of that time are trimmed, expired or lost there", s.to, onlyInSource)
	case onlyInSource > 0:
		s.problem(s.from, "%d of its records were trimmed, have expired or are lost at the target", onlyInSource)
	}
	return nil
}

// unlessOnlyPadded refuses a target with records of unknown origin, which a skip would trim.
func (s *streamCopy) unlessOnlyPadded(ctx context.Context, tail uint64) error {
	for r, err := range between(ctx, s.target, 0, tail) {
		if err != nil {
			return atTarget(err)
		}
		if !mayBePadding(&r.Record) {
			return refusal("the target may have other records: the source has none below %d any more to compare them with", tail)
		}
	}
	return nil
}

func same(a, b *s2.SequencedRecord) bool {
	return a.Position == b.Position && bytes.Equal(a.Body, b.Body) && slices.EqualFunc(a.Headers, b.Headers, func(a, b s2.Header) bool {
		return bytes.Equal(a.Name, b.Name) && bytes.Equal(a.Value, b.Value)
	})
}
