package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/steptest"
	"nova/prod/access/tenant"
	"nova/prod/budget"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// Sessions append to shared streams through small slots, while the star delays, refuses and loses them. Each
// answer must say what the stream holds, and readers must find what is acknowledged until it is absorbed.
func TestSeedsOfIngest(t *testing.T) {
	coverage := steptest.Cover(t, refusedRoom, gaveUp, overloaded, busyBeforeQuiet)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage)
		watch := steptest.NewWatch(c, s.batcher, "Batcher.sessions", "Batcher.last", "Batcher.busy", "Blobs.next", "pace.wasTight",
			"Pending", "Reservation", "Recent")
		watch.CheckWaiters(s.wakeWaiters)
		c.Step("append", 16, s.append)
		c.Pauses(6, time.Millisecond, 5*time.Millisecond, 30*time.Millisecond, 300*time.Millisecond)
		c.Delays(2, "answer", "request")
		c.Step("follow", 2, s.follow)
		c.Step("absorb", 1, func() {
			s.place.Checkpoint = max(s.place.Checkpoint, s.place.Slot-min(s.place.Slot, uint64(c.Below("but", 3))))
		})
		c.Step("fail a slot", 1, func() { s.fate = steptest.Pick(c, "as", slotRefused, slotLost, slotRecovered) })
		c.Step("disturb a stream", 1, s.disturbStream)
		c.Step("other streams append", 2, s.countOtherStreams)
		c.Run(s.checkInvariants)
		s.checkAtRest(watch)
	}))
}

const refusedRoom, gaveUp, overloaded = "a wait for room is refused", "a writer gives up", "the batcher is overloaded"

const busyBeforeQuiet = "a slot has a busy stream and a quiet one"

// largestBatch bounds the room of what a seed appends.
const largestBatch = 600

type seed struct {
	*steptest.Case
	coverage *steptest.Coverage
	batcher  *Batcher
	life     context.Context
	stop     context.CancelFunc
	stopAt   int // the star stops after this batch

	streams []modelStream
	place   serve.SlotPlace // of the next slot
	fate    fate
	slots   map[string][]byte

	flying, sent, answered int // slots

	writers   [5]*writer
	batches   []*givenBatch
	byBody    map[string]*givenBatch // of the first record
	followers []*follower
}

type writer struct {
	*Appender
	last   *givenBatch
	adding bool
}

type givenBatch struct {
	Batch
	number int
	writer *writer
	before *givenBatch // of the session
	given  core.Ms
	stored []uint64 // where the stream has it

	answered bool
	judged   bool
	acked    Acked
	err      error
}

type follower struct {
	stream   *modelStream
	seq      uint64
	releases int
	woken    bool
}

func clock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func newSeed(c *steptest.Case, coverage *steptest.Coverage) *seed {
	s := &seed{Case: c, coverage: coverage, streams: make([]modelStream, 1+c.Below("streams", 3)), slots: map[string][]byte{}}
	s.byBody = map[string]*givenBatch{}
	c.Latency, s.stopAt = steptest.Pick(c, "latency", 0, time.Millisecond, 10*time.Millisecond), steptest.Pick(c, "stop at", -1, -1, 30)
	s.life, s.stop = context.WithCancel(c.Context())
	s.newEpoch()
	s.batcher = NewBatcher(s.life, BatchLimits{
		Slot: steptest.Pick[int64](c, "slot", 4000, 600, 150), Buffered: steptest.Pick[int64](c, "buffered", 1<<20, 3000, largestBatch),
		Flying: steptest.Pick(c, "flying", 4, 2, 1), PerSecond: steptest.Pick(c, "slots a second", 0, 0, 2),
		Linger: steptest.Pick(c, "linger", 0, 50*time.Millisecond), Overload: steptest.Pick(c, "overload", 0, 2),
	}, clock, NewRecent("s", steptest.Pick[int64](c, "recent bytes", 1<<20, 2000, 0)), s.send)
	s.batcher.LargeChunk = steptest.Pick[int64](c, "large chunk", 300, 50, 0)
	s.batcher.Busy.Period = steptest.Pick(c, "period", 100*time.Millisecond, time.Second, 0)
	s.batcher.Busy.Bytes = steptest.Pick[int64](c, "bytes of a busy stream", 10, 100)
	s.batcher.StoreLatency = func() time.Duration { return 2 * c.Latency }
	s.batcher.CountWaits(&budget.Meter{})
	isTight := steptest.Pick(c, "a tight disk", false, false, true)
	s.batcher.SlowDownWhile(func() bool { return isTight })
	steptest.Options(coverage, c, s.batcher)
	steptest.Options(coverage, c, &s.batcher.limits)
	return s
}

