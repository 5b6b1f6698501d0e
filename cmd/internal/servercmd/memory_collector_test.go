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
		{"an idle server", heapSize{20 * mib, 10 * mib}, 300},
		{"bulk records", heapSize{256 * mib, 10 * mib}, 50},
		{"records beside many streams", heapSize{300 * mib, 100 * mib}, 100},
		{"only streams and connections", heapSize{200 * mib, 210 * mib}, 300},
	} {
		if got := c.heap.gcPercent(128 * mib); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", c.name, got, c.want)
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
