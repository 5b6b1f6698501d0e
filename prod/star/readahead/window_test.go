package readahead

import (
	"strconv"
	"testing"

	"nova/core"
	"nova/core/serve"
	"nova/prod/star/records"
)

func TestAWindowIsChargedForChunksAndRequests(t *testing.T) {
	const length, chunk = 1000, 1000 + extentOverhead
	chunks := func(n, perObject int) (extents []serve.Extent) {
		for i := range n {
			extents = append(extents, serve.Extent{Len: length, At: []core.Obj{{Key: strconv.Itoa(i / perObject)}}})
		}
		return extents
	}
	for name, c := range map[string]struct {
		extents        []serve.Extent
		room           int64
		fits, requests int64
	}{
		"one chunk needs no room": {chunks(3, 1), 0, 1, 1},
		"room for exactly two":    {chunks(3, 3), readOverhead + requestOverhead + 2*chunk, 2, 1},
		"a byte less":             {chunks(3, 3), readOverhead + requestOverhead + 2*chunk - 1, 1, 1},
		"a request an object":     {chunks(6, 2), 1 << 30, 6, 3},
	} {
		want := readOverhead + c.fits*chunk + c.requests*requestOverhead
		if n, need := fit(c.extents, c.room); int64(n) != c.fits || need != want {
			t.Errorf("%s: %d chunks in %d bytes, want %d in %d", name, n, need, c.fits, want)
		}
	}
}

func TestAWindowBorrowsMemoryForOneDecompressedBlock(t *testing.T) {
	need := func(saved ...int64) int64 {
		extents := make([]serve.Extent, len(saved))
		for i := range extents {
			extents[i] = serve.Extent{Len: 100, Saved: saved[i]}
		}
		_, most := memoryOf(extents)
		return most
	}
	plain := need(0, 0, 0)
	if got := need(900, 4900, 1900) - plain; got != 5000 {
		t.Errorf("compressed chunks of up to 5,000 bytes need %d bytes more than plain ones", got)
	}
	if got := need(0, 8<<20, 0) - plain; got != records.MaxBlock {
		t.Errorf("a compressed chunk of many blocks needs %d bytes more than a plain one", got)
	}
}
