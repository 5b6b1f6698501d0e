package exec

import (
	"container/list"
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/core/plan"
	"nova/internal/sizes"
)

// Cache holds whole objects, so that their small pieces need no request each: a slot
// has a chunk for every member of an era. The cache is bounded by bytes and evicts the
// least recently read object. When many ask for the same object, it is fetched once.
// An object never changes under its key, so the cache never has to ask again; whoever
// uses the bytes checks their checksum.
type Cache struct {
	maxBytes, maxObject int64 // bytes of all objects together, and of a single one

	mu         sync.Mutex
	fetchEnded sync.Cond // with mu
	usedBytes  int64
	aheadBytes int64 // of usedBytes: see reserveAhead
	largeChunk int64 // plan.LargeChunk of the drivers
	objects    map[core.Obj]*cachedObject
	recency    *list.List // of *cachedObject with bytes, the least recently read first
	large      *list.List // the same of large objects: see makeRoom
	largeBytes int64
	smallBytes int64                 // of recency
	tooLarge   map[core.Obj]struct{} // objects that do not fit

	footers footerCache
	staging *Staging
}

// cachedObject is an object in the cache. While it is fetched, ready is open and
// element is nil.
type cachedObject struct {
	key     core.Obj
	ready   chan struct{}
	bytes   []byte
	ok      bool
	element *list.Element
	size    int64 // what it counts for in usedBytes
	readAt  time.Time
	kept    []keptRange // of a shrunk object, ascending; bytes is nil then
}

const objectOverhead = plan.StagedOverhead

// maxTooLarge bounds how many objects Cache.tooLarge remembers.
const maxTooLarge = 4096

// NewCache makes a cache of at most max bytes. An object of more than max/4 or more than
// 64 MiB does not fit. Footers have room of their own, of max/16 bytes.
func NewCache(max int64) *Cache {
	c := &Cache{maxBytes: max, maxObject: min(max/4, 64<<20), objects: map[core.Obj]*cachedObject{}, recency: list.New(), large: list.New(), tooLarge: map[core.Obj]struct{}{},
		largeChunk: largeBytes, footers: footerCache{maxBytes: max / 16, footers: map[core.Obj]*list.Element{}, recency: list.New()}}
	c.fetchEnded.L = &c.mu
	return c
}

// StageIn has the cache put the slots that it evicts into a file. It must be called before any use.
func (c *Cache) StageIn(s *Staging) { c.staging = s }

// lookUp returns the bytes of an object if the cache holds all of them.
func (c *Cache) lookUp(o core.Obj) ([]byte, bool) {
	if e := c.touch(o); e != nil {
		return e.bytes, e.ok
	}
	return nil, false
}

// useDials has the cache tell small chunks from large ones as its driver does.
func (c *Cache) useDials(d *core.Dials) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.largeChunk = plan.LargeChunk(d)
	}
}

// hasWhole reports whether all bytes of an object are in memory, in the staging file, or being fetched.
func (c *Cache) hasWhole(o core.Obj) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.objects[o]; e != nil {
		return e.kept == nil
	}
	return c.staging.holds(o)
}

// touch returns an object that has been fetched, and marks it as read; or nil.
func (c *Cache) touch(o core.Obj) *cachedObject {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.objects[o]
	if e == nil || e.element == nil {
		return nil
	}
	e.readAt = time.Now()
	c.listOf(e).MoveToBack(e.element)
	return e
}

func (c *Cache) listOf(e *cachedObject) *list.List {
	if isLarge(int64(len(e.bytes))) {
		return c.large
	}
	return c.recency
}

// mayFit is false for an object that was found to be too large.
func (c *Cache) mayFit(o core.Obj) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, big := c.tooLarge[o]
	return !big
}

// loadObject returns the bytes of an object. The first caller makes start run fetch in the
// background, where fetch may outlive its caller; all later callers wait for the same
// fetch. fetch must reserve room before it reads. load returns false if the object
// cannot be fetched or does not fit: a direct read will tell why. It also does if the staging
// file has the object by now.
func (c *Cache) loadObject(ctx context.Context, o core.Obj, start func(func()), fetch func(reserve func(n int64) bool) ([]byte, bool)) ([]byte, bool) {
	c.mu.Lock()
	e := c.objects[o]
	if e == nil && c.staging.holds(o) {
		c.mu.Unlock()
		return nil, false
	}
	if e == nil {
		e = &cachedObject{key: o, ready: make(chan struct{})}
		c.objects[o] = e
		start(func() { c.fetchObject(e, fetch) })
	}
	c.mu.Unlock()
	select {
	case <-e.ready:
		return e.bytes, e.ok
	case <-ctx.Done():
		return nil, false
	}
}

// fetchObject fetches an object and wakes all who wait for it.
func (c *Cache) fetchObject(e *cachedObject, fetch func(reserve func(n int64) bool) ([]byte, bool)) {
	var reserved int64
	b, ok := fetch(func(n int64) bool {
		if c.reserve(e.key, n) {
			reserved = n + objectOverhead
			return true
		}
		return false
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if ok {
		e.bytes, e.ok, e.size, e.readAt = b, true, reserved, time.Now()
		if e.element = c.listOf(e).PushBack(e); c.listOf(e) == c.large {
			c.largeBytes += e.size
		} else {
			c.smallBytes += e.size
		}
	} else {
		c.usedBytes -= reserved
		delete(c.objects, e.key)
	}
	close(e.ready)
	c.fetchEnded.Broadcast()
}

// reserve makes room for the n bytes of an object, or reports false. If other fetches have all the room, it
// waits for them, which their timeouts bound: a refusal would waste the request, whose answer has begun.
func (c *Cache) reserve(o core.Obj, n int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n > c.maxObject {
		if len(c.tooLarge) >= sizes.Limit(maxTooLarge, 2) {
			clear(c.tooLarge)
		}
		c.tooLarge[o] = struct{}{}
		return false
	}
	n += objectOverhead
	for !c.makeRoomFor(n) {
		if c.usedBytes == c.aheadBytes { // No fetch has any.
			return false
		}
		c.fetchEnded.Wait()
	}
	// Small slots are read from the file nearly as fast, and the heap stays small.
	for c.staging != nil && c.smallBytes > c.maxBytes/4 {
		c.evictSmall()
	}
	c.usedBytes += n
	return true
}

// forget drops an object and its footer: the object was deleted, or its bytes are wrong.
func (c *Cache) forget(o core.Obj) {
	if c == nil {
		return
	}
	c.footers.forget(o)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.staging.forget(o)
	if e := c.objects[o]; e != nil && e.element != nil {
		c.evictObject(e)
	}
}

// evictObject drops an object. c.mu is held. Whoever reads the bytes may go on.
func (c *Cache) evictObject(e *cachedObject) {
	if c.listOf(e).Remove(e.element); c.listOf(e) == c.large {
		c.largeBytes -= e.size
	} else {
		c.smallBytes -= e.size
	}
	delete(c.objects, e.key)
	c.usedBytes -= e.size
}

// Used returns how many bytes of objects the cache holds or has reserved.
func (c *Cache) Used() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usedBytes
}
