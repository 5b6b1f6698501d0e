package driver

import (
	"container/list"
	"context"
	"path"
	"sync"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
	"nova/internal/sizes"
)

// footerCache holds footers that were read. Every member of an era reads the footers of
// its slots, and all members have the same slots: without the cache, an era of many
// short streams would make as many small reads. (The specification asks for the cache
// in the third step of the settle rewrite.)
//
// An object never changes under its key, so a cached footer stays right. But its object
// may have been deleted. Whoever then tries to read the object's bytes drops the footer,
// so that the next read of the footer is a fresh one. To a probe an old footer does no
// harm: the probe judges by refs, and to delete an absent object is a success.
type footerCache struct {
	maxBytes int64

	mu        sync.Mutex
	usedBytes int64
	footers   map[core.Obj]*list.Element
	recency   *list.List      // of *footer, the least recently used first
	bulk      map[string]bool // the folders of chains in which a footer has shown a large chunk

	reading sync.Map // by core.Obj: a channel that is closed when a read of its footer has ended
}

// maxBulkChains bounds footerCache.bulk.
const maxBulkChains = 4096

func (f *footerCache) noteBulk(slot core.Obj) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.bulk) >= sizes.Limit(maxBulkChains, 2) {
		clear(f.bulk)
	}
	f.bulk[path.Dir(slot.Key)] = true
}

func (f *footerCache) hasBulk(slot core.Obj) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.bulk[path.Dir(slot.Key)]
}

type cachedFooter struct {
	obj    core.Obj
	offset int64
	reply  core.Reply
}

// lookUp returns the answer to a read of a footer, if the cache holds the footer.
func (f *footerCache) lookUp(op *core.Op) (core.Reply, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e := f.footers[op.Obj()]
	if e == nil {
		return core.Reply{}, false
	}
	x := e.Value.(*cachedFooter)
	if x.offset != op.Off || int64(len(x.reply.Val)) != op.Len {
		return core.Reply{}, false
	}
	f.recency.MoveToBack(e)
	return x.reply, true
}

// keepFooter keeps the answer to a read of a sound footer.
func (f *footerCache) keepFooter(op *core.Op, r core.Reply) {
	n := int64(len(r.Val))
	if n != op.Len || n > f.maxBytes/4 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.evictFooter(op.Obj())
	f.footers[op.Obj()] = f.recency.PushBack(&cachedFooter{op.Obj(), op.Off, r})
	for f.usedBytes += n; f.usedBytes > f.maxBytes; {
		f.evictFooter(f.recency.Front().Value.(*cachedFooter).obj)
	}
}

func (f *footerCache) forget(o core.Obj) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.evictFooter(o)
}

// evictFooter drops a footer. f.mu is held.
func (f *footerCache) evictFooter(o core.Obj) {
	if e := f.footers[o]; e != nil {
		f.usedBytes -= int64(len(f.recency.Remove(e).(*cachedFooter).reply.Val))
		delete(f.footers, o)
	}
}

// smallSlot is the size up to which a slot is fetched whole for its footer: the request costs the
// same, and its chunks need no second one.
const smallSlot = 64 << 10

// tryCachedFooter answers the read of a footer if that needs no wait, and reports whether it has.
func (d *Driver) tryCachedFooter(op *core.Op) (core.Reply, bool) {
	if op.Kind != core.KReadRange || op.Num == core.Uncached || d.options.Cache == nil || d.options.Retired(op.Store) {
		return core.Reply{}, false
	}
	reply, ok := d.options.Cache.footers.lookUp(op)
	return reply, ok && d.passes(*op, reply)
}

// readRange reads a footer, from the cache if the cache holds the footer or its object.
func (d *Driver) readRange(ctx context.Context, op *core.Op) core.Reply {
	c := d.options.Cache
	if c == nil || op.Num == core.Uncached {
		return d.readStore(ctx, op)
	}
	if r, ok := c.footers.lookUp(op); ok {
		return r
	}
	if op.Num == core.WithRecords && isSettled(op.Obj()) {
		d.fetchSource(ctx, op.Obj(), op.Off+op.Len)
	}
	b, ok := c.read(op.Obj(), unknownStream, op.Off, op.Len)
	if !ok && op.Off+op.Len <= sizes.Limit[int64](smallSlot, 1<<10) && isSlot(op.Obj()) {
		within, cancel := context.WithTimeout(ctx, d.readTimeout())
		d.stage(op.Obj(), format.FooterWindow{Off: op.Off, Len: op.Len}, op.Off)(within)
		cancel()
		b, ok = c.read(op.Obj(), unknownStream, op.Off, op.Len)
	}
	if ok {
		if footer, err := format.DecodeFooter(string(b)); err == nil {
			return core.Reply{Val: string(footer)}
		}
		c.forget(op.Obj()) // only a fresh read may call the footer damaged
	}
	return d.readFooter(ctx, op)
}

// readFooter reads a footer by way of the cache of footers. Members ask for the same ones at the same time, so it
// first awaits a read that is in flight.
func (d *Driver) readFooter(ctx context.Context, op *core.Op) core.Reply {
	footers, done := &d.options.Cache.footers, make(chan struct{})
	if other, inFlight := footers.reading.LoadOrStore(op.Obj(), done); inFlight {
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
		}
	} else {
		defer close(done)
		defer footers.reading.Delete(op.Obj())
	}
	if r, ok := footers.lookUp(op); ok {
		return r
	}
	r := d.readStore(ctx, op)
	footer, err := format.DecodeFooter(r.Val)
	if r.Outcome == core.OK && err == nil {
		footers.keepFooter(op, r)
	}
	if isSlot(op.Obj()) {
		d.bytes.takeAtOnce(int64(len(r.Val)))
		if plan.SmallRangeStart(&d.options.Dials, footer) > 0 {
			footers.noteBulk(op.Obj())
		}
	}
	return r
}

// forgetSources drops the source objects of a body from the cache, because one of them
// is gone, or differs from its footer. The next read of each goes to the store.
func (d *Driver) forgetSources(body []core.Piece) {
	for i := range body {
		if p := &body[i]; p.Kind == core.Range {
			for _, o := range append([]core.Obj{p.From}, p.Also...) {
				d.options.Cache.forget(o)
			}
		}
	}
}
