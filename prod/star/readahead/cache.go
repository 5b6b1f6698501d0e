package readahead

import (
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
)

// entryOverhead is what an entry costs beside its bytes and the name of its object.
const entryOverhead = 256

// span names bytes of an object. A chunk is the same in every replica, by its checksum, so only
// the name of a footer includes its store.
type span struct {
	object   string
	off, len int64
	crc      uint32 // of a chunk
	footer   bool
	block    bool // its length is that of its entry
}

// entry is a block of a slot, or a chunk or a footer whose checksum was right.
type entry struct {
	span    span
	chunk   []byte
	footer  *core.Reply
	expires time.Time
	next    *entry // the next younger one
}

func (e *entry) cost() int64 {
	return max(e.span.len, int64(len(e.chunk))) + int64(len(e.span.object)) + entryOverhead
}

// Cache holds chunks, blocks and footers for all readers of a process. It never decides what a read
// returns: each read follows a plan of the refs, and objects do not change.
//
// Entries leave in the order in which they came, when the cache is full or their life is over. So
// what was read ahead outlasts what was read before it, and deleted records leave memory as well.
// Blocks are mostly other streams' bytes, so they leave first while they take over half of the cache.
type Cache struct {
	size int64
	life time.Duration

	mu             sync.Mutex
	used           int64 // at most size
	entries        map[span]*entry
	chunks, blocks queue // Footers are among the chunks.
	expiry         *time.Timer
	flights        map[span]*flight // what is being fetched
}

// queue is entries in the order in which they came.
type queue struct {
	oldest, youngest *entry
	used             int64
}

// NewCache makes a cache of size bytes. The read grace contract bounds the life of an entry by
// Dials.FooterLife.
func NewCache(size int64, life time.Duration) *Cache {
	return &Cache{size: size, life: life, entries: map[span]*entry{}, flights: map[span]*flight{}}
}

// find returns an entry that is within its life, or nil. c.mu is held.
func (c *Cache) find(s span, now time.Time) *entry {
	if e := c.entries[s]; e != nil && now.Before(e.expires) {
		return e
	}
	return nil
}

// add keeps an entry whose fetch began at a time. c.mu is held.
func (c *Cache) add(e *entry, began time.Time) {
	if c.entries[e.span] != nil || e.cost() > c.size/2 {
		return
	}
	q := &c.chunks
	if e.span.block {
		q = &c.blocks
	}
	if q.oldest == nil {
		q.oldest = e
	} else {
		q.youngest.next = e
	}
	e.expires = began.Add(c.life)
	c.entries[e.span], q.youngest = e, e
	c.used, q.used = c.used+e.cost(), q.used+e.cost()
	for c.used > c.size {
		if c.blocks.used > c.size/2 || c.blocks.oldest != nil && c.blocks.oldest.expires.Before(c.chunks.oldest.expires) {
			c.evictOldest(&c.blocks)
		} else {
			c.evictOldest(&c.chunks)
		}
	}
	if c.expiry == nil {
		c.expiry = time.AfterFunc(c.life, c.expire)
	}
}

// evictOldest drops one entry. c.mu is held.
func (c *Cache) evictOldest(q *queue) {
	e := q.oldest
	if c.entries[e.span] == e { // A block may have been replaced.
		delete(c.entries, e.span)
	}
	q.oldest, q.used, c.used = e.next, q.used-e.cost(), c.used-e.cost()
	if q.oldest == nil {
		q.youngest = nil
	}
	e.next = nil
}

func (c *Cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.life
	for _, q := range []*queue{&c.chunks, &c.blocks} {
		for q.oldest != nil && time.Until(q.oldest.expires) <= 0 {
			c.evictOldest(q)
		}
		if q.oldest != nil {
			next = min(next, time.Until(q.oldest.expires))
		}
	}
	if c.used == 0 {
		c.expiry = nil
		return
	}
	c.expiry.Reset(next)
}

// Stores returns the stores with the cache before their ranged reads of footers, and of small chunks.
func (c *Cache) Stores(stores map[core.Store]driver.ObjectStore) map[core.Store]driver.ObjectStore {
	cached := make(map[core.Store]driver.ObjectStore, len(stores))
	for name, store := range stores {
		cached[name] = cachedStore{store, c}
	}
	return cached
}

type cachedStore struct {
	driver.ObjectStore
	cache *Cache
}

func (s cachedStore) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind != core.KReadRange {
		return s.ObjectStore.Do(ctx, op, body)
	}
	c, at, began := s.cache, span{object: string(op.Store) + "/" + op.Key, off: op.Off, len: op.Len, footer: true}, time.Now()
	c.mu.Lock()
	if other := c.flights[at]; other != nil {
		c.mu.Unlock()
		other.await(ctx)
		c.mu.Lock()
	}
	if e := c.find(at, time.Now()); e != nil {
		c.mu.Unlock()
		return *e.footer, nil
	}
	own := &flight{began: began, done: make(chan struct{})}
	c.flights[at] = own
	c.mu.Unlock()

	reply, err := s.ObjectStore.Do(ctx, op, body)
	_, damaged := format.DecodeFooter(reply.Val)
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(own.done)
	if c.flights[at] == own {
		delete(c.flights, at)
	}
	if reply.Outcome == core.OK && damaged == nil {
		c.add(&entry{span: at, footer: &reply}, began)
	}
	return reply, err
}
