package exec

import (
	"sort"
	"time"

	"nova/core"
	"nova/core/format"
)

// A slot may hold megabytes of one stream beside a few bytes each of many others. The large
// chunks are read once and the small ones one by one, over minutes. So a large slot that has to
// leave the cache is shrunk to its small chunks and its footer.
const (
	// largeBytes is the size from which an object or a chunk is large: plan.SmallChunk by default.
	largeBytes = 256 << 10
	// staleAfter is how long an unread small object is kept in preference to large ones.
	staleAfter = time.Minute
)

// keptRange is some bytes of a shrunk object.
type keptRange struct {
	off   int64
	bytes []byte
}

// makeRoom evicts or shrinks one object, or reports false. c.mu is held.
func (c *Cache) makeRoom() bool {
	small, large := c.recency.Front(), c.large.Front()
	switch {
	case small == nil && large == nil:
		return false // all bytes are reserved for objects that are being fetched
	case large == nil || small != nil && (c.largeBytes <= c.maxBytes/4 || time.Since(small.Value.(*cachedObject).readAt) > staleAfter):
		c.evictObject(small.Value.(*cachedObject))
		return true
	}
	e := large.Value.(*cachedObject)
	c.evictObject(e)
	if kept, size := smallChunks(e.bytes); kept != nil {
		rest := &cachedObject{key: e.key, ready: e.ready, kept: kept, size: size, readAt: e.readAt}
		rest.element, c.objects[e.key] = c.recency.PushBack(rest), rest
		c.usedBytes += size
	}
	return true
}

// smallChunks copies the small chunks and the footer out of a slot. It returns none unless they
// are the smaller part of it.
func smallChunks(slot []byte) (kept []keptRange, size int64) {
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
		if c := footer.Chunk(i); c.Len < largeBytes && c.Off+c.Len <= w.Off {
			kept, size = append(kept, keptRange{c.Off, slot[c.Off : c.Off+c.Len]}), size+c.Len
		}
	}
	if size += 2*w.Len + objectOverhead; kept == nil || size > n/2 { // A keptRange is smaller than its entry in the footer.
		return nil, 0
	}
	kept = append(kept, keptRange{w.Off, slot[w.Off : w.Off+w.Len]})
	for i := range kept {
		kept[i].bytes = append([]byte(nil), kept[i].bytes...)
	}
	return kept, size
}

// lookUpRange returns bytes of an object, whole or shrunk, if the cache holds them.
func (c *Cache) lookUpRange(o core.Obj, off, n int64) ([]byte, bool) {
	e := c.touch(o)
	if e == nil {
		return nil, false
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
