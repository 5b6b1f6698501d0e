package ingest

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/shipped"
	"nova/internal/testkit/bodies"
)

func TestSmallAppendsJoinAFullSlot(t *testing.T) {
	b := &Batcher{limits: BatchLimits{Slot: 800_000}}
	for id, room := range []int64{400_000, 400_000, 400_000, 100, 90_000, 60_000, 60_000, 100} {
		b.makeReady(&line{id: uint64(id), bytes: room, batches: []*Pending{{session: &session{}, room: room}}})
	}
	for _, want := range [][]uint64{{0, 1, 3, 5, 7}, {2, 4, 6}} {
		var got []uint64
		for _, c := range b.fillSlot(b.limits.Slot) {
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

func TestAFlightIsKeptForSmallAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := batcherOn(t, BatchLimits{Slot: 1 << 10})
		s.latency = putLatency
		small := func() time.Duration {
			began := time.Now()
			if _, err := mustAppend(t, b, 1000, "small").Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		small()
		for i := range uint64(200) {
			mustAppend(t, b, i, bodies.Text(1<<10))
		}
		time.Sleep(time.Millisecond)
		if took := small(); took != putLatency {
			t.Errorf("beside 200 full slots, a small append took %v", took)
		}
		time.Sleep(keptFor)
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(b.flights) != 4 {
			t.Errorf("without small appends, %d slots are in flight", len(b.flights))
		}
	})
}

func TestAPartHoldsAWholeChunk(t *testing.T) {
	if d := shipped.Dials(); d.PartMax-d.PartMin < joinedBytes {
		t.Errorf("parts of %d to %d bytes may cut a chunk of %d, which then has no checksum", d.PartMin, d.PartMax, joinedBytes)
	}
}