func (s *seed) wakeWaiters() {
	b := s.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.room)
	b.room = make(chan struct{})
	b.launch()
}

// countOtherStreams counts a byte for each of so many streams that one of the seed's may be busy in the next period.
func (s *seed) countOtherStreams() {
	b := s.batcher
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range uint64(streamsPerBusy) {
		b.busy.count(b.Busy, uint64(len(s.streams))+i, 1, time.Now())
	}
}

func (s *seed) pickStream() uint64 { return uint64(s.Below("stream", len(s.streams))) }

func (s *seed) drawBatch(m *modelStream) Batch {
	size := steptest.Pick(s.Case, "bytes", 4, 60, 400)
	body := fmt.Sprintf("%-*d", size, len(s.batches))
	if len(s.batches)%2 == 0 { // Half of the bodies do not compress, and so can make a large chunk.
		body = body[:4] + bodies.NumberedText(uint64(len(s.batches)), size-4)
	}
	b := texts([]string{body, "more"}[:1+s.Below("more", 2)]...)
	switch steptest.Pick(s.Case, "with", "", "", "", "", "", "", "token", "next", "fence", "trim", "skip") {
	case "token":
		b.Condition = serve.Condition{HasToken: true, Token: m.token}
	case "next":
		b.Condition = serve.Condition{HasNext: true, Next: m.tail().SeqNum}
	case "fence":
		b.Records = append(b.Records, s2.SequencedRecord{Record: s2.Command{Name: s2.Fence, Token: fmt.Sprint(len(s.batches))}.Record()})
	case "skip":
		b.Skip = 2
		fallthrough
	case "trim":
		b.Records = append(b.Records, s2.SequencedRecord{Record: s2.Command{Name: s2.Trim, First: m.tail().SeqNum}.Record()})
	}
	first := len(s.batches) + s.Below("timestamp", 8)
	for i := range b.Records {
		b.Records[i].Timestamp = uint64(first + i)
	}
	return b
}

func (s *seed) append() {
	i, stream, tries := s.Below("writer", len(s.writers)), s.pickStream(), steptest.Pick(s.Case, "tries first", false, true)
	w := s.writers[i]
	if w == nil || w.adding || w.last.before != nil && w.last.before.err != nil { // One batch follows a known failure.
		sender := tenant.ID{Basin: steptest.Pick(s.Case, "basin", "a", "a", "b")}
		if s.isRefused(sender) {
			return
		}
		w = &writer{Appender: s.batcher.Appender(stream).For(sender)}
	}
	b := &givenBatch{Batch: s.drawBatch(&s.streams[w.stream]), number: len(s.batches), writer: w, before: w.last, given: clock()}
	s.writers[i], s.batches, s.byBody[string(b.Records[0].Body)] = w, append(s.batches, b), b
	w.last, w.adding = b, true
	ctx, cancel := context.WithTimeout(s.Context(), steptest.Pick(s.Case, "leaves after", 24*time.Hour, 24*time.Hour, 10*time.Millisecond))
	ctx = budget.Within(ctx, steptest.Pick(s.Case, "patience", 24*time.Hour, 20*time.Millisecond))
	s.Go(func() {
		defer cancel()
		var p *Pending
		var acked Acked
		var err error
		if tries {
			p = w.TryAdd(b.Batch)
		}
		if p == nil {
			p, err = w.Add(ctx, b.Batch)
		}
		if err == nil { // Otherwise the writer gives up its session.
			s.Locked(func() { w.adding = false })
			acked, err = p.Wait(s.Context())
		}
		s.coverage.Event(s.Case, refusedRoom, errors.Is(err, budget.ErrBusy))
		s.coverage.Event(s.Case, gaveUp, errors.Is(err, context.DeadlineExceeded))
		s.Locked(func() { b.answered, b.acked, b.err = true, acked, err })
	})
	if b.number == s.stopAt {
		s.stop()
		s.Go(s.batcher.Wait)
	}
}

