package guard

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// A lane runs all trim-checks of a chain with the same evidence, and a hold may end between two of them.
func TestAHoldEndsWithTheSearchThatFindsNoDamage(t *testing.T) {
	object := keys.Settled{Bucket: "b", Stream: 1, Epoch: 1, HasInc: true}
	damage := format.DamagedRecords{Object: "data/new", Ranges: []format.Records{{First: 0, End: 5}}}
	e := &evidence{env: newEnv(), id: jobID{core.Branch(keys.TrimCheck), 0}}
	scan := func(r keyRange, rows ...core.Row) {
		op := core.Scan(r.from, r.end, 16)
		e.learnScan(&op, &core.Reply{Rows: rows})
	}
	all := rangeOf(keys.HoldingRange())

	scan(all, rowOf(keys.DamagedRecords(1, 0), 7, damage.Encode()))
	scan(rangeOf(keys.SourcesRange(1, 0, 5)), rowOf(keys.SourceOf(object).Key(), 6, format.Source{End: 3}.Encode()))
	if !e.sources.heldObjects[object.Key()] {
		t.Fatal("the damage holds no source")
	}
	scan(all)
	if e.sources.heldObjects[object.Key()] || !e.sources.hasSeenAll(all) {
		t.Errorf("after a search without damage, the guard knows %+v", e.sources.holds)
	}
}
