package readahead

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
)

// Neighbours in one object are one request, with one checksum; what is not a neighbour is not.
func TestNeighboursAreFetchedTogether(t *testing.T) {
	object := []byte("onetwothree")
	at := []core.Obj{{Store: "a", Key: "k"}}
	extent := func(first uint64, off, end int64) serve.Extent {
		return serve.Extent{First: first, Count: 1, At: at, Off: off, Len: end - off, CRC: format.CRC(object[off:end])}
	}
	elsewhere := extent(4, 0, 3)
	elsewhere.At = []core.Obj{{Store: "a", Key: "other"}}
	lost := serve.Extent{First: 3, Count: 1, Lost: true}
	pieces := mergeExtents([]serve.Extent{extent(0, 0, 3), extent(1, 3, 6), extent(2, 6, 11), lost, elsewhere, extent(5, 0, 3)})
	if len(pieces) != 4 {
		t.Fatalf("%d pieces: %+v", len(pieces), pieces)
	}
	if x := &pieces[0].extent; x.Count != 3 || x.Len != 11 || x.CRC != format.CRC(object) {
		t.Errorf("%+v", x)
	}
	var got []string
	pieces[0].each(object, func(x *serve.Extent, b []byte) {
		if format.CRC(b) != x.CRC {
			t.Errorf("%q is not chunk %d", b, x.First)
		}
		got = append(got, string(b))
	})
	if len(got) != 3 || got[2] != "three" {
		t.Errorf("%q", got)
	}
}