// isRefused asks whether a new request is admitted, and judges a refusal.
func (s *seed) isRefused(sender tenant.ID) bool {
	requests, longest := 0, core.Ms(0)
	for _, b := range s.batches {
		if !b.answered {
			longest = max(longest, clock()-b.given)
		}
		if !b.answered && b.before == nil {
			requests++
		}
	}
	refused := s.batcher.Refuses(sender)
	if refused && (requests < s.batcher.limits.OverloadRequests() || longest < 500) {
		s.Fatalf("a refusal needs many requests and a long wait: %d have waited for up to %d ms", requests, longest)
	}
	s.coverage.Event(s.Case, overloaded, refused)
	return refused
}

func (s *seed) follow() {
	id, ctx := s.pickStream(), s.life
	m := &s.streams[id]
	f := &follower{stream: m, seq: m.tail().SeqNum + uint64(s.Below("ahead", 3)), releases: m.releases}
	s.followers = append(s.followers, f)
	go func() {
		err := s.batcher.recent.Await(ctx, id, f.seq)
		s.Locked(func() { f.woken = err == nil })
	}()
}

func (s *seed) disturbStream() {
	id, how := s.pickStream(), steptest.Pick(s.Case, "by", "refusal", "leaving", "another star", "deletion")
	switch m := &s.streams[id]; {
	case m.refusal == serve.Deleted:
	case how == "leaving":
		m.releases++
		s.batcher.recent.Leave(id)
	case how == "another star":
		m.records, m.session = append(m.records, storedRecord{Record: records.Record{Position: m.tail()}}), 0
		s.newEpoch()
	case how == "deletion" && id > 0:
		m.releases, m.refusal = m.releases+1, serve.Deleted
		s.batcher.recent.Forget(id)
	default:
		m.refusal = serve.NotOpen
	}
}

func (s *seed) checkInvariants() {
	for _, b := range s.batches {
		switch {
		case len(b.stored) > 1:
			s.Fatalf("batch %d is stored at %v", b.number, b.stored)
		case b.stored != nil && b.before != nil && (b.before.stored == nil || b.before.stored[0] > b.stored[0]):
			s.Fatalf("batch %d is stored at %v, and the one before it in its session at %v", b.number, b.stored, b.before.stored)
		case !b.answered:
		case b.err != nil:
			s.checkFailure(b)
		default:
			s.checkAcknowledgement(b)
			s.checkRecent(b)
		}
	}
	for _, f := range s.followers {
		if due := f.stream.acked > f.seq || f.stream.releases > f.releases; due != f.woken && s.life.Err() == nil {
			s.Fatalf("%d records are acknowledged, and a reader who waits for record %d is woken: %t", f.stream.acked, f.seq, f.woken)
		}
	}
	b, kept := s.batcher, int64(0)
	b.recent.mu.Lock()
	defer b.recent.mu.Unlock()
	for _, stream := range b.recent.streams {
		for _, c := range stream.chunks {
			kept += c.cost()
		}
	}
	if s.flying > b.limits.Flying || b.memory.UsedBytes() > b.limits.Buffered || kept > b.recent.room || kept != b.recent.used {
		s.Fatalf("%d slots in flight, %d bytes buffered, %d kept and counted as %d", s.flying, b.memory.UsedBytes(), kept, b.recent.used)
	}
}

// checkFailure requires that a batch fails only for a reason of its own session.
func (s *seed) checkFailure(b *givenBatch) {
	var isRight bool
	moved, isMoved := errors.AsType[*s2.SeqNumMismatch](b.err)
	fenced, isFenced := errors.AsType[*s2.FencingTokenMismatch](b.err)
	switch {
	case errors.Is(b.err, records.ErrUndecided):
		return
	case isMoved:
		isRight = b.Condition.HasNext && b.Condition.Next != moved.Next
	case isFenced:
		isRight = b.Condition.HasToken && b.Condition.Token != fenced.Token
	case errors.Is(b.err, records.ErrBehind): // A later batch may have failed while this one waited to be sent again.
		for other := b.writer.last; other != nil; other = other.before {
			isRight = isRight || other.err != nil && !errors.Is(other.err, records.ErrBehind)
		}
	default:
		isRight = records.Reason(b.err) != serve.None || errors.Is(b.err, budget.ErrBusy) || errors.Is(b.err, context.DeadlineExceeded)
	}
	if b.stored != nil || !isRight && s.life.Err() == nil {
		s.Fatalf("batch %d, stored at %v, fails with: %v", b.number, b.stored, b.err)
	}
}

