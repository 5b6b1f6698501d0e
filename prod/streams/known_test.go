package streams

import (
	"strconv"
	"testing"

	"nova/prod/api"
)

func TestTheRowsOfManyActiveStreamsStayKnown(t *testing.T) {
	const active = 200_000
	s := New(nil, nil)
	at := func(i int) api.Address { return api.Address{Basin: basinName, Stream: strconv.Itoa(i)} }
	for i := range active {
		s.remember(at(i), &known{id: uint64(i)})
	}
	for i := range active {
		if s.cached(at(i)) == nil {
			t.Fatalf("an append to stream %d must look it up again", i)
		}
	}
	for i := range knownAtMost {
		s.remember(at(active+i), &known{})
	}
	if len(s.known) != knownAtMost {
		t.Errorf("%d streams are known, want %d", len(s.known), knownAtMost)
	}
}
