package readahead

import (
	"strconv"
	"testing"

	"nova/core"
	"nova/core/serve"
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
