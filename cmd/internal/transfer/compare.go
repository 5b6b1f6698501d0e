package transfer

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"slices"

	"nova/prod/client"
	"nova/prod/s2"
)

// quickRecords is how many records Copier.Quick compares.
const quickRecords = 100

func refusal(format string, args ...any) error {
	return fmt.Errorf("%s: the target stream is unchanged; delete it, or copy to another name", fmt.Sprintf(format, args...))
}

// between reads the records of [from, end) that still exist.
func between(ctx context.Context, s *client.Stream, from, end uint64) iter.Seq2[s2.SequencedRecord, error] {
	return func(yield func(s2.SequencedRecord, error) bool) {
		for r, err := range s.Read(ctx, client.From(from), client.Count(end-from)) {
			if err == nil && r.SeqNum >= end || !yield(r, err) {
				return
			}
		}
	}
}

// compare refuses a target that is not an earlier copy of the source.
func (s *streamCopy) compare(ctx context.Context, tail s2.Position) error {
	if tail.SeqNum > s.end.SeqNum {
		return refusal("the target has other records: it ends at %d, and the source at %d", tail.SeqNum, s.end.SeqNum)
	}
	var from uint64
	if s.Quick {
		from = tail.SeqNum - min(tail.SeqNum, quickRecords)
	}
	nextOriginal, stop := iter.Pull2(between(ctx, s.source, from, tail.SeqNum))
	defer stop()
	original, failed, more := nextOriginal()
	var equal, onlyInSource int
	fenceMayBeGone := tail.SeqNum > 0 && from == 0 && (!more || original.SeqNum > 0)
	s.hasOnlyCopy = from > 0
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
			s.hasOnlyCopy = s.hasOnlyCopy || !mayBePadding(&copied.Record)
		case !same(&original, &copied):
			return refusal("the target has other records, first at number %d", copied.SeqNum)
		default:
			equal, s.hasRecords = equal+1, true
			s.Progress.Compared.Add(1)
			original, failed, more = nextOriginal()
		}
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
	case onlyInSource > 0:
		s.problem(s.from, "%d of its records were trimmed or have expired at the target", onlyInSource)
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
