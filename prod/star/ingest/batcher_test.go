package ingest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/internal/testkit/bodies"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// counterStar answers appends like a star: it gives numbers out and keeps what
// each chunk held.
type counterStar struct {
	t  *testing.T
	b  *Batcher
	mu sync.Mutex

	next    map[uint64]uint64
	held    map[uint64][]string
	session map[uint64]uint64 // of each stream's last chunk, unless it was refused
	slots   int
	most    int // slots on their way at once, at most
	now     int
	refuse  func(slot int, stream uint64) serve.Reason
	latency time.Duration
}

func (s *counterStar) give(_ context.Context, r serve.Request) (func() (serve.Answer, error), error) {
	s.mu.Lock()
	slot := s.slots
	s.slots++
	s.now++
	s.most = max(s.most, s.now)
	a := s.answer(slot, r)
	s.mu.Unlock()
	return func() (serve.Answer, error) {
		time.Sleep(s.latency)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.now--
		return a, nil
	}, nil
}

// answer gives numbers out, as a star does when it takes a request. s.mu is held.
func (s *counterStar) answer(slot int, r serve.Request) serve.Answer {
	a := serve.Answer{Outcome: serve.Acked, Place: serve.SlotPlace{Stores: []core.Store{"store"}}}
	refused := map[uint64]bool{} // sessions
	for _, c := range r.Chunks {
		last := s.session[c.Stream]
		s.session[c.Stream] = 0
		bytes, ok := s.b.blobs.Blob(c.Blob)
		if !ok || int64(len(bytes)) != c.Len || format.CRC(bytes) != c.CRC {
			s.t.Errorf("the blob of stream %d is not what its chunk says", c.Stream)
		}
		behind := c.Session != 0 && refused[c.Session]
		refused[c.Session] = true
		if behind || c.Follows && last != c.Session {
			a.Acks = append(a.Acks, serve.Ack{Reason: serve.Behind})
			continue
		}
		if reason := s.refuse(slot, c.Stream); reason != serve.None {
			a.Acks = append(a.Acks, serve.Ack{Reason: reason})
			continue
		}
		a.Acks = append(a.Acks, serve.Ack{First: s.next[c.Stream], Timestamp: 3})
		s.session[c.Stream], refused[c.Session] = c.Session, false
		s.next[c.Stream] += uint64(c.Count)
		err := records.DecodeChunk(bytes, 0, c.Count, 0, func(r *records.Record) error {
			s.held[c.Stream] = append(s.held[c.Stream], string(r.Body))
			return nil
		})
		if err != nil {
			s.t.Error(err)
		}
	}
	return a
}

func batcherOn(t *testing.T, l BatchLimits) (*counterStar, *Batcher) {
	t.Helper()
	s := &counterStar{t: t, next: map[uint64]uint64{}, held: map[uint64][]string{}, session: map[uint64]uint64{},
		latency: time.Millisecond, refuse: func(int, uint64) serve.Reason { return serve.None }}
	ctx, cancel := context.WithCancelCause(t.Context())
	s.b = NewBatcher(ctx, l, func() core.Ms { return 5 }, NewRecent("s1", 1<<20), s.give)
	t.Cleanup(func() {
		cancel(context.Canceled)
		s.b.Wait()
		if n := len(s.b.blobs.all); n != 0 {
			t.Errorf("%d blobs are left", n)
		}
	})
	return s, s.b
}

// append gives a batch of a session of its own.
func (b *Batcher) append(ctx context.Context, stream uint64, bodies ...string) (*Pending, error) {
	return b.add(ctx, &session{}, stream, texts(bodies...))
}

func texts(bodies ...string) Batch {
	var b Batch
	for _, body := range bodies {
		b.Records = append(b.Records, s2.SequencedRecord{Record: s2.Record{Body: []byte(body)}})
	}
	return b
}

// A batch goes at once if no slot is on its way. If one is, the batch waits for company.
func TestABatchAloneGoesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Linger: 50 * time.Millisecond})
		s.latency = 5 * time.Millisecond
		begun := time.Now()
		if _, err := mustAppend(t, b, 1, "one").Wait(t.Context()); err != nil || time.Since(begun) != s.latency {
			t.Errorf("alone it took %v: %v", time.Since(begun), err)
		}
		s.latency = 20 * time.Millisecond
		first := mustAppend(t, b, 1, "two")
		for k := range uint64(5) {
			mustAppend(t, b, 2+k, "company")
			time.Sleep(time.Millisecond)
		}
		if _, err := first.Wait(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.slots != 3 {
			t.Errorf("%d slots, want 3: one batch, one more, and the five that came meanwhile", s.slots)
		}
	})
}

