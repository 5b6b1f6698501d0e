package law

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// TestTicks: at rest nothing is written but clocks: each at its date, one row for one row,
// due one period later.
//
// Spec L12: No duty feeds itself: in the still phase a clock ticks at its own date, one row for
// one row, a whole period later; a live head has one clock, and a stream one a policy, at every
// instant
func TestTicks(t *testing.T) {
	w := resting()
	settle := func(at core.Ms) core.Row {
		d := keys.Due{Queue: keys.Settle, At: at, Shard: keys.ShardOfChain("s1", 3, w.d.Shards), Star: "s1", Epoch: 3}
		return core.Row{Version: core.Version{Key: d.Key(), Rev: 1}, Val: format.SettleMarker{}.Encode()}
	}
	keep := func(at core.Ms) core.Row {
		d := keys.Due{Queue: keys.Retention, At: at, Shard: keys.ShardOfStream(9, w.d.Shards), Stream: 9}
		return core.Row{Version: core.Version{Key: d.Key(), Rev: 1}, Val: format.RetentionMarker{}.Encode()}
	}
	put := func(r core.Row) Change { return Change{Kind: RowPut, Row: r} }
	del := func(r core.Row) Change { return Change{Kind: RowGone, Row: r} }
	probe := w.d.LiveHeadProbe
	for _, c := range []struct {
		name, what string
		now        core.Ms
		cs         []Change
	}{
		{"a settle clock ticks", "", 7000, []Change{put(settle(7000 + probe)), del(settle(7000))}},
		{"a settle clock ticks sooner", "its period is", 7000, []Change{del(settle(7000)), put(settle(7000 + probe - 1))}},
		{"a settle clock ticks before its date", "before its date", 7000 - w.d.Skew - 1, []Change{del(settle(7000)), put(settle(7000 + probe))}},
		{"by a clock that is ahead", "", 7000 - w.d.Skew, []Change{del(settle(7000)), put(settle(7000 + probe))}},
		{"one clock becomes two", "none went for it", 7000, []Change{put(settle(7000 + probe)), put(settle(7001 + probe)), del(settle(7000))}},
		{"a second clock is put", "none went for it", 7000, []Change{put(settle(7000 + probe))}},
		{"a clock stops", "none was put for it", 9000, []Change{del(keep(9000))}},
		{"a retention clock ticks", "", 9000, []Change{del(keep(9000)), put(keep(10000))}},
		{"a retention clock spins", "its period is", 9000, []Change{del(keep(9000)), put(keep(9001))}},
		{"a clock goes that did not exist", "did not exist", 9000, []Change{del(keep(8000)), put(keep(10000))}},
		{"another row beside it", "yet it was written", 9000, []Change{del(keep(9000)), put(keep(10000)), put(w.rows[keys.Trim(9)])}},
		{"somebody registers", "yet it was written", 9000, []Change{put(core.Row{Version: core.Version{Key: keys.Star("s1")}, Val: format.Star{Process: "p"}.Encode()})}},
		{"an object goes", "yet it was written", 9000, []Change{{Kind: ObjectGone, Object: Object{Store: "a", Key: tailAt.Key()}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkBreaches(t, NewTicks(w.snapshot(), &w.d).Changed(c.cs, c.now), c.what)
		})
	}
	// It goes on from where it was.
	x := NewTicks(w.snapshot(), &w.d)
	checkBreaches(t, x.Changed([]Change{del(keep(9000)), put(keep(10200))}, 9200), "")
	checkBreaches(t, x.Changed([]Change{del(keep(10200)), put(keep(11200))}, 10200), "")
	checkBreaches(t, x.Changed([]Change{del(keep(11200)), put(keep(11201))}, 11200), "its period is")
}
