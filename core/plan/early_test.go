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

func TestEarlyTailFillsCopyInProportion(t *testing.T) {
	d := core.SpecDials()
	for _, c := range []struct {
		tail, added int64
		early, want bool
		watermark   uint64
	}{
		{500 << 10, 100, true, true, 0},
		{3 << 20, 100, true, false, 0},
		{2 << 20, 100, true, true, 2},
		{3 << 20, 100 << 10, true, true, 0},
		{9 << 20, 9 << 20, true, true, 0},
		{18 << 20, 9 << 20, true, false, 0},
		{3 << 20, 100, false, true, 0},
	} {
		l := newLane(0)
		tail := l.catalogRow(c.tail)
		w, err := ChooseWindow(&d, &stores, &Candidates{Bucket: "b", ID: id, Catalog: tail, Rows: []RefRow{l.spanRow(1, c.added)}, Early: c.early, Watermark: c.watermark})
		if err != nil || w.Output.Revise != c.want {
			t.Errorf("%+v: tail-fill %v, %v", c, w.Output.Revise, err)
		}
	}
}

func TestATailTakesRecordsForAShareOfThePolicy(t *testing.T) {
	d := core.SpecDials()
	for _, c := range []struct {
		maxAge, later core.Ms
		fills         uint32
		want          bool
	}{
		{6400, 319, 14, true}, {6400, 320, 0, false}, {6400, 99, 15, true}, {6400, 100, 15, false}, {0, 6400, 15, true},
	} {
		rows := []RefRow{{Ref: format.Ref{Spans: []format.Span{{Chunk: format.Chunk{Oldest: c.later}}}}}}
		stream := Candidates{MaxAge: c.maxAge}
		if stream.worthFilling(&d, &format.Entry{Revision: c.fills}, rows) != c.want {
			t.Errorf("%+v", c)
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
