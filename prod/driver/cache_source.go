package driver

import (
	"context"
	"maps"
	"sync"
	"time"

	"nova/core"
	"nova/internal/sizes"
)

// smallSource is the size up to which a settled object that a rewrite will copy is fetched whole for its footer.
const smallSource = 1 << 20

// sourceCache holds such objects until they are copied. Each is read only once, so they have room of their own,
// and evict no slot.
type sourceCache struct {
	mu      sync.Mutex
	room    int64 // bytes that are free
	objects map[core.Obj]*cachedSource
}

type cachedSource struct {
	size    int64
	bytes   []byte    // nil: they are being fetched
	expires time.Time // in case its rewrite gives up
}

// fetchSource brings the first bytes of a settled object into the cache, if they are few and have room. After a failure,
// the read of the footer finds out why.
func (d *Driver) fetchSource(ctx context.Context, o core.Obj, n int64) {
	sources := &d.options.Cache.sources
	entry := &cachedSource{size: n, expires: time.Now().Add(d.serviceTime())}
	if n > sizes.Limit[int64](smallSource, 1<<10) || !sources.reserve(o, entry) {
		return
	}
	b := make([]byte, n)
	d.bytes.takeAtOnce(n)
	d.pause(ctx)
	ctx, cancel := context.WithTimeout(ctx, d.readTimeout())
	defer cancel()
	if d.readFull(ctx, o, 0, b) != nil {
		sources.forget(o)
		return
	}
	sources.mu.Lock()
	defer sources.mu.Unlock()
	entry.bytes = b
}

func (s *sourceCache) reserve(o core.Obj, entry *cachedSource) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.objects, func(_ core.Obj, old *cachedSource) bool {
		expired := time.Now().After(old.expires)
		if expired {
			s.room += old.size
		}
		return expired
	})
	if s.objects[o] != nil || entry.size > s.room {
		return false
	}
	s.objects[o], s.room = entry, s.room-entry.size
	return true
}

func (s *sourceCache) read(o core.Obj, off, n int64) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if entry := s.objects[o]; entry != nil && off >= 0 && off+n <= int64(len(entry.bytes)) {
		return entry.bytes[off:][:n], true
	}
	return nil, false
}

func (s *sourceCache) forget(o core.Obj) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if entry := s.objects[o]; entry != nil {
		s.room += entry.size
		delete(s.objects, o)
	}
}

// dropSources frees the settled objects of a body that has been sent.
func (c *Cache) dropSources(body []core.Piece) {
	for i := range body {
		if c != nil && isSettled(body[i].From) {
			c.sources.forget(body[i].From)
		}
	}
}
