package servercmd

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

// garbagePerScanned is how many bytes of garbage may gather for each byte that a collection scans. It
// is more than Go's default, because each collection scans the stacks of all connections.
const garbagePerScanned = 3

// heapLimit is the collector's usual soft limit, and the most to which the pacer may raise it, in bytes.
type heapLimit struct{ usual, most int64 }

// ownLimit is nil if GOMEMLIMIT has set the limit.
var ownLimit atomic.Pointer[heapLimit]

// pacing starts one pacer, however many servers the process runs.
var pacing sync.Once

// paceCollector lets garbage gather by what a collection costs, which is the bytes that may hold
// pointers. Records hold none, so GOGC alone would multiply them in memory for no gain.
func paceCollector(leastGarbage uint64) {
	pacing.Do(func() {
		percent := 0
		afterEachCollection(func() bool {
			h := measureHeap()
			if p := h.gcPercent(leastGarbage); p != percent { // A change stops all goroutines.
				percent = p
				debug.SetGCPercent(p)
			}
			if own := ownLimit.Load(); own != nil && h.nextLimit(*own) != int64(h.limit) {
				debug.SetMemoryLimit(h.nextLimit(*own))
			}
			return true
		})
	})
}

// afterEachCollection calls f now and after each collection, until it returns false.
func afterEachCollection(f func() bool) {
	if f() {
		runtime.AddCleanup(new(*int), afterEachCollection, f) // An object without pointers may share its block.
	}
}

// heapSize is the state of the collector, in bytes.
type heapSize struct {
	live, scanned uint64 // what the last collection found, with stacks and globals
	goal          uint64 // the heap at the end of the next collection
	limit         uint64 // the soft limit, which also covers whole stacks and partly empty spans
}

func measureHeap() heapSize {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
		{Name: "/gc/scan/total:bytes"}, {Name: "/gc/heap/goal:bytes"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(s)
	value := func(i int) uint64 { return s[i].Value.Uint64() }
	return heapSize{live: value(0) + value(1) + value(2), scanned: value(3), goal: value(4), limit: value(5)}
}

// gcPercent returns the GOGC for a heap. A small heap gets less than leastGarbage, so that it stays small.
func (h heapSize) gcPercent(leastGarbage uint64) int {
	garbage := max(garbagePerScanned*h.scanned, leastGarbage)
	return int(min(100*garbage/max(h.live, 1), 100*garbagePerScanned))
}

// nextLimit returns a soft limit that leaves room for as much garbage as a collection scans. With little room,
// one collection follows another, and starves the rewrites that would shrink the heap.
func (h heapSize) nextLimit(l heapLimit) int64 {
	lacking := int64(h.live+h.scanned) - int64(h.goal)
	return min(max(min(int64(h.limit), l.most)+lacking, l.usual), l.most)
}

// heapGauge measures core.Space.Heap. A fetch cache beyond its share has room of its own in the limit. So that room
// counts neither as used when the cache is full, nor as free when it is empty.
type heapGauge struct {
	cacheShare, extraCache int64 // bytes of the fetch cache: within --memory-mib, and on top

	extraUsed atomic.Int64 // of extraCache, at the last collection
}

// followCache notes the size of the fetch cache after each collection, because an idle server's live heap is
// minutes old. A collection may still have found what the cache dropped while it ran, so the larger of two sizes counts.
func (g *heapGauge) followCache(used func() int64) (stop func()) {
	var stopped atomic.Bool
	var before int64
	if g.extraCache > 0 {
		afterEachCollection(func() bool {
			now := min(max(used()-g.cacheShare, 0), g.extraCache)
			g.extraUsed.Store(max(before, now))
			before = now
			return !stopped.Load()
		})
	}
	return func() { stopped.Store(true) }
}

// percent returns core.Space.Heap as the last collection found it. A raised limit does not lower it.
func (g *heapGauge) percent() int64 { return g.percentOf(measureHeap(), ownLimit.Load()) }

func (g *heapGauge) percentOf(h heapSize, own *heapLimit) int64 {
	if own == nil { // GOMEMLIMIT must cover the whole cache.
		return int64(100 * h.live / max(h.limit, 1))
	}
	return 100 * max(int64(h.live)-g.extraUsed.Load(), 0) / max(own.usual-g.extraCache, 1)
}
