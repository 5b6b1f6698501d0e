package ingest

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"nova/core"
	"nova/core/serve"
)

// slotOf is an acknowledged slot with one chunk of a stream, and what the star answered.
func slotOf(stream, first uint64, size int, epoch, slot, checkpoint uint64) ([]*chunk, *serve.Answer) {
	c := &chunk{bytes: make([]byte, size), request: serve.AppendChunk{Stream: stream, Count: 1, Len: int64(size)}}
	return []*chunk{c}, &serve.Answer{
		Outcome: serve.Acked, Acks: []serve.Ack{{First: first}},
		Place: serve.SlotPlace{Epoch: epoch, Slot: slot, Stores: []core.Store{"a"}, Checkpoint: checkpoint},
	}
}

// What is acknowledged is found until refs name it, also when its bytes had to go: then by its
// place in the chain.
func TestRecentRecordsAreFoundUntilTheyAreAbsorbed(t *testing.T) {
	r := NewRecent("s1", 250+2*chunkOverhead)
	for i := range uint64(5) {
		r.add(slotOf(7, i, 100, 1, i, 1))
	}
	for i := range uint64(5) {
		chunks := r.Find(7, i)
		switch {
		case i == 0 && len(chunks) != 0:
			t.Errorf("record 0 is absorbed and has no bytes: %+v", chunks)
		case i == 0:
		case len(chunks) == 0 || chunks[0].Extent.First != i:
			t.Errorf("record %d is found in %+v", i, chunks)
		case (chunks[0].Bytes == nil) != (i < 3):
			t.Errorf("250 bytes are kept, and record %d has %d", i, len(chunks[0].Bytes))
		case chunks[0].Extent.At[0].Key != fmt.Sprintf("chain/s1/0000000000000001/%016x", i):
			t.Errorf("record %d is at %v", i, chunks[0].Extent.At)
		}
	}
	if len(r.Find(7, 5)) != 0 || len(r.Find(8, 0)) != 0 {
		t.Error("a record is found that is not there")
	}
	r.add(slotOf(8, 0, 100, 2, 0, 0)) // another epoch: the old one was settled
	if len(r.Find(7, 1)) != 0 {
		t.Error("record 1 is absorbed, and its place is still told")
	}
	r.Forget(7)
	r.Forget(8)
	if len(r.streams) != 0 || r.used != 0 || len(r.kept) != 0 || len(r.bare) != 0 {
		t.Errorf("%d streams, %d bytes, %d and %d chunks are left", len(r.streams), r.used, len(r.kept), len(r.bare))
	}
}

func TestAForgottenChunkIsFreed(t *testing.T) {
	r := NewRecent("s1", 0)
	for i := range uint64(5) {
		r.add(slotOf(7, i, 100, 1, i, 0))
	}
	oldest := weak.Make(r.streams[7].chunks[0])
	r.add(slotOf(7, 5, 100, 1, 5, 1))
	if runtime.GC(); oldest.Value() != nil {
		t.Error("the absorbed chunk is still in memory")
	}
	if got := len(r.Find(7, 1)); got != 5 {
		t.Errorf("%d later chunks are found, want 5", got)
	}
}

// A decoded answer's strings are parts of the encoded one.
func TestAChunkDoesNotKeepItsSlotsAnswer(t *testing.T) {
	r := NewRecent("s1", 0)
	chunks, answer := slotOf(7, 0, 100, 1, 0, 0)
	encoded := strings.Repeat("a", 4096)
	kept := weak.Make(unsafe.StringData(encoded))
	answer.Place.Stores[0] = core.Store(encoded[:2])
	r.add(chunks, answer)
	if runtime.GC(); kept.Value() != nil {
		t.Error("the encoded answer is still in memory")
	}
	if got := r.Find(7, 0)[0].Extent.At[0].Store; got != "aa" {
		t.Errorf("the chunk is in the store %q", got)
	}
}
