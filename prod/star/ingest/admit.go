package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/prod/access/tenant"
	"nova/prod/budget"
)

const (
	overloadRequests = 1024
	overloadAfter    = 500 * time.Millisecond
	// overloadLatencies is how many latencies of the store an append may wait without any overload:
	// for its slot to be sent, for a new connection, and for a PUT that is slower than most.
	overloadLatencies = 6
)

// Overloaded reports whether so many waiting requests, with such a delay, are an overload. Either alone
// is none: a store that stalls delays few, and a fast star has many on their way.
func (l BatchLimits) Overloaded(waiting int, delay time.Duration) bool {
	return waiting >= l.OverloadRequests() && delay > overloadAfter
}

// OverloadRequests returns Overload, or its default.
func (l BatchLimits) OverloadRequests() int { return cmp.Or(max(l.Overload, 0), overloadRequests) }

// Overloaded reports whether a new batch would wait for long, and make others wait longer.
func (b *Batcher) Overloaded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overloaded()
}

// Refuses reports whether the batcher is overloaded, and does not spare a tenant: see tenant.Shares.
func (b *Batcher) Refuses(id tenant.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.overloaded() && !b.requests.Spares(id, b.limits.OverloadRequests())
}

func (b *Batcher) overloaded() bool {
	late := func(since time.Time) bool {
		delay := time.Since(since)
		return b.limits.Overloaded(b.requests.Total(), delay) && (b.StoreLatency == nil || delay > overloadLatencies*b.StoreLatency())
	}
	return len(b.flights) > 0 && late(b.flights[0].since) || len(b.ready) > 0 && late(b.ready[0].batches[0].since)
}

// CountWaits has a meter count the waits for room. Call it before the first use.
func (b *Batcher) CountWaits(m *budget.Meter) {
	b.meter, b.memory = m, budget.New(budget.Options{Size: b.limits.Buffered, Lasting: true, Meter: m})
}

// add gives a batch of a session to its stream. It blocks while too much is on its way.
func (b *Batcher) add(ctx context.Context, s *session, stream uint64, batch Batch) (*Pending, error) {
	if len(batch.Records) == 0 {
		return nil, errors.New("append to a stream: the batch has no records")
	}
	p := newPending(s, batch)
	var err error
	p.loan, err = b.loan(ctx, stream, p.memory)
	if err != nil {
		return nil, fmt.Errorf("append to stream %d: no room in a shared object: %w", stream, err)
	}
	if err := b.place(ctx, stream, p); err != nil {
		p.loan.Return()
		return nil, fmt.Errorf("append to stream %d: %w", stream, err)
	}
	return p, nil
}

// loan takes memory for records, and waits while too much is on its way to the stores.
func (b *Batcher) loan(ctx context.Context, stream uint64, n int64) (*budget.Reservation, error) {
	if c := b.memory.TryBorrow(ctx, n, n); c != nil {
		return c, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(b.ctx, func() { cancel(fmt.Errorf("the server has stopped: %w", context.Cause(b.ctx))) })()
	b.mu.Lock()
	busy := b.lines[stream] != nil && b.lines[stream].bytes >= b.limits.Slot
	b.mu.Unlock()
	if busy { // The many writers of one stream must not take the reserve.
		return b.memory.Borrow(ctx, n, n)
	}
	return b.memory.BorrowSmall(ctx, n)
}

// hasRoom reports whether a stream's line takes another batch. Its size does not count, or smaller
// batches would always pass it. b.mu is held.
func (b *Batcher) hasRoom(stream uint64) bool {
	l := b.lines[stream]
	return l == nil || l.bytes < 2*b.limits.Slot
}

// place puts a batch into its stream's line, as soon as the line has room: one stream does not
// take all there is.
func (b *Batcher) place(ctx context.Context, stream uint64, p *Pending) error {
	var wait *budget.Wait
	for {
		b.mu.Lock()
		if p.session.broken != nil {
			defer b.mu.Unlock()
			return behind(p.session.broken)
		}
		if err := b.ctx.Err(); err != nil {
			defer b.mu.Unlock()
			return fmt.Errorf("the server has stopped: %w", context.Cause(b.ctx))
		}
		if b.hasRoom(stream) {
			defer b.mu.Unlock()
			b.enter(stream, p)
			return nil
		}
		room := b.room
		b.mu.Unlock()
		if wait == nil {
			wait = b.meter.Begin(ctx)
			defer wait.End()
		}
		select {
		case <-room:
		case <-wait.Limit():
			return fmt.Errorf("no room in a shared object: %w", wait.Refuse())
		case <-ctx.Done():
			return fmt.Errorf("no room: %w", context.Cause(ctx))
		case <-b.ctx.Done():
		}
	}
}
