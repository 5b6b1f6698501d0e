package servercmd

import (
	"runtime"
	"testing"
)

func TestGarbageFollowsWhatIsScanned(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name string
		heap heapSize
		want int
	}{
		{"before the first collection", heapSize{}, 300},
		{"an idle server", heapSize{live: 20 * mib, scanned: 10 * mib}, 300},
		{"bulk records", heapSize{live: 256 * mib, scanned: 10 * mib}, 50},
		{"records beside many streams", heapSize{live: 300 * mib, scanned: 100 * mib}, 100},
		{"only streams and connections", heapSize{live: 200 * mib, scanned: 210 * mib}, 300},
	} {
		if got := c.heap.gcPercent(128 * mib); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", c.name, got, c.want)
		}
	}
}

func TestTheLimitRisesOnlyWhileTheCollectorLacksRoom(t *testing.T) {
	const mib = 1 << 20
	limit := heapLimit{usual: 704 * mib, most: 896 * mib}
	for _, c := range []struct {
		name                             string
		live, scanned, goal, limit, want uint64
	}{
		{"an idle server", 20, 9, 47, 704, 704},
		{"bulk records", 500, 30, 620, 704, 704},
		{"many streams", 300, 240, 620, 704, 704},
		{"a round of rewrites", 450, 300, 600, 704, 854},
		{"the same at the raised limit", 450, 300, 750, 854, 854},
		{"thousands of waiting requests too", 520, 400, 660, 854, 896},
		{"a shrinking heap", 420, 280, 790, 896, 806},
		{"after the round", 300, 240, 790, 896, 704},
	} {
		h := heapSize{live: c.live * mib, scanned: c.scanned * mib, goal: c.goal * mib, limit: c.limit * mib}
		if got := h.nextLimit(limit); got != int64(c.want*mib) {
			t.Errorf("%s: the limit is %d MiB, want %d", c.name, got/mib, c.want)
		}
	}
}

// The server has --memory-mib 512 and --fetch-cache-mib 640.
func TestAFetchCacheOnTopIsNoShortageAndHidesNone(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name         string
		cache, other int64
		limit        *heapLimit
		want         int64
	}{
		{"a full cache on an idle server", 640, 24, &heapLimit{usual: 928 * mib}, 25},
		{"an empty cache beside many rows", 0, 264, &heapLimit{usual: 928 * mib}, 75},
		{"a full cache beside many rows", 640, 200, &heapLimit{usual: 928 * mib}, 75},
		{"a full cache under GOMEMLIMIT", 640, 160, nil, 80},
	} {
		g := &heapGauge{cacheShare: 64 * mib, extraCache: 576 * mib}
		g.followCache(func() int64 { return c.cache * mib })()
		if got := g.percentOf(heapSize{live: uint64(c.cache+c.other) * mib, limit: 1000 * mib}, c.limit); got != c.want {
			t.Errorf("%s: the heap is at %d%%, want %d%%", c.name, got, c.want)
		}
	}
}

func TestRecordsAreLiveAndNotScanned(t *testing.T) {
	records := make([]byte, 64<<20)
	runtime.GC()
	if h := measureHeap(); h.scanned == 0 || h.live < h.scanned+uint64(len(records))/2 {
		t.Errorf("beside %d bytes of records, %d bytes are live and %d scanned", len(records), h.live, h.scanned)
	}
	runtime.KeepAlive(records)
}

// If the calls end early, the test runs into its timeout.
func TestThePacerRunsAfterEachCollection(t *testing.T) {
	calls, done := 0, make(chan struct{})
	afterEachCollection(func() bool {
		calls++
		if calls == 4 {
			close(done)
		}
		return calls < 4
	})
	for {
		select {
		case <-done:
			return
		default:
			runtime.GC()
		}
	}
}
