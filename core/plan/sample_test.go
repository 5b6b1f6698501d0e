package plan

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
)

// However long the slots are, each entry of the sample stands for the same number of bytes.
func TestASampleIsSpreadEvenlyOverTheBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s slotSample
		var ends []int64
		for slot, bytes := range rapid.SliceOfN(rapid.Int64Range(256<<10, 64<<20), 1, 300).Draw(t, "slots") {
			s.add(format.BatchSlot{Slot: uint64(slot), Footer: format.FooterWindow{Off: bytes}})
			ends = append(ends, s.bytes)
		}
		n := int64(s.count)
		if n > mostSamples || n*s.stride < s.bytes || (s.stride > ends[0] && n <= mostSamples/2) {
			t.Fatalf("%d entries of %d bytes stand for %d bytes", n, s.stride, s.bytes)
		}
		for i, slot := range s.slots[:n] {
			if want, _ := slices.BinarySearch(ends, int64(i)*s.stride+1); slot.Slot != uint64(want) {
				t.Fatalf("entry %d is slot %d, want %d", i, slot.Slot, want)
			}
		}
	})
}

func TestAReaderRipensOnlyASmallBatch(t *testing.T) {
	for rate, most := range map[int]int64{500: 7500, 2: 30} {
		d := core.Dials{AbsorbRate: rate}
		if !MayRipenForReader(&d, most) || MayRipenForReader(&d, most+1) {
			t.Errorf("with an absorb rate of %d, the limit is not %d chunks", rate, most)
		}
	}
}
