package plan

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
)

func TestChooseEarly(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 4000
	backlogs := []Backlog{{From: "small", Spans: 100}, {From: "large", Spans: 700}, {From: "young", Spans: 5, Staged: 3000}}
	const quota = 4 * 1000 * spanBytes
	for _, c := range []struct {
		percent int64
		more    Backlog
		want    []string
	}{
		{49, Backlog{From: "more", Spans: 194}, nil},
		{49, Backlog{From: "more", Spans: 195}, []string{"large"}},
		{50, Backlog{}, []string{"large"}},
		{80, Backlog{}, []string{"large", "small"}},
		{0, Backlog{From: "more", Staged: 2999, Lingered: true}, nil},
		{0, Backlog{From: "more", Staged: 3000, Lingered: true}, []string{"more"}},
	} {
		var got []string
		for _, l := range ChooseEarly(&d, core.Space{InUse: quota * c.percent / 100, Quota: quota}, append(slices.Clip(backlogs), c.more)) {
			got = append(got, l.From)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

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
