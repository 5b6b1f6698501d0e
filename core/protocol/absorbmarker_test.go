package protocol

import (
	"testing"

	"nova/core"
	"nova/core/format"
)

func TestABatchCountsItsRowsAndItsSmallChunks(t *testing.T) {
	d := core.SpecDials()
	d.SpansPerRow = 2
	const large = 256 << 10 // All chunks but a slot's last are busy, so its footer has links.
	b := Batch{Streams: 9}
	for _, lengths := range [][]int64{{large, 100, 200}, {100}, {large, large}, {10, 20}} { // by stream
		var chunks []format.Chunk
		var off int64
		for stream, n := range lengths {
			chunks, off = append(chunks, format.Chunk{Stream: uint64(stream + 1), Count: 1, Off: off, Len: n}), off+n
		}
		tail, window := format.EncodeSlotTail(off, chunks, format.Links{}, len(chunks)-1)
		footer, err := format.DecodeFooter(tail[:window.Len])
		if err != nil {
			t.Fatal(err)
		}
		b.Slots = append(b.Slots, SlotFooter{Window: window, Footer: footer})
	}
	want := format.BatchLoad{Rows: 2 + 2 + 1, Staged: 300 + format.FooterSize(3) + 30 + format.FooterSize(2) + 2*(13+384), Busy: 100 + 10, Streams: 9}
	if got := b.load(&d); got != want {
		t.Errorf("the load is %+v, want %+v", got, want)
	}
}
