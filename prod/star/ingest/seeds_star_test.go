package ingest

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// modelStream is a stream as the star has it.
type modelStream struct {
	records  []storedRecord
	token    string
	session  uint64       // that a chunk may follow
	refusal  serve.Reason // of its chunks in the next slot; Deleted stays
	trimmed  uint64
	acked    uint64 // the end of the last batch whose writer was answered
	releases int    // calls of Leave and Forget
}

type storedRecord struct {
	records.Record
	epoch, slot uint64
	token       string // of the stream before the record
}

func (m *modelStream) tail() s2.Position {
	if n := len(m.records); n > 0 {
		return s2.Position{SeqNum: uint64(n), Timestamp: m.records[n-1].Timestamp}
	}
	return s2.Position{}
}

// fate is what becomes of a whole slot.
type fate string

const (
	slotStored    fate = ""
	slotRefused   fate = "refused"
	slotLost      fate = "undecided, and lost"
	slotRecovered fate = "undecided, and stored"
)

// send decides requests in the order in which they come, by the rules of serve.Terms. Answers arrive in any order.
func (s *seed) send(ctx context.Context, r serve.Request) (func() (serve.Answer, error), error) {
	s.Delay(ctx, "request")
	s.Lock()
	defer s.Unlock()
	s.flying, s.sent = s.flying+1, s.sent+1
	number := s.sent
	s.checkLayout(r.Chunks)
	a := serve.Answer{Outcome: serve.Acked}
	if s.fate == slotStored || s.fate == slotRecovered {
		a.Acks, a.Place = s.store(r.Chunks)
	}
	if s.fate != slotStored {
		a = serve.Answer{Outcome: serve.Failed, Reason: serve.Undecided}
		for _, c := range r.Chunks {
			s.streams[c.Stream].session = 0
		}
		s.newEpoch()
	}
	if s.fate == slotRefused {
		a.Reason = serve.NotOpen
	}
	s.fate = slotStored
	return func() (serve.Answer, error) {
		s.Delay(ctx, "answer")
		s.Lock()
		defer s.Unlock()
		s.flying--
		if ctx.Err() != nil && number > s.answered { // The star gives its answers in order.
			return serve.Answer{}, records.ErrUndecided
		}
		s.answered = max(s.answered, number)
		return a, nil
	}, nil
}

// checkLayout requires that an auditor finds all streams without a large chunk in one range, at the slot's end,
// and the busy ones at the beginning of that range.
func (s *seed) checkLayout(chunks []serve.AppendChunk) {
	hasLarge := map[uint64]bool{}
	for _, c := range chunks {
		hasLarge[c.Stream] = hasLarge[c.Stream] || c.Len >= s.batcher.LargeChunk
	}
	for i := 1; i < len(chunks); i++ {
		if hasLarge[chunks[i].Stream] && !hasLarge[chunks[i-1].Stream] {
			s.Errorf("streams with a large chunk must come first in a slot: %+v", chunks)
		}
		if before, c := chunks[i-1], chunks[i]; !hasLarge[before.Stream] && before.Busy != c.Busy {
			s.coverage.Event(s.Case, busyBeforeQuiet, true)
			if c.Busy || c.Stream == before.Stream {
				s.Errorf("all chunks of busy streams must come before those of quiet ones: %+v", chunks)
			}
		}
	}
}

func (s *seed) newEpoch() {
	s.place = serve.SlotPlace{Epoch: s.place.Epoch + 1, Stores: []core.Store{"a"}}
}

func (s *seed) store(chunks []serve.AppendChunk) (acks []serve.Ack, place serve.SlotPlace) {
	var slot []byte
	ended := map[uint64]bool{} // sessions
	for _, c := range chunks {
		m := &s.streams[c.Stream]
		blob, _ := s.batcher.Blobs().Blob(c.Blob)
		ack := serve.Ack{Reason: m.refusal, First: m.tail().SeqNum, Timestamp: m.tail().Timestamp, Token: m.token}
		switch {
		case m.refusal != serve.None:
		case c.Session != 0 && ended[c.Session] || c.Follows && c.Session != m.session:
			ack.Reason = serve.Behind
		case c.Condition.HasToken && c.Condition.Token != m.token:
			ack.Reason = serve.Fenced
		case c.Condition.HasNext && c.Condition.Next != ack.First:
			ack.Reason = serve.Moved
		default:
			s.accept(m, &c, blob)
		}
		if ack.Reason == serve.None || ack.Reason == serve.Deleted {
			slot = append(slot, blob...)
		}
		ended[c.Session] = ack.Reason != serve.None
		if ended[c.Session] && m.session == c.Session {
			m.session = 0
		}
		acks = append(acks, ack)
	}
	for _, c := range chunks {
		if m := &s.streams[c.Stream]; m.refusal != serve.Deleted {
			m.refusal = serve.None
		}
	}
	if limit := s.batcher.limits.Slot; int64(len(slot)) > max(limit, largestBatch)+limit/smallPart {
		s.Errorf("a slot has %d bytes, with a limit of %d", len(slot), limit)
	}
	if slot != nil {
		place, s.slots[keys.Slot("s", s.place.Epoch, s.place.Slot)] = s.place, slot
		s.place.Slot++
	}
	return acks, place
}

// accept appends a chunk, whose request must describe its bytes.
func (s *seed) accept(m *modelStream, c *serve.AppendChunk, blob []byte) {
	var orders []serve.Order
	before := m.tail()
	err := records.DecodeChunk(blob, before.SeqNum, c.Count, before.Timestamp, func(r *records.Record) error {
		m.records = append(m.records, storedRecord{*r, s.place.Epoch, s.place.Slot, m.token})
		if command, ok := r.Command(); ok {
			order := serve.Order{Record: uint32(r.SeqNum - before.SeqNum), Fences: command.Name == s2.Fence, Token: command.Token}
			order.Trim, m.trimmed = command.First, max(m.trimmed, command.First)
			orders = append(orders, order)
			if order.Fences {
				m.token = order.Token
			}
		} else if b := s.byBody[string(r.Body)]; b != nil {
			b.stored = append(b.stored, r.SeqNum-uint64(b.Skip))
			if b.writer.stream != c.Stream || c.Newest < b.given || c.Oldest > c.Newest || c.Newest-c.Oldest > joinedSpan {
				s.Errorf("batch %d, given at %d, is in the chunk %+v", b.number, b.given, c)
			}
		}
		return nil
	})
	if err != nil || int64(len(blob)) != c.Len || format.CRC(blob) != c.CRC || !slices.Equal(orders, c.Orders) ||
		max(c.FirstTimestamp, before.Timestamp) != m.records[before.SeqNum].Timestamp ||
		max(c.LastTimestamp, before.Timestamp) != m.tail().Timestamp {
		s.Errorf("%+v does not describe its chunk: %v", c, err)
	}
	m.session = c.Session
}
