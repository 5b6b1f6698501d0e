package driver

import (
	"context"
	"errors"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// rangeFetch brings a slot's small range into the cache, once for all who ask meanwhile.
type rangeFetch struct {
	slot    core.Obj
	footer  format.FooterWindow
	store   *boundedStore
	outages int64 // of the store, when the fetch was queued
	done    chan struct{}
	failed  bool // once done is closed: another replica may have the slot
}

// stage begins to fetch a slot's small range for the byte at an offset, unless the cache has it. The result waits for that fetch, and
// reports false if the slot could not be read. A direct read then finds out why.
func (d *Driver) stage(slot core.Obj, footer format.FooterWindow, off int64) (await func(context.Context) bool) {
	c, store := d.options.Cache, d.stores[slot.Store]
	if c == nil || store == nil || d.options.Retired(slot.Store) || footer.Off <= 0 || footer.Len <= 0 || isSettled(slot) {
		return func(context.Context) bool { return false }
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ranges[slot] != nil || !c.staging.lacks(slot, off) {
		return func(context.Context) bool { return true }
	}
	f := c.fetches[slot]
	if f == nil {
		f = &rangeFetch{slot: slot, footer: footer, store: store, outages: store.outages.Load(), done: make(chan struct{})}
		c.fetches[slot] = f
		d.background.Go(func() {
			f.failed = d.fetchSmallRange(f) != nil
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.fetches, slot)
			close(f.done)
		})
	}
	return func(ctx context.Context) bool {
		select {
		case <-f.done:
			return !f.failed
		case <-ctx.Done():
			return false
		}
	}
}

var (
	errFooterFirst = errors.New("the shared object is not fetched whole")
	errNoFooter    = errors.New("the shared object's footer cannot be read")
	// errOutage ends the fetches that were queued when another gave up. Thousands might each await a timeout.
	errOutage = errors.New("the store is unavailable")
)

// fetchSmallRange fetches a slot whole, which takes one request, unless its chain is known to have large chunks.
// Then it reads the footer first, since nothing else says where the small range begins.
func (d *Driver) fetchSmallRange(f *rangeFetch) error {
	if err := f.store.fetches.enter(d.ctx); err != nil {
		return err
	}
	defer f.store.fetches.leave()
	if f.store.outages.Load() != f.outages {
		return errOutage
	}
	if err := d.fetchFrom(f, 0, ""); !errors.Is(err, errFooterFirst) {
		return err
	}
	reply := d.readFooter(d.ctx, new(core.ReadRange(f.slot, f.footer.Off, f.footer.Len)))
	if reply.Outcome == core.Unknown {
		f.store.outages.Add(1)
	}
	footer, err := format.DecodeFooter(reply.Val)
	if err != nil {
		return errNoFooter
	}
	return d.fetchFrom(f, min(plan.SmallRangeStart(&d.options.Dials, footer), f.footer.Off), footer)
}

// fetchFrom fetches a slot from an offset on, with its footer unless that is given, and keeps the small range.
func (d *Driver) fetchFrom(f *rangeFetch, start int64, footer format.Footer) error {
	c, dials := d.options.Cache, &d.options.Dials
	n := f.footer.Off + f.footer.Len - start
	room, mayBeMixed := n+plan.StagedOverhead, footer == "" && f.footer.Off >= plan.LargeChunk(dials)
	switch tooLarge := room > c.maxBytes/4; {
	case mayBeMixed && (tooLarge || c.footers.hasBulk(f.slot)):
		return errFooterFirst
	case tooLarge:
		return nil
	}
	if err := c.fetchShare.Acquire(d.ctx, room); err != nil {
		return err
	}
	var kept smallRange
	c.reserve(room)
	defer func() { c.release(c.fetchShare, room, kept) }()
	if mayBeMixed && c.footers.hasBulk(f.slot) { // The fetch whose room this was has found out.
		return errFooterFirst
	}
	b := make([]byte, n-int64(len(footer)), n)
	if err := d.readSlot(f, start, b); err != nil {
		return err
	}
	b = append(b, footer...)
	if mayBeMixed {
		footer, err := format.DecodeFooter(string(b[f.footer.Off:]))
		if err != nil {
			c.footers.noteBulk(f.slot) // Otherwise each of its streams would fetch all of it.
			return errNoFooter
		}
		start = min(plan.SmallRangeStart(dials, footer), f.footer.Off)
		if start > 0 {
			c.footers.noteBulk(f.slot)
			b = slices.Clone(b[start:])
		}
	}
	kept = smallRange{f.slot, start, f.footer.Off, b}
	return nil
}

// readSlot pays for some bytes of a slot, and then reads them.
func (d *Driver) readSlot(f *rangeFetch, start int64, into []byte) error {
	if f.store.outages.Load() != f.outages {
		return errOutage
	}
	if err := d.bytes.wait(d.ctx, int64(len(into))); err != nil {
		return err
	}
	d.pause(d.ctx)
	err := d.readFull(d.ctx, f.slot, start, into)
	if failed, ok := errors.AsType[*sourceError](err); ok && failed.outcome == core.Unknown {
		f.store.outages.Add(1)
	}
	return err
}
