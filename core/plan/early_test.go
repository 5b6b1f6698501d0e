package plan

import (
	"cmp"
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

func TestARoundHasItsCause(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 4000
	space := core.Space{InUse: 100 * spanBytes, Quota: 4 * 1000 * spanBytes, MostRows: 300}
	for want, l := range map[Cause]Backlog{
		CauseQuota: {Spans: 1000}, CauseMemory: {Rows: 100, Lingered: true}, CauseStaging: {Staged: 3000, Lingered: true},
		CauseBulk: {old: true, pinned: 256 << 20}, CauseRestart: {old: true, Ended: true}, "": {Ended: true, Lingered: true},
	} {
		var got Cause
		for _, chosen := range ChooseEarly(&d, space, []Backlog{l}) {
			got = cmp.Or(chosen.Cause, "unnamed")
		}
		if got != want {
			t.Errorf("%+v: the cause is %q, want %q", l, got, want)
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

func TestPinnedBytesCauseARoundIfTheyOutweighTheSmallChunks(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 1 << 40
	const mib, halfHour = 1 << 20, 30 * 60_000
	for _, c := range []struct {
		name      string
		age       core.Ms
		bytes     int64 // of the one slot that waits
		chunks    int
		rewritten uint64 // slots from there to the checkpoint
		want      bool
	}{
		{"enough bytes", halfHour, 256 * mib, 1024, 0, true},
		{"a young batch", halfHour - 1, 256 * mib, 1, 0, false},
		{"too few bytes", halfHour, 256*mib - 1, 1, 0, false},
		{"a small chunk that is paid for", halfHour, 264 * mib, 4*264 + 1, 0, true},
		{"one too many", halfHour, 264 * mib, 4*264 + 2, 0, false},
		{"a quiet record before rewritten slots", halfHour, 100, 1, 4 * 264, true},
		{"before too few", halfHour, 100, 1, 4*264 - 1, false},
	} {
		var l Backlog
		footer := format.FooterWindow{Off: c.bytes, Len: format.FooterSize(c.chunks)}
		l.Add(&d, "marker", &format.BatchMarker{Slots: []format.BatchSlot{{Slot: 7, Footer: footer}}}, c.age)
		if l.NeedsCheckpoint(&d) {
			l.PinUpTo(&d, 8+c.rewritten)
		}
		if got := len(ChooseEarly(&d, core.Space{Quota: 1 << 40}, []Backlog{l})) > 0; got != c.want {
			t.Errorf("%s: chosen is %v", c.name, got)
		}
	}
}
