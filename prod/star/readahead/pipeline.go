// Package readahead turns read plans into records. It fetches many chunks at a time, keeps them in
// a cache that all readers share, and fetches the next pages of a client that reads page by page.
package readahead

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/internal/sizes"
	"nova/prod/budget"
	"nova/prod/driver"
	"nova/prod/star/records"
)

const (
	// Width is how many requests a read has in flight at first. It doubles while the store is quick.
	Width = 128
	// slowWindow is a time for the fetch of a window after which the store counts as slow.
	slowWindow = time.Second
	// A reader is fast if it has waited for the store for this part of the time that it took for its records.
	fastPart = 8
)

// firstDepth is how many bytes a read holds at first, in hand and on their way.
func firstDepth() int64 { return sizes.Limit[int64](8<<20, 64<<10) }

// Reader serves the reads of one process. Many goroutines may use it at the same time.
type Reader struct {
	Memory *budget.Pool // for chunks that are being fetched, or in a client's hands
	Cache  *Cache
	// Plan plans a read of at most limit records.
	Plan func(ctx context.Context, stream, from, limit uint64) (serve.ReadPlan, error)
	// Fetch gets the bytes of extents of a plan that may be used until a time. With an error
	// it still returns those that came.
	Fetch func(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error)

	cursors    cursors
	prefetches atomic.Int32 // in flight
}

// Part is the part of a read that one plan covers.
type Part struct {
	Extents []serve.Extent
	Until   core.Ms // the end of the plan's life
	Take    func(*records.Record) error
}

// Planner returns the part of a read that begins at a record. It has no extents if it cannot be planned.
type Planner func(ctx context.Context, from uint64) Part

// Follow calls f for the records of a plan that lie in [from, end), and returns the sequence number
// after the last. Chunks beyond the first expected bytes are fetched only if f gets that far.
func (r *Reader) Follow(ctx context.Context, p serve.ReadPlan, from, end, expected uint64, f func(*records.Record) error) (next uint64, err error) {
	return r.FollowParts(ctx, Part{p.Extents, p.Until, f}, nil, from, end, expected)
}

// FollowParts is Follow for a read that may go on beyond its first plan. If the reader is fast, the next
// part is planned while the last chunks of one are on their way. Otherwise the call ends with that part.
func (r *Reader) FollowParts(ctx context.Context, first Part, plan Planner, from, end, expected uint64) (next uint64, err error) {
	n, size := min(1, len(first.Extents)), uint64(0) // The first chunk does not count: the read may begin at its end.
	for ; n < len(first.Extents) && size <= expected; n++ {
		size += uint64(first.Extents[n].PlainLen())
	}
	if size > expected {
		if from, err = r.newPipeline(Part{first.Extents[:n], first.Until, first.Take}, nil).run(ctx, from, end); err != nil {
			return from, err
		}
		first.Extents, plan = first.Extents[n:], nil
	}
	return r.newPipeline(first, plan).run(ctx, from, end)
}

// pipeline is one read. It keeps a queue of windows, which are fetched concurrently and delivered in order.
//
// Only the first window waits for memory. The others take what is spare, and none begins while
// somebody waits for memory or the reader is with its client.
type pipeline struct {
	*Reader
	rest    Part      // what no window has yet
	plan    Planner   // nil: no part follows
	planned chan Part // gets the next part; nil unless that is being planned
	queue   []*window
	changed chan struct{} // has a token once a window or a part has come

	onlyCaches bool // the chunks only go into the cache, and the pipeline ends where no memory is spare

	width        int           // objects in flight
	depth        int64         // bytes in the queue; it grows while the reader is fast
	waited, busy time.Duration // for the store, and with records
}

func (r *Reader) newPipeline(first Part, plan Planner) *pipeline {
	return &pipeline{Reader: r, rest: first, plan: plan, changed: make(chan struct{}, 1), width: Width, depth: firstDepth()}
}

