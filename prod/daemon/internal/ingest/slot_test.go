package ingest

import (
	"slices"
	"testing"
)

func TestSmallAppendsJoinAFullSlot(t *testing.T) {
	b := &Batcher{limits: BatchLimits{Slot: 800_000}}
	for id, room := range []int64{400_000, 400_000, 400_000, 100, 90_000, 60_000, 60_000, 100} {
		b.makeReady(&line{id: uint64(id), bytes: room, batches: []*Pending{{session: &session{}, room: room}}})
	}
	for _, want := range [][]uint64{{0, 1, 3, 5, 7}, {2, 4, 6}} {
		var got []uint64
		for _, c := range b.fillSlot() {
			got = append(got, c.line.id)
		}
		if !slices.Equal(got, want) {
			t.Errorf("a slot has the streams %v, want %v", got, want)
		}
	}
	if len(b.ready) != 0 || b.waiting != 0 || b.batches != 0 {
		t.Errorf("%d lines, %d batches and %d bytes are left", len(b.ready), b.batches, b.waiting)
	}
}
