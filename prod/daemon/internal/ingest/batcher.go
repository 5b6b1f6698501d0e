// Package ingest gathers the batches of many streams into the slots of one star, and keeps what
// the star has acknowledged last for its readers.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/budget"
	"nova/prod/daemon/internal/records"
)

// BatchLimits bounds what a Batcher gathers. A zero field takes its default.
type BatchLimits struct {
	Linger   time.Duration // while slots are on their way, a batch waits for company this long; 0 is 4 ms
	Slot     int64         // bytes of records that close a slot; 0 is 4 MiB
	Buffered int64         // bytes that wait or are on their way before Add blocks; 0 is 32 MiB
	Flying   int           // slots on their way at once; 0 is 4
}

func (l BatchLimits) orDefaults() BatchLimits {
	if l.Linger <= 0 {
		l.Linger = 4 * time.Millisecond
	}
	if l.Slot <= 0 {
		l.Slot = 4 << 20
	}
	if l.Buffered <= 0 {
		l.Buffered = 32 << 20
	}
	if l.Flying <= 0 {
		l.Flying = 4
	}
	return l
}

// Batcher gathers the batches of many streams into slots. The batches of a session are
// acknowledged in the order in which they were given, and when one is not, none that was given
// after it is either. So a stream has one slot on its way at most; only a session that is alone with
// its stream has several, for the star sees then whether a chunk follows one of its session.
type Batcher struct {
	limits   BatchLimits
	now      func() core.Ms
	blobs    *Blobs
	memory   *budget.Pool
	send     Sender
	recent   *Recent
	ctx      context.Context
	wg       sync.WaitGroup
	sessions atomic.Uint64 // numbers that were given out

	mu      sync.Mutex
	lines   map[uint64]*line
	ready   []*line // that have batches and none on their way, oldest first
	waiting int64   // bytes of the ready lines' batches
	flying  int
	last    *flight       // the slot that was launched last
	room    chan struct{} // closed and replaced when a slot has come back
	timer   *time.Timer
}

// Sender gives a request to the star, and returns what waits for the answer.
type Sender func(ctx context.Context, r serve.Request) (answer func() (serve.Answer, error), err error)

// flight is a slot on its way. Slots reach the star in the order in which they were launched, and
// their answers are heeded in the same order.
type flight struct {
	given  chan struct{} // closed when the star has the request
	landed chan struct{} // closed when the answer was heeded
}

// line is one stream's batches.
type line struct {
	id      uint64
	batches []*Pending // that wait, in order
	bytes   int64      // of them
	flying  int        // slots on their way that have others
	session *session   // of all that are on their way; nil: they are of several
}

