package verify

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestEachSlotIsInOneGroupOfBoundedSize(t *testing.T) {
	const streams, batches, slots = 20, 50, 8
	var guests []core.Row
	for id := uint64(1); id <= streams; id++ {
		for batch := range uint64(batches) {
			ref := format.Ref{Kind: format.SpanRow, First: 2 * batch, End: 2*batch + 2, Star: "s", Epoch: 1, Stores: []core.Store{"a"}}
			for i := range uint64(2) {
				chunk := format.Chunk{Stream: id, First: ref.First + i, Count: 1, Len: 1}
				_, footer := format.EncodeTail(format.SlotObject, 1, []format.Chunk{chunk})
				ref.Spans = append(ref.Spans, format.Span{Slot: batch*slots + id%4 + 4*i, Footer: footer, Chunk: chunk})
			}
			guests = append(guests,
				core.Row{Version: core.Version{Key: keys.Stream(id)}},
				core.Row{Version: core.Version{Key: keys.Ref(id, ref.End-1)}, Val: ref.Encode()})
		}
	}
	groups := groupBySlots(guests, 1)
	if len(groups) != batches {
		t.Fatalf("%d groups for %d batches", len(groups), batches)
	}
	for i, g := range groups {
		if len(g.rows) != 2*streams || g.last != keys.Slot("s", 1, uint64(i+1)*slots-1) {
			t.Errorf("group %d has %d rows, up to %s", i, len(g.rows), g.last)
		}
	}
}
