package plan

import (
	"testing"

	"nova/core/format"
)

func TestTrimRow(t *testing.T) {
	row := format.Ref{Kind: format.CatalogRow, First: 10, End: 30, Entries: []format.Entry{{First: 10, Count: 10, LiveFrom: 12}, {First: 20, Count: 10, LiveFrom: 20}}}
	for watermark, want := range map[uint64]Expiry{
		5: {Point: 5}, 12: {Point: 10}, 13: {Point: 10, Straddles: true}, 20: {Point: 20, Entry: 1},
		29: {Point: 20, Entry: 1, Straddles: true}, 30: {Whole: true, Point: 30},
	} {
		if got := TrimRow(&row, watermark); got != want {
			t.Errorf("watermark %d: %+v, want %+v", watermark, got, want)
		}
	}
}
