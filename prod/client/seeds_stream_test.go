package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// A reader follows a stream through restores, trims and failures. What it delivers is one history without gaps. It
// ends with ErrDiverged exactly if a restore has removed the last record that it has passed. If that record cannot be
// read, it warns and goes on, but only within a generation.
func TestSeedsOfAReaderAcrossRestores(t *testing.T) {
	coverage := steptest.Cover(t, readerPassesDamage)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &restoredReader{oneStream: newOneStream(c), equalBodies: c.Below("equal bodies", 2) == 0}
		s.onBatch, s.coverage = s.noteBatch, coverage
		s.produce(3)
		// A tail tells records apart only by their timestamps.
		s.fromTail = s.equalBodies && c.Below("from the tail", 2) == 0
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		go s.follow(ctx)
		c.Steps = 24
		c.Pauses(4, time.Second, 25*time.Millisecond, 100*time.Millisecond, 30*time.Second)
		c.Step("restore", 2, s.restore)
		c.Step("append", 2, func() { s.produce(steptest.Pick(c, "records", 1, 5)) })
		c.Step("faults", 1, s.drawFates)
		c.Step("damage the last record", 1, s.damagePassed)
		c.Step("trim", 1, func() {
			s.first = max(s.first, uint64(len(s.records)-1-c.Below("further records left", len(s.records))))
		})
		c.Run(func() {})
		c.Locked(func() {
			if !s.damage.isHarmless {
				s.damage = damage{}
			}
		})
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		c.Locked(func() {
			if s.passed == nil || s.hasDiverged() || s.passed.SeqNum+1 != s.tail().SeqNum {
				c.Errorf("a reader must reach the tail: it has passed %+v of %d records", s.passed, len(s.records))
			}
		})
	}))
}

type restoredReader struct {
	*oneStream
	coverage    *steptest.Coverage
	equalBodies bool // else the timestamps are equal
	fromTail    bool
	produced    uint64
	passed      *s2.SequencedRecord
	seenIn      int  // the generation of the last batch that the reader has got
	warned      bool // since the last record
	cannotTell  bool // since then, a restore has looked like a trim of that record
}

func (s *restoredReader) noteBatch(b *s2.ReadBatch) {
	if s.passed == nil && b.Records == nil {
		s.passed = new(s.records[len(s.records)-1])
	}
	s.cannotTell = s.cannotTell || (s.hasDiverged() && s.passed.SeqNum < s.first && s.generation == s.seenIn)
	s.seenIn = s.generation
}

func (s *restoredReader) produce(records int) {
	for range records {
		s.produced++
		body := fmt.Sprint(s.produced)
		if s.equalBodies {
			body, s.clock = "ok", s.produced
		}
		s.store(client.Text(body).Record)
	}
}

func (s *restoredReader) restore() {
	s.records = s.records[:max(1, len(s.records)-steptest.Pick(s.Case, "records lost", 0, 1, 4))]
	s.first, s.restores = min(s.first, s.tail().SeqNum-1), s.restores+1
	s.generation = max(1, s.generation+steptest.Pick(s.Case, "further generations", 0, 1, -1))
	s.damage.isHarmless = false
	s.wake()
	s.produce(steptest.Pick(s.Case, "records", 5, 0, 1))
	s.drawFates()
}

func (s *restoredReader) hasDiverged() bool {
	return s.passed != nil && !slices.ContainsFunc(s.records, func(r s2.SequencedRecord) bool {
		return r.Position == s.passed.Position && bytes.Equal(r.Body, s.passed.Body)
	})
}

// follow begins another read whenever one has ended.
func (s *restoredReader) follow(ctx context.Context) {
	stream, start := s.connect(client.OnWarning(s.judgeWarning)), client.From(0)
	if s.fromTail {
		start = client.Last(0)
	}
	for ctx.Err() == nil {
		for r, err := range stream.Read(ctx, start, client.Follow()) {
			if ctx.Err() == nil {
				s.Locked(func() { s.judge(&r, err) })
			}
		}
	}
}

func (s *restoredReader) judgeWarning(text string) {
	s.Locked(func() {
		s.warned = true
		if s.passed == nil || (s.passed.SeqNum >= s.first && !s.onlyPassedFails()) {
			s.Errorf("a reader must check a record that is not trimmed, unless only later ones can be read: %s", text)
		}
	})
}

func (s *restoredReader) judge(r *s2.SequencedRecord, err error) {
	next := s.first
	if s.passed != nil {
		next = max(next, s.passed.SeqNum+1)
	}
	switch {
	case errors.Is(err, client.ErrDiverged) && s.hasDiverged():
		r, s.damage = nil, damage{} // The next read needs all records.
	case err != nil:
		s.Errorf("only the loss of its last record may end a read: %v", err)
	case s.hasDiverged() && !s.warned && !s.cannotTell:
		s.Errorf("a read must not go on silently in another history: record %d follows %+v", r.SeqNum, s.passed)
	case r.SeqNum != next && (s.passed != nil || !s.fromTail):
		s.Errorf("a read must deliver each record once: %d comes instead of %d", r.SeqNum, next)
	}
	s.passed, s.warned, s.cannotTell = r, false, false
}

