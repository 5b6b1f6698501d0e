// Package rowcache keeps recently read rows of a metastore in memory. Its reads are linearizable, without
// clocks or leases, on two conditions:
//
//   - every write of the metastore passes through Cache.Write, except the removal of leased rows;
//   - a write that has failed is applied, if ever, before any write that is sent afterwards.
//
// Both hold for an etcd of one member that runs in the process.
package rowcache

import (
	"slices"
	"sync"

	"k8s.io/utils/third_party/forked/golang/btree"

	"nova/core"
)

// Row is the result of a point read. Rev is 0 if the row is absent.
type Row struct {
	Val    string
	Rev    int64
	Leased bool // It can vanish without a write, so it is never kept.
}

// Cache has one invariant: a key has an entry only if no write of that key has begun since the entry
// was made, and none was running or undecided then. The request that made an entry fills it.
type Cache struct {
	limit int

	mu      sync.Mutex
	entries map[string]*entry
	ordered *btree.BTree[string] // their keys
	bytes   int
	hand    string // the key at which eviction continues

	writing  map[string]int // running writes, by key
	deleting []*core.Write  // running deletions of ranges
	failed   uint64         // writes that have ended undecided
	decided  uint64         // the first of them, which a later write has overtaken
}

type entry struct {
	key    string
	row    Row
	filled bool
	used   bool // it was read since the hand last passed
}

// entryOverhead is the memory of an entry beside its key and value.
const entryOverhead = 160

func (e *entry) size() int { return entryOverhead + len(e.key) + len(e.row.Val) }

// New returns a cache of at most limit bytes.
func New(limit int) *Cache {
	return &Cache{limit: limit, entries: map[string]*entry{}, ordered: btree.NewOrdered[string](32), writing: map[string]int{}}
}

// Read returns some rows as of one moment. Unless it has them all, it calls fetch for all of them.
// The argument quiet means that every earlier write of these keys has been applied.
func (c *Cache) Read(keys []string, fetch func(quiet bool) ([]Row, error)) ([]Row, error) {
	c.mu.Lock()
	if rows := c.find(keys); rows != nil {
		c.mu.Unlock()
		return rows, nil
	}
	reserved, quiet := make([]*entry, len(keys)), true
	for i, key := range keys {
		if c.mayChange(key) {
			quiet = false
		} else if c.entries[key] == nil {
			reserved[i] = c.reserve(key)
		}
	}
	c.mu.Unlock()

	rows, err := fetch(quiet)

	c.mu.Lock()
	defer c.mu.Unlock()
	for i, e := range reserved {
		if err != nil || rows[i].Leased {
			c.release(e)
		} else {
			c.fill(e, rows[i])
		}
	}
	return rows, err
}

// find returns nil unless all rows are kept. c.mu is held.
func (c *Cache) find(keys []string) []Row {
	rows := make([]Row, len(keys))
	for i, key := range keys {
		e := c.entries[key]
		if e == nil || !e.filled {
			return nil
		}
		rows[i], e.used = e.row, true
	}
	return rows
}

// Write forgets the rows that a transaction may change, and calls send. That returns the revision at
// which the puts were applied, or 0 if they were not. After an error they may still be applied.
// A range with an empty end has no end.
func (c *Cache) Write(writes []core.Write, send func() (rev int64, err error)) {
	if !slices.ContainsFunc(writes, func(w core.Write) bool { return w.Verb != core.VIf }) {
		_, _ = send() // It is a read, and so overtakes no write. The caller has the result.
		return
	}
	reserved := make([]*entry, len(writes))
	c.mu.Lock()
	failedBefore := c.failed
	for i := range writes {
		reserved[i] = c.begin(&writes[i])
	}
	c.mu.Unlock()

	rev, err := send()

	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failed++
	} else {
		c.decided = max(c.decided, failedBefore)
	}
	for i, e := range reserved {
		if c.end(&writes[i]); err != nil || rev == 0 {
			c.release(e)
		} else {
			c.fill(e, Row{Val: writes[i].Val, Rev: rev})
		}
	}
}

// begin forgets the rows of a write. For a put of a kept row it returns a new entry. c.mu is held.
func (c *Cache) begin(w *core.Write) (reserved *entry) {
	switch key := w.Version.Key; w.Verb {
	case core.VIf:
	case core.VDelRange:
		for e := c.firstFrom(key); e != nil && covers(w, e.key); e = c.firstFrom(key) {
			c.release(e)
		}
		c.deleting = append(c.deleting, w)
	default:
		old := c.entries[key]
		if c.release(old); old != nil && w.Verb == core.VPut && !c.mayChange(key) {
			reserved = c.reserve(key)
		}
		c.writing[key]++
	}
	return reserved
}

// end notes that a write is no longer running. c.mu is held.
func (c *Cache) end(w *core.Write) {
	switch key := w.Version.Key; w.Verb {
	case core.VIf:
	case core.VDelRange:
		c.deleting = slices.DeleteFunc(c.deleting, func(other *core.Write) bool { return other == w })
	default:
		if c.writing[key]--; c.writing[key] == 0 {
			delete(c.writing, key)
		}
	}
}

func covers(deletion *core.Write, key string) bool {
	return key >= deletion.Version.Key && (key < deletion.Val || deletion.Val == "")
}

// mayChange reports whether a write of a key may be on its way. The keys of undecided writes are not
// remembered, since nothing would bound them. c.mu is held.
func (c *Cache) mayChange(key string) bool {
	return c.decided < c.failed || c.writing[key] > 0 || slices.ContainsFunc(c.deleting, func(w *core.Write) bool { return covers(w, key) })
}

// reserve adds an empty entry for a key that has none. c.mu is held.
func (c *Cache) reserve(key string) *entry {
	e := &entry{key: key, used: true}
	c.entries[key] = e
	c.ordered.ReplaceOrInsert(key)
	c.bytes += e.size()
	c.evict()
	return e
}

// holds reports whether an entry is still in the cache. c.mu is held.
func (c *Cache) holds(e *entry) bool { return e != nil && c.entries[e.key] == e }

// fill gives a reserved entry its row, unless the entry was removed meanwhile. c.mu is held.
func (c *Cache) fill(e *entry, row Row) {
	if c.holds(e) {
		e.row, e.filled = row, true
		c.bytes += len(row.Val)
		c.evict()
	}
}

// release removes an entry, if it is in the cache. c.mu is held.
func (c *Cache) release(e *entry) {
	if c.holds(e) {
		delete(c.entries, e.key)
		c.ordered.Delete(e.key)
		c.bytes -= e.size()
	}
}

// firstFrom returns the first entry at or after a key, or nil. c.mu is held.
func (c *Cache) firstFrom(key string) (first *entry) {
	c.ordered.AscendGreaterOrEqual(key, func(next string) bool {
		first = c.entries[next]
		return false
	})
	return first
}

// evict enforces the limit by the clock algorithm, in the order of the keys. c.mu is held.
func (c *Cache) evict() {
	for c.bytes > c.limit {
		var victim *entry
		c.ordered.AscendGreaterOrEqual(c.hand, func(key string) bool {
			e := c.entries[key]
			if !e.used {
				victim = e
			}
			e.used = false
			return victim == nil
		})
		if c.hand = ""; victim != nil {
			c.hand = victim.key
			c.release(victim)
		}
	}
}
