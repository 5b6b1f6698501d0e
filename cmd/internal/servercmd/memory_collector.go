package servercmd

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// garbagePerScanned is how many bytes of garbage may gather for each byte that a collection scans. It
// is more than Go's default, because each collection scans the stacks of all connections.
const garbagePerScanned = 3

// pacing starts one pacer, however many servers the process runs.
var pacing sync.Once

// paceCollector lets garbage gather by what a collection costs, which is the bytes that may hold
// pointers. Records hold none, so GOGC alone would multiply them in memory for no gain.
func paceCollector(leastGarbage uint64) {
	pacing.Do(func() {
		percent := 0
		afterEachCollection(func() bool {
			if p := measureHeap().gcPercent(leastGarbage); p != percent { // A change stops all goroutines.
				percent = p
				debug.SetGCPercent(p)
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

// heapSize is what the last collection found, in bytes. Both include stacks and globals.
type heapSize struct{ live, scanned uint64 }

func measureHeap() heapSize {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(s)
	return heapSize{live: s[0].Value.Uint64() + s[1].Value.Uint64() + s[2].Value.Uint64(), scanned: s[3].Value.Uint64()}
}

// gcPercent returns the GOGC for a heap. A small heap gets less than leastGarbage, so that it stays small.
func (h heapSize) gcPercent(leastGarbage uint64) int {
	garbage := max(garbagePerScanned*h.scanned, leastGarbage)
	return int(min(100*garbage/max(h.live, 1), 100*garbagePerScanned))
}

// heapPercent returns core.Space.Heap as the last collection found it.
func heapPercent() int64 {
	limit := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(limit)
	return int64(100 * measureHeap().live / max(limit[0].Value.Uint64(), 1))
}
