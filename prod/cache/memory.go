package cache

import (
	"container/list"
	"net/http"
	"sync"
	"time"
)

// entry is one answer to a GET of a whole object.
type entry struct {
	key     string
	status  int
	header  http.Header // immutable, like body
	body    []byte
	bypass  bool // no answer: reads of the key go to the store
	expires time.Time
	cost    int64
	readers int           // that are being answered from it
	element *list.Element // nil once it was dropped
}

// entryOverhead is what an entry costs beside its bytes and its key.
const entryOverhead = 512

// fetch is one read of an object from the store, for all who ask for the object meanwhile.
type fetch struct {
	key     string
	done    chan struct{}
	stale   bool // the key was evicted meanwhile: the answer is not kept
	waiters int
	result  *entry // set once done; nil: everyone asks the store on their own
}

// memory holds entries, and drops the least recently used first. Entries and what is being
// fetched have at most max bytes together. An entry that was dropped counts until its last
// reader has finished.
type memory struct {
	max  int64
	life time.Duration
	now  func() time.Time

	mu      sync.Mutex
	used    int64
	recency list.List // of *entry, most recently used first
	entries map[string]*entry
	blocked map[string]int // keys that are being deleted, and how often: they are not cached
	fetches map[string]*fetch
}

func newMemory(max int64, life time.Duration, now func() time.Time) *memory {
	return &memory{max: max, life: life, now: now, entries: map[string]*entry{}, blocked: map[string]int{}, fetches: map[string]*fetch{}}
}

// findForRead returns what a read can be answered from: an entry, which the caller releases, or with
// join a fetch to wait for, which the caller carries out if lead is true. If it returns
// neither, the caller asks the store.
func (m *memory) findForRead(key string, join bool) (e *entry, f *fetch, lead bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.blocked[key] > 0 {
		return nil, nil, false
	}
	if e = m.entries[key]; e != nil && !m.now().Before(e.expires) {
		m.dropEntry(e)
		e = nil
	}
	if e != nil {
		m.recency.MoveToFront(e.element)
		if e.bypass {
			return nil, nil, false
		}
		e.readers++
		return e, nil, false
	}
	if !join {
		return nil, nil, false
	}
	if f = m.fetches[key]; f == nil {
		f, lead = &fetch{key: key, done: make(chan struct{})}, true
		m.fetches[key] = f
	}
	f.waiters++
	return nil, f, lead
}

// release ends a reader's use of an entry.
func (m *memory) release(e *entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e.readers--
	if e.element == nil && e.readers == 0 {
		m.used -= e.cost
	}
}

// stopWaiting is for whoever waits for a fetch no longer.
func (m *memory) stopWaiting(f *fetch) {
	m.mu.Lock()
	select {
	case <-f.done:
		m.mu.Unlock()
		if f.result != nil {
			m.release(f.result)
		}
		return
	default:
		f.waiters--
	}
	m.mu.Unlock()
}

// reserve makes room for an entry's cost, if it can.
func (m *memory) reserve(n int64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.makeRoom(n)
}

// makeRoom evicts until n more bytes fit, and takes them. m.mu is held.
func (m *memory) makeRoom(n int64) bool {
	for at := m.recency.Back(); m.used+n > m.max && at != nil; {
		e := at.Value.(*entry)
		if at = at.Prev(); e.readers == 0 { // else its bytes would stay all the same
			m.dropEntry(e)
		}
	}
	if m.used+n > m.max {
		return false
	}
	m.used += n
	return true
}

// finish ends a fetch with an entry whose cost is reserved, or with none. With keep the entry
// stays in the memory.
func (m *memory) finish(f *fetch, e *entry, keep bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer close(f.done)
	if m.fetches[f.key] == f {
		delete(m.fetches, f.key)
	}
	f.result = e
	if e == nil {
		return
	}
	e.key, e.readers = f.key, f.waiters
	if keep && !f.stale {
		m.insert(e)
	} else if e.readers == 0 {
		m.used -= e.cost
	}
}

// blockKey evicts a key, and keeps it out until unblock is called. It is called before a delete is
// sent on. What a fetch brings that began before is not kept.
func (m *memory) blockKey(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blocked[key]++
	m.evictKey(key)
}

// unblock evicts a key again. With unsure nobody knows whether the object was deleted: then the
// key is kept out for a while longer.
func (m *memory) unblock(key string, unsure bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.blocked[key]--; m.blocked[key] == 0 {
		delete(m.blocked, key)
	}
	m.evictKey(key)
	if unsure {
		m.keepOut(key)
	}
}

// markTooLarge remembers that an object is too large for the memory.
func (m *memory) markTooLarge(f *fetch) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !f.stale {
		m.keepOut(f.key)
	}
}

// keepOut has reads of a key go to the store, for as long as an entry lives. m.mu is held.
func (m *memory) keepOut(key string) {
	e := &entry{key: key, bypass: true, cost: entryOverhead + int64(len(key))}
	if m.makeRoom(e.cost) {
		m.insert(e)
	}
}

// insert adds an entry whose cost is taken. Its key has none: it was just evicted, or its fetch is not stale. m.mu is held.
func (m *memory) insert(e *entry) {
	e.expires = m.now().Add(m.life)
	e.element = m.recency.PushFront(e)
	m.entries[e.key] = e
}

// evictKey drops a key, and makes sure that no fetch brings it back. m.mu is held.
func (m *memory) evictKey(key string) {
	if e := m.entries[key]; e != nil {
		m.dropEntry(e)
	}
	if f := m.fetches[key]; f != nil {
		f.stale = true
		delete(m.fetches, key)
	}
}

// dropEntry takes an entry out. m.mu is held.
func (m *memory) dropEntry(e *entry) {
	m.recency.Remove(e.element)
	delete(m.entries, e.key)
	if e.element = nil; e.readers == 0 {
		m.used -= e.cost
	}
}

// usage is how many bytes and entries the memory has.
func (m *memory) usage() (used int64, entries int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used, len(m.entries)
}
