package plan

import (
	"slices"
	"testing"

	"nova/core"
)

func TestSpanRowsFollowTheMemory(t *testing.T) {
	d := core.SpecDials()
	d.StagedBytes = 1 << 30
	for name, c := range map[string]struct {
		mostRows, inUse, newRows int64
		want                     []uint64
	}{
		"another process holds the rows": {0, 300_000, 5000, nil},
		"below a third":                  {3000, 300_000, 899, nil},
		"the older chain is enough":      {3000, 300_000, 900, []uint64{1}},
		"both chains":                    {3000, 300_000, 1000, []uint64{1, 2}},
		"spans that share rows":          {3000, 100_000, 5000, nil},
		"mostly reap-checks":             {3000, 1_600_000, 1899, nil},
		"as many span rows beside them":  {3000, 1_600_000, 1900, []uint64{1}},
	} {
		space, _ := core.DecodeSpace(core.Space{InUse: c.inUse, Quota: 1 << 30, MostRows: c.mostRows}.Encode())
		var got []uint64
		for _, l := range ChooseEarly(&d, space, []Backlog{{Epoch: 2, Rows: c.newRows, Lingered: true}, {Epoch: 1, Rows: 100, Lingered: true}}) {
			got = append(got, l.Epoch)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the chains %v are rewritten, want %v", name, got, c.want)
		}
	}
}
