package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// lostHeader marks an empty record that takes the number of a lost one. The API has no gaps in the
// middle of a stream.
const lostHeader = "nova-lost"

func lostRecord() s2.Record { return s2.Record{Headers: []s2.Header{{Name: []byte(lostHeader)}}} }

func isLost(r *s2.Record) bool {
	return len(r.Body) == 0 && len(r.Headers) == 1 && string(r.Headers[0].Name) == lostHeader
}

// lostIn returns the records that an error names as lost.
func lostIn(err error) (first, last uint64, ok bool) {
	answer, ok := errors.AsType[*s2.Error](err)
	if !ok || answer.Code != s2.CodeLost || answer.Lost == nil {
		return 0, 0, false
	}
	return answer.Lost.First, answer.Lost.Last, true
}

// readRecord is a record of a stream, or stands for a lost one.
type readRecord struct {
	s2.SequencedRecord
	lost bool // not set for a lostRecord that an earlier copy has stored
}

// emptyReads is how many reads in a row must be empty before the rest of a stream counts as gone. A
// server that stops may end a read early without an error.
const emptyReads = 3

// between reads the records of [from, end) that still exist, and a lostRecord for each that is lost.
func between(ctx context.Context, s *client.Stream, from, end uint64) iter.Seq2[readRecord, error] {
	return func(yield func(readRecord, error) bool) {
		for next, empty := from, 0; next < end && empty < emptyReads; {
			before := next
			for r, err := range s.Read(ctx, client.From(next), client.Count(end-next)) {
				if first, last, ok := lostIn(err); ok && last >= next {
					for next = max(next, first); next <= last && next < end; next++ {
						if !yield(readRecord{s2.SequencedRecord{Position: s2.Position{SeqNum: next}, Record: lostRecord()}, true}, nil) {
							return
						}
					}
					break
				}
				if err == nil && r.SeqNum >= end || !yield(readRecord{r, false}, err) || err != nil {
					return
				}
				next = r.SeqNum + 1
			}
			empty++
			if next > before {
				empty = 0
			} else if _, err := s.Config(ctx); err != nil { // It waits until the server answers.
				yield(readRecord{}, err)
				return
			}
		}
	}
}

// lostRecords counts the records that neither server has.
type lostRecords struct{ count, first, end uint64 }

func (l *lostRecords) add(seqNum uint64) (beginsRange bool) {
	if l.count == 0 {
		l.first = seqNum
	}
	beginsRange = l.count == 0 || l.end != seqNum
	l.count, l.end = l.count+1, seqNum+1
	return beginsRange
}

// replaceLost returns what takes the number of a lost record. The first of a range sets the source's
// fencing token, if it has one, since the last fence may be among the lost.
func (s *streamCopy) replaceLost(ctx context.Context, seqNum uint64) (s2.Record, error) {
	if !s.lost.add(seqNum) {
		return lostRecord(), nil
	}
	token, err := s.fencingToken(ctx)
	if token == "" {
		return lostRecord(), err
	}
	return s2.Command{Name: s2.Fence, Token: token}.Record(), nil
}

// stopsAtLoss reports whether no record may take the number of a lost one, which the operator may yet bring back.
func (c *Copier) stopsAtLoss() bool { return c.recovers() && !c.acceptsLoss }

// stopAt reports the lost record at which a recovery stops, and returns errShort.
func (s *streamCopy) stopAt(ctx context.Context, seqNum uint64) error {
	cause := "that record is lost"
	for _, err := range s.source.Read(ctx, client.From(seqNum), client.Count(1)) {
		if err != nil {
			cause = err.Error()
		}
	}
	s.short.Store(true)
	s.problem(s.from, "copied only below number %d: %s", seqNum, cause)
	return errShort
}

func (s *streamCopy) reportLost() {
	if !s.acceptsLoss {
		s.short.Store(true)
		s.Progress.Problems.Add(1)
	}
	s.note(s.from, fmt.Sprintf("the source has lost %s, the first at number %d: "+
		"in their place the target has empty records with the header %s",
		human.Count(s.lost.count, "record"), s.lost.first, lostHeader))
}
