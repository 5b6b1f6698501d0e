package driver

import (
	"container/list"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"nova/core"
	"nova/core/plan"
)

// Cache holds the small ranges of slots (plan.SmallRangeStart), so that small chunks need no request each:
// a slot has one for every member of an era. It never keeps a large chunk, which has only one reader. It evicts
// the range that was read least recently. An object never changes under its key, so the cache never has to ask
// again; whoever uses the bytes checks their checksum.
//
// Fetches in flight reserve at most a quarter of its bytes, and reads that are sent ahead another. So half
// always remains for what has been fetched.
type Cache struct {
	maxBytes   int64
	fetchShare *semaphore.Weighted
	aheadShare *semaphore.Weighted

	mu             sync.Mutex
	held, reserved int64 // bytes
	ranges         map[core.Obj]*list.Element
	recency        list.List // of smallRange, the least recently read first
	fetches        map[core.Obj]*rangeFetch

	footers footerCache
	sources sourceCache
	staging *Staging
}

// smallRange is the bytes of a slot from an offset to the end of its footer.
type smallRange struct {
	slot             core.Obj
	start, footerOff int64
	bytes            []byte
}

func (r smallRange) size() int64 { return int64(len(r.bytes)) + plan.StagedOverhead }

// NewCache makes a cache of at most max bytes. A range of more than max/4 does not fit. Footers have room of
// their own, of max/16 bytes, and so have small settled objects, of max/8.
func NewCache(max int64) *Cache {
	return &Cache{
		maxBytes: max, fetchShare: semaphore.NewWeighted(max / 4), aheadShare: semaphore.NewWeighted(max / 4),
		ranges: map[core.Obj]*list.Element{}, fetches: map[core.Obj]*rangeFetch{},
		footers: footerCache{maxBytes: max / 16, footers: map[core.Obj]*list.Element{}, recency: list.New(), bulk: map[string]bool{}},
		sources: sourceCache{room: max / 8, objects: map[core.Obj]*cachedSource{}},
	}
}

// StageIn has the cache put the ranges that it evicts into a file. It must be called before any use.
func (c *Cache) StageIn(s *Staging) { c.staging = s }

// inMemory returns bytes of a slot, and marks its range as read.
func (c *Cache) inMemory(o core.Obj, off, n int64) ([]byte, bool) {
	if isSettled(o) {
		return c.sources.read(o, off, n)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.ranges[o]
	if e == nil {
		return nil, false
	}
	c.recency.MoveToBack(e)
	r := e.Value.(smallRange)
	if off < r.start || off+n > r.start+int64(len(r.bytes)) {
		return nil, false
	}
	return r.bytes[off-r.start:][:n], true
}

// read returns bytes of a slot, from memory or from the staging file. For the stream, see Staging.read.
func (c *Cache) read(o core.Obj, stream uint64, off, n int64) ([]byte, bool) {
	if c == nil {
		return nil, false
	}
	if b, ok := c.inMemory(o, off, n); ok {
		return b, true
	}
	return c.staging.read(o, stream, off, n)
}

// holds reports whether a Range piece can be read from the cache. It must have a checksum: otherwise damage
// would stay in the cache, and spoil every try.
func (c *Cache) holds(p *core.Piece) bool {
	at := func(o core.Obj) bool {
		_, ok := c.inMemory(o, p.Off, p.Len)
		return ok || c.staging.holds(o, p.Off, p.Len)
	}
	return c != nil && !p.NoCRC && (at(p.From) || slices.ContainsFunc(p.Also, at))
}

// reserve makes room for n bytes, which the caller has acquired from one of the shares.
func (c *Cache) reserve(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserved += n
	// Ranges are read from the file nearly as fast, and the heap stays small.
	for c.held+c.reserved > c.maxBytes || (c.staging != nil && c.held > c.maxBytes/4) {
		c.staging.add(c.evict(c.recency.Front()))
	}
}

// release ends a reservation. A range with bytes takes its place.
func (c *Cache) release(share *semaphore.Weighted, n int64, fetched smallRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if fetched.bytes != nil {
		c.ranges[fetched.slot], c.held = c.recency.PushBack(fetched), c.held+fetched.size()
	}
	c.reserved -= n
	share.Release(n)
}

// forget drops what the cache has of an object: the object was deleted, or its bytes are wrong.
func (c *Cache) forget(o core.Obj) {
	if c == nil {
		return
	}
	c.footers.forget(o)
	c.sources.forget(o)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staging.forget(o)
	if e := c.ranges[o]; e != nil {
		c.evict(e)
	}
}

// evict drops a range from memory. c.mu is held. Whoever reads the bytes may go on.
func (c *Cache) evict(e *list.Element) smallRange {
	r := c.recency.Remove(e).(smallRange)
	delete(c.ranges, r.slot)
	c.held -= r.size()
	return r
}

// Used returns how many bytes of slots the cache holds or has reserved.
func (c *Cache) Used() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.held + c.reserved
}
