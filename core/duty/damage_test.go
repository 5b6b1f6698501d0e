package duty

import (
	"slices"
	"strconv"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// The row of a damaged log object comes with format 3. It stays while its store does not answer, and
// goes when the object is back, or when two backups are newer.
func TestDamagedLogObject(t *testing.T) {
	l := newLab(t)
	l.Dials.BackupEvery = 1000
	object, stores := keys.Log(1, 7, 1), []core.Store{"a", "b"}
	intact := core.Reply{Val: format.Seal(object, "rows")}
	copies, floor := map[core.Store]core.Reply{"a": intact, "b": {Val: "x" + intact.Val}}, int64(0)
	store := func(op *core.Op) core.Reply {
		if op.Kind == core.KTake {
			return core.Reply{Val: strconv.FormatInt(floor, 10)}
		}
		return copies[op.Store]
	}
	check := func() {
		var m CopyCheck
		lateHost(l, func(t core.Turn, e *core.Env) bool { return m.Step(t, e, object, stores, false) != core.Working }, store)
	}
	watch := func() {
		var m damageJob
		row := l.Row(keys.DamagedCopies(object))
		lateHost(l, func(t core.Turn, e *core.Env) bool { return m.Step(t, e, row, false) }, store)
	}
	want := func(when string, bad ...core.Store) {
		t.Helper()
		if got, _ := format.DecodeDamagedCopies(l.Row(keys.DamagedCopies(object)).Val); !slices.Equal(got.Bad, bad) {
			t.Errorf("%s, the row names %v, not %v", when, got.Bad, bad)
		}
	}

	check()
	want("at first", "b")
	copies["b"] = core.Reply{Outcome: core.Unknown}
	watch()
	want("without an answer", "b")
	copies["b"] = intact
	watch()
	want("once it is back")
	copies["b"] = core.Reply{Outcome: core.Absent}
	check()
	want("if only one store has got it")
	copies["a"] = core.Reply{Val: "x" + intact.Val}
	check()
	want("if the only copy is damaged", "a", "b")
	copies["a"] = copies["b"]
	check()
	want("if no store has it", "a", "b")
	floor = l.Meta.Rev()
	watch()
	want("after two backups")
}

func TestAnAcceptanceCoversNoFurtherDamage(t *testing.T) {
	was := format.DamagedRecords{Ranges: []format.Records{{First: 3, End: 6}}, Accepted: true, Since: 5}
	for found, holds := range map[format.Records]bool{{First: 3, End: 6}: true, {First: 4, End: 6}: true, {First: 3, End: 7}: false, {First: 8, End: 9}: false} {
		var c RecordCheck
		c.Place.Replicas, c.inspect.Bad = []core.Obj{{Key: "object"}}, []format.Records{found}
		if c.takeFinding(9, &was); c.Found.Accepted != holds || c.Found.Since != was.Since {
			t.Errorf("with %v damaged, the row is %+v", found, c.Found)
		}
	}
}

// Spec R73, C15, F4, G21.
func TestALostEntryGetsItsReapCheckInOneTransaction(t *testing.T) {
	l, object := gcWorld(t)
	var c RecordCheck
	c.ref.Key, c.Found.Object = l.Keys("ref/")[0], object.Key
	c.ref.Ref, _ = format.DecodeRef(l.Row(c.ref.Key).Val)
	entry := &c.ref.Entries[0]
	c.Place.First, c.Place.Footer = entry.First, entry.Footer
	op := markLost(l.Now, &core.Env{Dials: l.Dials}, 1, &c)
	entry.Lost = true
	for _, want := range []core.Write{core.Put(c.ref.Key, c.ref.Encode()), plan.ArmReap(&l.Dials, object.Key, entry, l.Now)} {
		if !slices.Contains(op.Txn, want) {
			t.Errorf("%s lacks %v", &op, want)
		}
	}
}