// isReady reports whether the line's first batch may go now.
func (l *line) isReady() bool {
	return len(l.batches) > 0 && (l.flying == 0 || l.batches[0].session == l.session)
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

// add gives a batch of a session to its stream. It blocks while too much is on its way.
func (b *Batcher) add(ctx context.Context, s *session, stream uint64, batch Batch) (*Pending, error) {
	if len(batch.Records) == 0 {
		return nil, errors.New("append to a stream: the batch has no records")
	}
	p := &Pending{session: s, batch: batch, done: make(chan struct{})}
	for i := range batch.Records {
		p.room += int64(records.Room(&batch.Records[i]))
	}
	var err error
	if p.loan, err = b.loan(ctx, p.room); err == nil {
		if err = b.place(ctx, stream, p); err != nil {
			p.loan.Return()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("append to stream %d: %w", stream, err)
	}
	return p, nil
}

// loan takes memory for records, and waits while too much is on its way to the stores.
func (b *Batcher) loan(ctx context.Context, n int64) (*budget.Loan, error) {
	if c := b.memory.TryBorrow(ctx, n, n); c != nil {
		return c, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(b.ctx, func() { cancel(fmt.Errorf("the star is gone: %w", context.Cause(b.ctx))) })()
	loan, err := b.memory.Borrow(ctx, n, n)
	if err != nil {
		return nil, fmt.Errorf("no room: %w", err)
	}
	return loan, nil
}

// place puts a batch into its stream's line, as soon as the line has room: one stream does not
// take all there is.
func (b *Batcher) place(ctx context.Context, stream uint64, p *Pending) error {
	for {
		b.mu.Lock()
		if p.session.broken != nil {
			defer b.mu.Unlock()
			return behind(p.session.broken)
		}
		if err := b.ctx.Err(); err != nil {
			defer b.mu.Unlock()
			return fmt.Errorf("the star is gone: %w", context.Cause(b.ctx))
		}
		l := b.lines[stream]
		if l == nil || l.bytes == 0 || l.bytes+p.room <= 2*b.limits.Slot {
			defer b.mu.Unlock()
			b.enter(stream, p)
			return nil
		}
		room := b.room
		b.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return fmt.Errorf("no room: %w", context.Cause(ctx))
		case <-b.ctx.Done():
		}
	}
}

// enter puts a batch at the end of its stream's line. b.mu is held.
func (b *Batcher) enter(stream uint64, p *Pending) {
	l := b.lines[stream]
	if l == nil {
		l = &line{id: stream}
		b.lines[stream] = l
	}
	p.since, p.arrived = time.Now(), b.now()
	p.session.alone = p.session.alone || p.batch.Condition != (serve.Condition{})
	was := l.isReady()
	l.batches, l.bytes = append(l.batches, p), l.bytes+p.room
	switch {
	case was:
		b.waiting += p.room
	case l.isReady():
		b.makeReady(l)
	}
	b.launch()
}

func (b *Batcher) makeReady(l *line) {
	b.ready = append(b.ready, l)
	b.waiting += l.bytes
}

// flush sends what has waited long enough.
func (b *Batcher) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.launch()
}

// launch sends slots as long as there is one to send. A batch goes at once if no slot is on its
// way: nobody would come meanwhile. b.mu is held.
func (b *Batcher) launch() {
	for len(b.ready) > 0 && b.flying < b.limits.Flying && b.ctx.Err() == nil {
		if age := time.Since(b.ready[0].batches[0].since); b.flying > 0 && b.waiting < b.limits.Slot && age < b.limits.Linger {
			b.timer.Reset(b.limits.Linger - age)
			return
		}
		b.launchOne()
	}
}

// launchOne sends one slot. b.mu is held.
func (b *Batcher) launchOne() {
	var chunks []*chunk
	size, lines := int64(0), 0
	for _, l := range b.ready {
		n := 0
		for n < len(l.batches) && (size == 0 || size+l.batches[n].room <= b.limits.Slot) && len(chunks)+n < serve.MaxChunks &&
			(l.flying == 0 || l.batches[n].session == l.session) {
			size += l.batches[n].room
			n++
		}
		if n == 0 {
			break
		}
		b.waiting -= l.bytes
		chunks = append(chunks, l.launch(n)...)
		lines++
	}
	launched := b.ready[:lines:lines]
	b.ready = slices.Clone(b.ready[lines:])
	for _, l := range launched {
		if l.isReady() {
			b.makeReady(l)
		}
	}
	b.flying++
	before, f := b.last, &flight{make(chan struct{}), make(chan struct{})}
	b.last = f
	b.wg.Go(func() { b.fly(chunks, before, f) })
}

// launch takes the first n batches out of a line, and makes chunks of them.
func (l *line) launch(n int) []*chunk {
	batches := l.batches[:n:n]
	l.batches = slices.Clone(l.batches[n:])
	follows := l.flying > 0
	if l.flying++; !follows {
		l.session = batches[0].session
	}
	for _, p := range batches {
		l.bytes -= p.room
		if p.session != l.session {
			l.session = nil
		}
	}
	chunks := chunksOf(l, batches)
	if l.session != nil {
		for _, c := range chunks {
			c.session, c.follows = l.session.number, follows
		}
	}
	return chunks
}

// fly takes a slot to the star, and its answer to those who wait.
func (b *Batcher) fly(chunks []*chunk, before, f *flight) {
	r := serve.Request{Verb: serve.VerbAppend}
	for _, c := range chunks {
		c.write(b.blobs)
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
	b.finish(chunks, &a, err)
	close(f.landed)
}

// finish tells the batches of a slot what became of them.
func (b *Batcher) finish(chunks []*chunk, a *serve.Answer, err error) {
	if err == nil && (a.Outcome != serve.Acked || len(a.Acks) != len(chunks)) {
		err = records.ReasonError(a.Reason)
		if a.Outcome != serve.Failed {
			err = fmt.Errorf("append: the star answered with %d, %d chunks: %w", a.Outcome, len(a.Acks), records.ErrUndecided)
		}
	}
	if err == nil {
		b.recent.add(chunks, a)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flying--
	for i, c := range chunks {
		b.blobs.drop(c.request.Blob)
		failed := err
		if err == nil {
			failed = records.AckError(&a.Acks[i])
		}
		if failed == nil {
			c.acknowledge(&a.Acks[i])
		}
		for _, p := range c.batches {
			p.tell(failed)
		}
	}
	for i, c := range chunks {
		if i == 0 || chunks[i-1].line != c.line {
			b.land(c.line)
		}
	}
	close(b.room)
	b.room = make(chan struct{})
	b.launch()
}

// land has a line go on after its slot has come back. Batches of sessions that are broken now
// stay out. b.mu is held.
func (b *Batcher) land(l *line) {
	was := l.isReady()
	if was {
		b.waiting -= l.bytes
	}
	l.flying--
	l.batches = slices.DeleteFunc(l.batches, func(p *Pending) bool {
		if p.session.broken == nil {
			return false
		}
		l.bytes -= p.room
		p.tell(behind(p.session.broken))
		return true
	})
	switch is := l.isReady(); {
	case is && was:
		b.waiting += l.bytes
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

// tell ends the wait for a batch, and gives its memory back. An error breaks its session. The
// batcher's lock is held.
func (p *Pending) tell(err error) {
	if p.err = err; err != nil && p.session.broken == nil {
		p.session.broken = err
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
			p.tell(behind(fmt.Errorf("the star is gone: %w", context.Cause(b.ctx))))
		}
	}
	clear(b.lines)
	b.ready = nil
}
