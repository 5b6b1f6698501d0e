package plan

import (
	"cmp"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
)

func TestTheLargestBacklogsMakeRoom(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 4000
	backlogs := []Backlog{{From: "small", rows: 100, lingered: true}, {From: "large", rows: 700, lingered: true}, {From: "young", rows: 5, staged: 3000}}
	const quota = 4 * 1000 * spanBytes
	for _, c := range []struct {
		percent, mostRows int64
		more              Backlog
		want              []string
	}{
		{49, 0, Backlog{From: "more", rows: 194}, nil},
		{49, 0, Backlog{From: "more", rows: 195}, []string{"large"}},
		{49, 0, Backlog{From: "more", rows: 100, chunks: 100 + 8*95}, []string{"large"}},
		{50, 0, Backlog{}, []string{"large"}},
		{80, 0, Backlog{}, []string{"large", "small"}},
		{0, 0, Backlog{From: "more", staged: 2999, lingered: true}, nil},
		{0, 0, Backlog{From: "more", staged: 3000, lingered: true}, []string{"more"}},
		{0, 3 * 806, Backlog{}, nil},
		{0, 3 * 805, Backlog{}, []string{"large"}},
		{0, 3 * 105, Backlog{}, []string{"large", "small"}},
		{11, 3 * 105, Backlog{}, []string{"large"}}, // Other rows outweigh the rest.
	} {
		var got []string
		space := core.Space{InUse: quota * c.percent / 100, Quota: quota, MostRows: c.mostRows}
		for _, l := range ChooseRounds(&d, space, append(slices.Clip(backlogs), c.more)) {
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
		CauseQuota: {rows: 1000}, CauseMemory: {rows: 100, lingered: true}, CauseStaging: {staged: 3000, lingered: true},
		CauseSlots: {old: true, slots: 10}, CauseRestart: {old: true, ended: true}, "": {ended: true, lingered: true},
	} {
		var got Cause
		for _, chosen := range ChooseRounds(&d, space, []Backlog{l}) {
			got = cmp.Or(chosen.Cause, "unnamed")
		}
		if got != want {
			t.Errorf("%+v: the cause is %q, want %q", l, got, want)
		}
	}
}

func TestTenSlotsPayForTheRewriteOfAStream(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 1 << 40
	const halfHour, chunks = 30 * 60_000, 50
	for name, c := range map[string]struct {
		age   core.Ms
		load  format.BatchLoad
		slots uint64 // from which a round begins; 0: none does
	}{
		"a star of few streams":         {halfHour, format.BatchLoad{Rows: 20, Streams: 8}, 80},
		"a star of mostly idle streams": {halfHour, format.BatchLoad{Rows: 20, Streams: 80_000}, 200},
		"a settler has absorbed it":     {halfHour, format.BatchLoad{Rows: 20}, 200},
		"a marker of format 3":          {halfHour, format.BatchLoad{}, 10 * chunks},
		"a young batch":                 {halfHour - 1, format.BatchLoad{Rows: 1, Streams: 1}, 0},
	} {
		var got uint64
		for slots := uint64(1000); slots > 0; slots-- {
			var l Backlog
			slot := format.BatchSlot{Slot: 7, Footer: format.FooterWindow{Off: 100 * chunks, Len: format.FooterSize(chunks)}}
			l.Add(&d, "marker", &format.BatchMarker{Slots: []format.BatchSlot{slot}, Load: c.load}, c.age)
			l.AddHead(&format.ChainHead{Checkpoint: 7 + slots})
			if len(ChooseRounds(&d, core.Space{Quota: 1 << 40}, []Backlog{l})) > 0 {
				got = slots
			}
		}
		if got != c.slots {
			t.Errorf("%s: a round begins from %d slots, want %d", name, got, c.slots)
		}
	}
}

func TestARoundLeavesABatchThatIsHalfAbsorbed(t *testing.T) {
	d := core.SpecDials()
	for checkpoint, want := range map[uint64]string{1: "a", 2: "b"} {
		var l Backlog
		for slot, key := range []string{"a", "b"} {
			l.Add(&d, key, &format.BatchMarker{Slots: []format.BatchSlot{{Slot: uint64(slot)}}}, 0)
		}
		if l.NeedsHead() {
			l.AddHead(&format.ChainHead{State: format.ChainOpen, Checkpoint: checkpoint})
		}
		if l.From != "a" || l.Last != want {
			t.Errorf("at checkpoint %d, a round takes %s to %s", checkpoint, l.From, l.Last)
		}
	}
}
