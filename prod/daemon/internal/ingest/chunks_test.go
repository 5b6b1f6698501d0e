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
