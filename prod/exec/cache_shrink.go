package exec

import (
	"slices"
	"sort"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/sizes"
)

// A slot may hold megabytes of one stream beside a few bytes each of many others. The large
// chunks are read once and the small ones one by one, over minutes. So a large slot that has to
// leave the cache is shrunk to its small chunks and its footer.
const (
	// largeBytes is the size from which an object is worth shrinking.
	largeBytes = 256 << 10
	// staleAfter is how long an unread small object is kept in preference to large ones.
	staleAfter = time.Minute
)

func isLarge(bytes int64) bool { return bytes >= sizes.Limit[int64](largeBytes, 1<<10) }

// keptRange is some bytes of a shrunk object.
type keptRange struct {
	off   int64
	bytes []byte
}

// makeRoomFor evicts and shrinks objects until n more bytes fit, or reports false. c.mu is held.
func (c *Cache) makeRoomFor(n int64) bool {
	for c.usedBytes+n > c.maxBytes {
		if !c.makeRoom() {
			return false
		}
	}
	return true
}

// makeRoom evicts or shrinks one object, or reports false. c.mu is held.
func (c *Cache) makeRoom() bool {
	small, large := c.recency.Front(), c.large.Front()
	switch {
	case small == nil && large == nil:
		return false // all bytes are reserved for objects that are being fetched
	case large == nil || small != nil && (c.largeBytes <= c.maxBytes/4 || time.Since(small.Value.(*cachedObject).readAt) > staleAfter):
		c.evictSmall()
		return true
	}
	e := large.Value.(*cachedObject)
	c.evictObject(e)
	most := int64(len(e.bytes)) / 2
	if c.staging != nil { // What is left of all slots that the file could hold must fit into memory.
		most = int64(len(e.bytes)) * (c.maxBytes / 4) / max(c.staging.size, c.maxBytes)
	}
	switch kept, size := smallChunks(e.bytes, c.largeChunk); {
	case kept == nil:
	case size > most:
		c.staging.add(e.key, e.bytes)
	default:
		for i := range kept {
			kept[i].bytes = slices.Clone(kept[i].bytes)
		}
		rest := &cachedObject{key: e.key, ready: e.ready, kept: kept, size: size, readAt: e.readAt}
		rest.element, c.objects[e.key] = c.recency.PushBack(rest), rest
		c.usedBytes, c.smallBytes = c.usedBytes+size, c.smallBytes+size
	}
	return true
}

// evictSmall moves the small object that was read least recently to the staging file. c.mu is held.
func (c *Cache) evictSmall() {
	e := c.recency.Front().Value.(*cachedObject)
	if c.evictObject(e); e.bytes != nil {
		c.staging.add(e.key, e.bytes)
	}
}

// smallChunks returns the small chunks and the footer of a slot, and the memory that a copy needs. It
// returns none if the slot has no small chunk.
func smallChunks(slot []byte, large int64) (kept []keptRange, size int64) {
	n := int64(len(slot))
	tail, err := format.ParseTail(string(slot[n-format.TrailerSize:]), n)
	if err != nil {
		return nil, 0
	}
	w := tail.Window
	footer, err := format.DecodeFooter(string(slot[w.Off : w.Off+w.Len]))
	if err != nil {
		return nil, 0
	}
	for i := range footer.Len() {
		if c := footer.Chunk(i); c.Len < large && c.Off+c.Len <= w.Off {
			kept, size = append(kept, keptRange{c.Off, slot[c.Off : c.Off+c.Len]}), size+c.Len
		}
	}
	if kept == nil {
		return nil, 0
	}
	// A keptRange is smaller than its entry in the footer.
	return append(kept, keptRange{w.Off, slot[w.Off : w.Off+w.Len]}), size + 2*w.Len + objectOverhead
}

// lookUpRange returns bytes of an object, whole, shrunk or staged, if the cache holds them.
func (c *Cache) lookUpRange(o core.Obj, off, n int64) ([]byte, bool) {
	if c == nil {
		return nil, false
	}
	e := c.touch(o)
	if e == nil {
		return c.staging.read(o, off, n)
	}
	from := keptRange{0, e.bytes}
	if i := sort.Search(len(e.kept), func(i int) bool { return e.kept[i].off > off }); i > 0 {
		from = e.kept[i-1]
	}
	return cut(from.bytes, off-from.off, n)
}

func cut(b []byte, off, n int64) ([]byte, bool) {
	if off+n > int64(len(b)) {
		return nil, false
	}
	return b[off : off+n], true
}