func (s *seed) checkAcknowledgement(b *givenBatch) {
	if b.stored == nil || b.before != nil && (!b.before.answered || b.before.err != nil) {
		s.Fatalf("batch %d is acknowledged, and stored at %v, behind %+v", b.number, b.stored, b.before)
	}
	m, a := &s.streams[b.writer.stream], b.acked
	first, end := &m.records[b.stored[0]], b.stored[0]+uint64(b.Skip)+uint64(len(b.Records))
	if a.Start != first.Position || a.End.SeqNum != end || a.Tail.SeqNum < end || !m.endsAt(a.End) || !m.endsAt(a.Tail) {
		s.Fatalf("batch %d is stored from %v to %d, and acknowledged as %+v", b.number, first.Position, end, a)
	}
	if c := b.Condition; c.HasNext && c.Next != first.SeqNum || c.HasToken && c.Token != first.token {
		s.Fatalf("batch %d is stored at %d under the token %q, against %+v", b.number, first.SeqNum, first.token, c)
	}
	for i, given := range b.Records {
		seq := first.SeqNum + uint64(b.Skip) + uint64(i)
		if seq > 0 {
			given.Timestamp = max(given.Timestamp, m.records[seq-1].Timestamp)
		}
		if !m.has(seq, &records.Record{Position: given.Position, Body: given.Body}) {
			s.Fatalf("record %d of batch %d is stored as %+v", i, b.number, m.records[seq])
		}
	}
	m.acked = max(m.acked, end)
}

func (m *modelStream) endsAt(p s2.Position) bool {
	return p.SeqNum <= m.tail().SeqNum && m.records[p.SeqNum-1].Timestamp == p.Timestamp
}

func (m *modelStream) has(seq uint64, r *records.Record) bool {
	return seq < m.tail().SeqNum && m.records[seq].Timestamp == r.Timestamp && bytes.Equal(m.records[seq].Body, r.Body)
}

// checkRecent reads an acknowledged batch as a reader of the star does.
func (s *seed) checkRecent(b *givenBatch) {
	id, recent := b.writer.stream, s.batcher.recent
	m := &s.streams[id]
	first := &m.records[b.stored[0]]
	chunks := recent.Find(id, first.SeqNum)
	if first.epoch == s.place.Epoch && first.slot >= s.place.Checkpoint && m.refusal != serve.Deleted {
		command, _ := b.Records[len(b.Records)-1].Command()
		end, trimmed := recent.End(id), recent.Trimmed(id)
		if chunks == nil || end.Next < b.acked.End.SeqNum || !m.endsAt(s2.Position{SeqNum: end.Next, Timestamp: end.Timestamp}) ||
			trimmed < command.First || trimmed > m.trimmed {
			s.Fatalf("batch %d is not absorbed: %d chunks are found; the stream is from %d to %+v", b.number, len(chunks), trimmed, end)
		}
	}
	if seq := recent.Seek(id, first.Timestamp); seq > 0 && m.records[seq-1].Timestamp >= first.Timestamp {
		s.Fatalf("a read from timestamp %d begins at %d, and skips a record", first.Timestamp, seq)
	}
	next := first.SeqNum
	for _, c := range chunks {
		if c.Extent.First > next || c.Extent.End() <= next || (c.Bytes == nil) != (chunks[0].Bytes == nil) {
			s.Fatalf("a reader at record %d gets %+v", next, c)
		}
		next = c.Extent.End()
	}
	if chunks != nil && !b.judged {
		b.judged = true
		s.checkChunk(m, &chunks[0])
	}
}

func (s *seed) checkChunk(m *modelStream, c *RecentChunk) {
	x := &c.Extent
	stored := s.slots[x.At[0].Key][x.Off:][:x.Len]
	err := records.DecodeChunk(stored, x.First, uint32(x.Count), x.Timestamp, func(r *records.Record) error {
		if !m.has(r.SeqNum, r) {
			return fmt.Errorf("the stream does not have %+v", r)
		}
		return nil
	})
	keepsOtherBytes := c.Bytes != nil && (int64(len(c.Bytes)) != x.PlainLen() || !bytes.Equal(records.Compress(c.Bytes, uint32(x.Count)), stored))
	if err != nil || format.CRC(stored) != x.CRC || keepsOtherBytes {
		s.Fatalf("%+v is not what its slot holds: %v", x, err)
	}
}

func (s *seed) checkAtRest(watch *steptest.Watch[Batcher]) {
	b := s.batcher
	watch.CheckAsNew(b)
	s.stop()
	synctest.Wait()
	for id, stream := range b.recent.streams {
		if len(stream.chunks) == 0 {
			s.Fatalf("stream %d is kept without chunks or readers", id)
		}
	}
}