func (p *pipeline) run(ctx context.Context, next, end uint64) (uint64, error) {
	if isSmall(p.rest.Extents) {
		ctx, p.plan = driver.FewFetches(ctx), nil
	}
	ctx, stop := context.WithCancel(ctx)
	defer p.close()
	defer stop()
	for {
		p.fill(ctx, end)
		switch began := time.Now(); {
		case len(p.queue) > 0 && p.queue[0].isFetched():
			w := p.queue[0]
			if p.onlyCaches && w.err == nil {
				next = w.extents[len(w.extents)-1].End()
			} else if err := w.deliver(&next, end); err != nil {
				return next, err
			}
			p.busy += time.Since(began)
			p.adapt(w)
			w.release()
			p.queue = p.queue[1:]
		case len(p.queue) > 0 || p.planned != nil:
			<-p.changed
			p.waited += time.Since(began)
		case len(p.rest.Extents) == 0 || p.onlyCaches:
			return next, nil
		default:
			head := nextWindow(p.rest.Extents)
			loan, err := p.borrow(ctx, head)
			if err != nil {
				return next, fmt.Errorf("no memory for reads: %w", err)
			}
			p.start(ctx, loan, head)
		}
	}
}

// fill starts as many windows as may be, and the next plan once all windows of this one have begun.
func (p *pipeline) fill(ctx context.Context, end uint64) {
	select {
	case p.rest = <-p.planned:
		p.planned = nil
		if len(p.rest.Extents) == 0 {
			p.plan = nil
		}
	default:
	}
	for len(p.rest.Extents) > 0 {
		head := nextWindow(p.rest.Extents)
		loan := p.trySpare(ctx, head)
		if loan == nil {
			return
		}
		p.start(ctx, loan, head)
	}
	if p.plan == nil || p.planned != nil || len(p.queue) == 0 || p.depth == firstDepth() {
		return
	}
	last := p.queue[len(p.queue)-1].extents
	if from, plan := last[len(last)-1].End(), p.plan; from < end {
		planned := make(chan Part, 1)
		p.planned = planned
		go func() {
			planned <- plan(ctx, from)
			signal(p.changed)
		}()
	}
}

// trySpare borrows the memory of another window, or returns nil. The read's share is a quarter of what
// it holds and what is free, or half for a fast reader, so it shrinks as others come.
func (p *pipeline) trySpare(ctx context.Context, extents []serve.Extent) *budget.Reservation {
	held, flying := int64(0), 0
	for _, w := range p.queue {
		if held += w.loan.Bytes(); !w.isFetched() {
			flying += w.objects
		}
	}
	least, most := memoryOf(extents)
	if held == 0 {
		return p.Memory.TryBorrow(ctx, least, most)
	}
	share := (held + p.Memory.FreeBytes()) / 4
	if p.depth > firstDepth() {
		share *= 2
	}
	if flying >= p.width || held >= p.depth || held+most > share {
		return nil
	}
	return p.Memory.TryBorrow(ctx, most, most)
}

func (p *pipeline) start(ctx context.Context, loan *budget.Reservation, extents []serve.Extent) {
	w := p.startWindow(ctx, loan, extents, p.rest.Until, p.changed)
	w.take, p.rest.Extents = p.rest.Take, p.rest.Extents[len(w.extents):]
	p.queue = append(p.queue, w)
}

// adapt sets the bounds by a window that has been delivered. The depth triples with each round trip of a
// fast reader. A slow one soon stops that, because what it holds may have to be fetched again.
func (p *pipeline) adapt(w *window) {
	switch {
	case w.took >= slowWindow:
		p.width = Width
	case w.asked:
		p.width = 2 * Width
	}
	if w.asked && fastPart*p.waited >= p.busy {
		p.depth += 2 * w.loan.Bytes()
	}
}

func (p *pipeline) close() {
	for _, w := range p.queue {
		w.release()
	}
	if p.planned != nil {
		<-p.planned
	}
}
