// Package ingest gathers the batches of many streams into the slots of one star, and keeps what
// the star has acknowledged last for its readers.
package ingest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/prod/access/tenant"
	"nova/prod/budget"
	"nova/prod/star/records"
)

// BatchLimits bounds what a Batcher gathers. A zero field takes its default.
type BatchLimits struct {
	Linger    time.Duration // while slots are on their way, a batch waits for company at least this long; 0 is 4 ms
	Slot      int64         // bytes of records that close a slot; 0 is 4 MiB
	Buffered  int64         // bytes that wait or are on their way before Add blocks; 0 is 32 MiB
	Flying    int           // slots on their way at once; 0 is 4
	PerSecond int           // slots a second that are not full, at most; 0 is no bound
	Overload  int           // requests that wait, from which a delay has new ones refused; 0 is 1,024
}

func (l BatchLimits) orDefaults() BatchLimits {
	l.Linger = cmp.Or(max(l.Linger, 0), shipped.AppendLinger)
	l.Slot = cmp.Or(max(l.Slot, 0), shipped.SlotBytes)
	l.Buffered = cmp.Or(max(l.Buffered, 0), 32<<20)
	l.Flying = cmp.Or(max(l.Flying, 0), 4)
	return l
}

// Batcher gathers the batches of many streams into slots. The batches of a session are
// acknowledged in the order in which they were given, and when one is not, none that was given
// after it is either.
//
// A batch waits for room (admit.go), waits in its stream's line (enter), leaves in a slot (launch), and
// gets the star's answer (finish).
type Batcher struct {
	// StoreLatency is the time of a PUT without load; nil: it is short. Set it before the first use.
	StoreLatency func() time.Duration
	// LargeChunk is plan.LargeChunk; 0 leaves a slot's streams in their order. Set it before the first use.
	LargeChunk int64
	// Busy says which streams are busy. Set it before the first use.
	Busy BusyLimits

	limits   BatchLimits
	now      func() core.Ms
	blobs    *Blobs
	memory   *budget.Pool
	meter    *budget.Meter
	send     Sender
	recent   *Recent
	ctx      context.Context
	wg       sync.WaitGroup
	sessions atomic.Uint64 // numbers that were given out

	mu       sync.Mutex
	lines    map[uint64]*line
	ready    []*line   // whose first batch may go, oldest first
	waiting  int64     // bytes of the ready lines' batches
	batches  int       // of the ready lines
	flights  []*flight // on their way, oldest first
	pace     pace
	busy     busyStreams
	smallAt  time.Time     // when a small line last got a batch
	requests tenant.Shares // sessions whose first batch is not answered
	last     *flight       // the slot that was launched last
	room     chan struct{} // closed and replaced when a slot has left or come back
	timer    *time.Timer
}

// Sender gives a request to the star, and returns what waits for the answer.
type Sender func(ctx context.Context, r serve.Request) (answer func() (serve.Answer, error), err error)

// flight is a slot on its way. Slots reach the star in the order in which they were launched, and
// their answers are heeded in the same order.
type flight struct {
	given  chan struct{} // closed when the star has the request
	landed chan struct{} // closed when the answer was heeded

	since time.Time // when the first of its batches came
	kept  bool      // for small lines
}

// NewBatcher makes a batcher whose slots go out by send, until ctx ends. What is acknowledged
// goes to recent.
func NewBatcher(ctx context.Context, l BatchLimits, now func() core.Ms, recent *Recent, send Sender) *Batcher {
	l = l.orDefaults()
	b := &Batcher{limits: l, now: now, blobs: newBlobs(), memory: budget.NewLasting(l.Buffered), send: send, recent: recent, ctx: ctx, lines: map[uint64]*line{}, room: make(chan struct{})}
	b.timer = time.AfterFunc(time.Hour, b.flush)
	b.timer.Stop()
	return b
}

// Blobs holds the bytes of the chunks that are on their way.
func (b *Batcher) Blobs() *Blobs { return b.blobs }

// enter puts a batch at the end of its stream's line. b.mu is held.
func (b *Batcher) enter(stream uint64, p *Pending) {
	l := b.lines[stream]
	if l == nil {
		l = &line{id: stream}
		b.lines[stream] = l
	}
	if !p.session.begun {
		p.session.begun, p.opens = true, true
		b.requests.Add(p.session.tenant, 1, b.limits.OverloadRequests())
	}
	p.since, p.arrived = time.Now(), b.now()
	p.session.alone = p.session.alone || p.batch.Condition != (serve.Condition{})
	was := l.isReady()
	l.batches, l.bytes = append(l.batches, p), l.bytes+p.room
	if b.isSmall(l) {
		b.smallAt = p.since
	}
	switch {
	case was:
		b.waiting, b.batches = b.waiting+p.room, b.batches+1
	case l.isReady():
		b.makeReady(l)
	}
	b.launch()
}

func (b *Batcher) makeReady(l *line) {
	b.ready = append(b.ready, l)
	b.count(l, 1)
}

// count adds a line to the totals of the ready lines, or with sign -1 takes it out.
func (b *Batcher) count(l *line, sign int) {
	b.waiting += int64(sign) * l.bytes
	b.batches += sign * len(l.batches)
}

