package ingest

import (
	"slices"
	"testing"
)

func TestALargeSlotHasBoundedChunks(t *testing.T) {
	batches := slices.Repeat([]*Pending{{session: &session{}, room: 1 << 20}}, 20)
	var sizes []int
	for _, c := range chunksOf(&line{}, batches) {
		sizes = append(sizes, len(c.batches))
	}
	if want := []int{8, 8, 4}; !slices.Equal(sizes, want) {
		t.Errorf("the chunks have %v MiB, want %v", sizes, want)
	}
}

func TestBatchesOfAStallDoNotExpireTogether(t *testing.T) {
	s := &session{}
	batches := []*Pending{{session: s, arrived: 1000}, {session: s, arrived: 1100}, {session: s, arrived: 9000}}
	if chunks := chunksOf(&line{}, batches); len(chunks) != 2 || len(chunks[0].batches) != 2 {
		t.Errorf("%d chunks, the first with %d batches; want 2 and 2", len(chunks), len(chunks[0].batches))
	}
}