// A Writer appends while others append, trim and fence, and while requests fail. The model knows who has sent each
// record, so it can judge Progress also where all records are equal.
func TestSeedsOfAWriterAmongRivals(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &rivalledWriter{oneStream: newOneStream(c), equalBodies: c.Below("equal bodies", 4) < 3}
		kinds := steptest.Pick(c, "others", []string{"data", "fence", "", "trim"}, []string{"data", "trim"}, []string{"", "", "", "fence"})
		s.begin()
		c.Steps = 36
		c.WaitingStep("add", 12, func() {
			c.Locked(func() {
				if c.Below("faults", 2) == 1 {
					s.drawFates()
				}
				s.delays = append(s.delays, steptest.Pick(c, "delay", succeeds, succeeds, crashes, crashes, isLate))
				s.interfere(steptest.Pick(c, "after", kinds...))
				s.add(steptest.Pick(c, "records", 1, 1, 3))
			})
			time.Sleep(steptest.Pick(c, "for", 2*time.Second, 2*time.Second, 0, 100*time.Millisecond, 70*time.Second))
		})
		c.Step("deliver late", 2, s.deliverLate)
		c.Step("interfere", 1, func() { s.interfere(steptest.Pick(c, "by", append(slices.Clip(kinds), "another token")...)) })
		c.Run(func() {
			s.judgeProgress()
			s.judgeSessions()
			select {
			case <-s.w.Done():
				s.judgeEnd(s.w.Close())
				s.begin()
			default:
			}
		})
		c.Go(func() {
			err := s.w.Close()
			c.Locked(func() { s.judgeEnd(err) })
		})
		c.AwaitClients()
	}))
}

type rivalledWriter struct {
	*oneStream
	equalBodies bool

	// Of the current Writer.
	w        *client.Writer
	added    int
	others   []string // what they have appended
	hindered bool     // reads were refused, records were trimmed, or another's equal record has no tag
}

func (s *rivalledWriter) begin() {
	s.added, s.others, s.hindered, s.appended, s.met = 0, nil, false, nil, map[fate]int{}
	s.singles, s.readableAt = 0, time.Time{}
	s.w = s.connect().Writer(s.Context(), client.Fence(s.token))
}

func (s *rivalledWriter) record(n int) client.Record {
	if s.equalBodies {
		n = 0
	}
	return client.Text(fmt.Sprint(n))
}

func (s *rivalledWriter) add(records int) {
	for range records {
		_ = s.w.Add(s.record(s.added)) // Close has the error.
		s.added++
	}
}

func (s *rivalledWriter) interfere(kind string) {
	record := s2.Command{Name: s2.Fence, Token: s.token}.Record()
	switch kind {
	case "":
		return
	case "another token":
		s.token = fmt.Sprint(len(s.records))
		record = s2.Command{Name: s2.Fence, Token: s.token}.Record()
	case "trim":
		s.first = steptest.Pick(s.Case, "first", s.first, s.first, s.tail().SeqNum)
		record, s.hindered = s2.Command{Name: s2.Trim, First: s.first}.Record(), true
	case "data":
		record = s.record(len(s.appended)).Record
		if s.Below("another's has a tag", 4) > 0 {
			s.tags[s.tail().SeqNum] = 1
		} else {
			s.hindered = true
		}
		if s.Below("unreadable", 8) == 7 {
			s.refuseReads()
			s.hindered = true
		}
	}
	s.others = append(s.others, kind)
	s.store(record)
}

func (s *rivalledWriter) judgeProgress() {
	switch p := s.w.Progress(); {
	case p.Records > uint64(len(s.appended)):
		s.Errorf("each acknowledged record must be stored: %+v, but the Writer's are %v", p, s.appended)
	case p.Records > 0 && (p.First.SeqNum != s.appended[0] || p.End.SeqNum != s.appended[p.Records-1]+1):
		s.Errorf("Progress must name the Writer's own records: %+v, but they are %v", p, s.appended)
	}
}

// judgeSessions allows one single append for each stall. Only three stalls suggest a proxy that passes no sessions.
func (s *rivalledWriter) judgeSessions() {
	if stalls := s.met[isSilent]; s.via != "proxy" && stalls < 3 && s.singles > stalls {
		s.Errorf("a Writer must return to sessions: it has sent %d single appends after %d stalls", s.singles, stalls)
	}
}

func (s *rivalledWriter) judgeEnd(err error) {
	s.deliverLate()
	s.judgeProgress()
	for i, n := range s.appended {
		if !bytes.Equal(s.records[n].Body, s.record(i).Body) {
			s.Errorf("records must be stored once and in order: %q is in place %d", s.records[n].Body, i)
		}
	}
	mayStillLand := s.met[failsBefore]+s.met[failsAfter]+s.met[isSilent]+s.met[isLate] > 0 // in an epoch that goes on
	mayNotKnow := mayStillLand || (s.met[crashes] > 0 && s.hindered)
	alone := len(s.others) == 0 || (slices.Equal(s.others, []string{"fence"}) && s.met[isSilent] == 0)
	switch p := s.w.Progress(); {
	case uint64(len(s.appended)) > p.Records+p.Undecided:
		s.Errorf("each stored record must be acknowledged or undecided: %+v, but the Writer's are %v (%v)", p, s.appended, err)
	case err == nil && p.Records == uint64(s.added):
	case errors.Is(err, client.ErrUndecided) && mayNotKnow && !alone:
	case errors.As(err, new(*client.Fenced)) && slices.Contains(s.others, "another token"):
	default:
		s.Errorf("a Writer must store all records unless others prevent it: %+v of %d, beside %q (%v)", p, s.added, s.others, err)
	}
}