// flush sends what has waited long enough.
func (b *Batcher) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.launch()
}

// launch sends slots as long as one is full or due. b.mu is held.
func (b *Batcher) launch() {
	for len(b.ready) > 0 && len(b.flights) < b.limits.Flying && b.ctx.Err() == nil {
		full := b.waiting >= b.limits.Slot || b.batches >= serve.MaxChunks
		if wait := time.Until(b.pace.due(&b.limits, len(b.flights), b.waiting, b.ready[0].batches[0].since)); !full && wait > 0 {
			b.timer.Reset(wait)
			return
		}
		limit := b.limits.Slot
		if kept := b.lastFlightKept(); kept > 0 {
			if !slices.ContainsFunc(b.ready, b.isSmall) {
				b.timer.Reset(kept)
				return
			}
			limit = 0
		}
		b.launchOne(limit)
	}
}

// launchOne sends one slot; see fillSlot. b.mu is held.
func (b *Batcher) launchOne(limit int64) {
	chunks := b.fillSlot(limit)
	close(b.room)
	b.room = make(chan struct{})
	b.pace.launch(&b.limits, len(chunks))
	before, f := b.last, &flight{given: make(chan struct{}), landed: make(chan struct{}), since: chunks[0].batches[0].since, kept: limit == 0}
	b.last, b.flights = f, append(b.flights, f)
	b.wg.Go(func() { b.fly(chunks, before, f) })
}

// fly takes a slot to the star, and its answer to those who wait.
func (b *Batcher) fly(chunks []*chunk, before, f *flight) {
	began := time.Now()
	r := serve.Request{Verb: serve.VerbAppend, Chunks: make([]serve.AppendChunk, 0, len(chunks))}
	writeAll(chunks, b.blobs)
	b.markBusy(chunks)
	chunks = b.quietLast(chunks)
	for _, c := range chunks {
		r.Chunks = append(r.Chunks, c.request)
	}
	if before != nil {
		<-before.given
	}
	var a serve.Answer
	answer, err := b.send(b.ctx, r)
	close(f.given)
	if err == nil {
		a, err = answer()
	}
	if before != nil {
		<-before.landed
	}
	b.finish(chunks, &a, err, time.Since(began))
	close(f.landed)
}

// finish tells the batches of a slot what became of them.
func (b *Batcher) finish(chunks []*chunk, a *serve.Answer, err error, took time.Duration) {
	if err == nil && (a.Outcome != serve.Acked || len(a.Acks) != len(chunks)) {
		err = records.ReasonError(a.Reason)
		if a.Outcome != serve.Failed {
			err = fmt.Errorf("append: the server answered with %d, %d chunks: %w", a.Outcome, len(a.Acks), records.ErrUndecided)
		}
	}
	if err == nil {
		b.recent.add(chunks, a)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flights = b.flights[1:]
	if err == nil && len(a.Place.Stores) > 0 { // Otherwise nothing was written.
		b.pace.latencies.Add(took)
	}
	first := 0 // of the chunks of one line
	for i, c := range chunks {
		b.blobs.drop(c.request.Blob)
		if c.err = err; err == nil {
			c.err, c.behind = records.AckError(&a.Acks[i]), a.Acks[i].Reason == serve.Behind
		}
		if c.err == nil {
			c.acknowledge(&a.Acks[i])
		}
		if i+1 == len(chunks) || chunks[i+1].line != c.line {
			b.land(c.line, chunks[first:i+1])
			first = i + 1
		}
	}
	close(b.room)
	b.room = make(chan struct{})
	b.launch()
}

// land has a line go on after its chunks of a slot have come back. b.mu is held.
func (b *Batcher) land(l *line, chunks []*chunk) {
	was := l.isReady()
	if was {
		b.count(l, -1)
	}
	l.land(chunks, b.tell)
	switch is := l.isReady(); {
	case is && was:
		b.count(l, 1)
	case is:
		b.makeReady(l)
	case was:
		b.ready = slices.DeleteFunc(b.ready, func(o *line) bool { return o == l })
	}
	if len(l.batches) == 0 && l.flying == 0 {
		delete(b.lines, l.id)
	}
}

func behind(err error) error { return fmt.Errorf("%w: %s", records.ErrBehind, fmt.Sprint(err)) }

// tell ends the wait for a batch, and gives its memory back. An error breaks its session. b.mu is held.
func (b *Batcher) tell(p *Pending, err error) {
	p.err = err
	p.session.broken = cmp.Or(p.session.broken, err)
	if p.opens {
		b.requests.Add(p.session.tenant, -1, b.limits.OverloadRequests())
	}
	p.loan.Return()
	p.batch = Batch{}
	close(p.done)
}

// Wait returns once nothing is on its way; the context must have ended. What was
// never sent fails.
func (b *Batcher) Wait() {
	b.wg.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.timer.Stop()
	for _, l := range b.lines {
		for _, p := range l.batches {
			b.tell(p, behind(fmt.Errorf("the server has stopped: %w", context.Cause(b.ctx))))
		}
	}
	clear(b.lines)
	b.ready, b.waiting, b.batches = nil, 0, 0
}