func mustAppend(t *testing.T, b *Batcher, stream uint64, bodies ...string) *Pending {
	t.Helper()
	p, err := b.append(t.Context(), stream, bodies...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A session that is alone with its stream does not wait for each slot. What follows a refusal is
// refused, though it is on its way already.
func TestASessionAloneHasSeveralSlotsOnTheirWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 10 << 10, Linger: time.Millisecond, Flying: 4})
		s.latency = 100 * time.Millisecond
		s.refuse = func(slot int, stream uint64) serve.Reason {
			if slot == 5 {
				return serve.NotOpen
			}
			return serve.None
		}
		begun, of := time.Now(), session{number: 1}
		var all []*Pending
		for range 8 {
			p, err := b.add(t.Context(), &of, 1, texts(bodies.Text(9<<10)))
			if err != nil {
				break
			}
			all = append(all, p)
		}
		acked := 0
		for _, p := range all {
			if _, err := p.Wait(t.Context()); err == nil {
				acked++
			}
		}
		if acked != 5 || len(s.held[1]) != 5 {
			t.Errorf("%d batches are acknowledged, and the stream holds %d: want the 5 before the refusal", acked, len(s.held[1]))
		}
		if took := time.Since(begun); took > 4*s.latency {
			t.Errorf("it took %v: the slots were not abreast", took)
		}
		if s.most < 3 {
			t.Errorf("%d slots were on their way at once", s.most)
		}
	})
}

// Once a batch of a session is not acknowledged, none that was given after it is. Others go on
// with the stream.
//
// Spec W3: Of an append that fails, the records that are in are the first ones, also while
// others write to the stream
func TestNothingOfASessionFollowsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Linger: time.Millisecond})
		s.latency = 20 * time.Millisecond
		s.refuse = func(slot int, stream uint64) serve.Reason {
			if slot == 0 && stream == 1 {
				return serve.Undecided
			}
			return serve.None
		}
		long, other := session{number: 1}, session{number: 2}
		add := func(of *session, body string) *Pending {
			p, err := b.add(t.Context(), of, 1, texts(body))
			if err != nil {
				t.Fatal(err)
			}
			return p
		}
		one := add(&long, "one")
		time.Sleep(10 * time.Millisecond) // the slot is on its way
		two, others := add(&long, "two"), add(&other, "another's")
		if _, err := one.Wait(t.Context()); !errors.Is(err, records.ErrUndecided) || records.Reason(err) != serve.Undecided {
			t.Errorf("the first: %v", err)
		}
		if _, err := two.Wait(t.Context()); !errors.Is(err, records.ErrBehind) || errors.Is(err, records.ErrUndecided) {
			t.Errorf("the one behind it: %v", err)
		}
		if a, err := others.Wait(t.Context()); err != nil || a.Start.SeqNum != 0 {
			t.Errorf("another caller's: %+v, %v", a, err)
		}
		if _, err := b.add(t.Context(), &long, 1, texts("three")); !errors.Is(err, records.ErrBehind) {
			t.Errorf("a later one of the session: %v", err)
		}
		if !slices.Equal(s.held[1], []string{"another's"}) {
			t.Errorf("the stream holds %q", s.held[1])
		}
	})
}

func TestTheBatcherRefusesNothing(t *testing.T) {
	_, b := batcherOn(t, BatchLimits{})
	if _, err := b.append(t.Context(), 1); err == nil {
		t.Error("an append of nothing is taken")
	}
}

// An append blocks while too much is buffered, and no longer than its context.
func TestTheBatcherIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 1 << 10, Buffered: 4 << 10, Flying: 1, Linger: time.Millisecond})
		s.latency = 50 * time.Millisecond
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		var err error
		n := 0
		for ; err == nil && n < 100; n++ {
			_, err = b.append(ctx, uint64(n), bodies.Text(512))
		}
		if !errors.Is(err, context.DeadlineExceeded) || n < 4 || n > 12 {
			t.Errorf("%d appends of 512 bytes were taken into 4 KiB: %v", n, err)
		}
	})
}

func TestStreamsFillASlotOnlyUpToItsSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 2500, Flying: 1})
		s.latency = 20 * time.Millisecond
		for stream := range uint64(7) {
			mustAppend(t, b, 1+stream, bodies.Text(1000))
		}
		time.Sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.slots != 4 {
			t.Errorf("seven batches, of which a slot holds two, took %d slots", s.slots)
		}
	})
}
