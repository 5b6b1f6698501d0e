package readahead

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core/serve"
	"nova/internal/sizes"
)

const (
	maxCursors    = 256              // clients that are told apart
	cursorLife    = 10 * time.Second // a client that pauses for longer begins again; also the timeout of a prefetch
	maxPagesAhead = 16
	maxPrefetches = 8 // in flight: each holds a plan, for which no memory is reserved
)

// cursor is where a client that reads page by page is expected next. Requests carry no identity, so
// a page that begins where another ended is taken for the same client's.
type cursor struct {
	stream, next uint64
	pages        uint64 // read in a row
	seen         time.Time
	prefetching  atomic.Bool
	refillAt     atomic.Uint64 // the middle of what was read ahead
}

type cursors struct {
	mu  sync.Mutex
	all []*cursor // the least recently used first
}

// advance notes a page. It returns the client's cursor, how many pages the client has read in a row,
// and how many clients have read several.
func (cs *cursors) advance(stream, from, next uint64) (c *cursor, pages uint64, clients int64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	now := time.Now()
	cs.all = slices.DeleteFunc(cs.all, func(o *cursor) bool {
		// The record at which a page stopped may or may not have been part of that page.
		if c == nil && o.stream == stream && (from == o.next || from == o.next+1) {
			c = o
		}
		return o == c || now.Sub(o.seen) > cursorLife
	})
	if len(cs.all) == sizes.Limit(maxCursors, 2) {
		cs.all = slices.Delete(cs.all, 0, 1)
	}
	if c == nil {
		c = &cursor{stream: stream}
	}
	c.next, c.pages, c.seen = next, c.pages+1, now
	cs.all = append(cs.all, c)
	for _, o := range cs.all {
		if o.pages > 1 {
			clients++
		}
	}
	return c, c.pages, clients
}

// PageRead notes that a client has read from one record and stopped at another, before the tail.
// From its second page in a row, the next pages are fetched into the cache in the background, until
// ctx ends. All such clients together read ahead by at most half of the cache, so that they do not
// evict each other's pages.
func (r *Reader) PageRead(ctx context.Context, stream, from, next uint64) {
	c, pages, clients := r.cursors.advance(stream, from, next)
	if pages < 2 || next < c.refillAt.Load() || !c.prefetching.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer c.prefetching.Store(false)
		defer r.prefetches.Add(-1)
		if int(r.prefetches.Add(1)) > sizes.Limit(maxPrefetches, 1) {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, cursorLife)
		defer cancel()
		page := next + 1 - from
		end := r.prefetch(ctx, stream, next, page*min(2*pages, maxPagesAhead), r.Cache.size/2/clients)
		if end-next < page/2 { // The plan was not worth its cost: pause for some pages.
			end = next + maxPagesAhead*page
		}
		c.refillAt.Store(next + (end-next)/2)
	}()
}

// prefetch brings at most limit records and room bytes into the cache, as far as memory is free, and
// returns where it stopped. Errors are left to the read that needs the records.
func (r *Reader) prefetch(ctx context.Context, stream, from, limit uint64, room int64) (end uint64) {
	p, err := r.Plan(ctx, stream, from, limit)
	if err != nil {
		return from
	}
	rest := p.Extents
	if n := slices.IndexFunc(rest, func(x serve.Extent) bool {
		room -= x.Len + extentOverhead
		return room < 0 || x.Lost
	}); n >= 0 {
		rest = rest[:n]
	}
	ahead := r.newPipeline(Part{Extents: rest, Until: p.Until}, nil)
	ahead.onlyCaches = true
	end, _ = ahead.run(ctx, from, from)
	return end
}
