package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
)

// expressObjectWorld has a settled object of the express class, most of which has expired, and the
// stream's retention marker.
func expressObjectWorld(t *testing.T) (*lab, core.Obj) {
	l := newLab(t)
	l.Dials.GCMinDead = recordSize
	l.create(1, testAge)
	e := l.settled(1, []int{6, 1}, l.Now-2*testAge, l.Now)
	written := core.Obj{Store: l.Stores.Home(core.Standard), Key: objectKey(1, &e)}
	object := core.Obj{Store: l.Stores.Home(core.Express), Key: written.Key}
	l.PutObject(object, l.Object(written))
	l.Must(core.Delete(written))
	e.Class = core.Express
	l.catalog(1, e)
	l.armRetention(1)
	return l, object
}

// checkAllStandard checks that the streams read back from standard objects, and that no others are left.
func (l *lab) checkAllStandard() {
	l.T.Helper()
	l.settledCheck("end")
	for _, key := range l.Keys("ref/") {
		row, err := format.DecodeRef(l.Row(key).Val)
		if err != nil {
			l.T.Fatal(err)
		}
		for _, e := range row.Entries {
			if e.Class != core.Standard {
				l.T.Errorf("%s names an object of class %v", key, e.Class)
			}
		}
	}
	for _, o := range l.Objects("") {
		if o.Store != l.Stores.Home(core.Standard) {
			l.T.Errorf("%v is not in the standard store", o)
		}
	}
}

// Spec R33: Every rewrite output is of standard class, whatever its sources are
// Spec R34: A source's class comes from the chain constants (slot), the ref (settled object), the
// intent (orphan window) or the marker's payload (probe)
func TestExpressSlotsSettleIntoTheStandardClass(t *testing.T) {
	l := rewriteWorld(t)
	l.settleDown()
	l.checkAllStandard()
}

// Retention finds the object by its ref, and the reap-check by its marker. GC finds it by the ref
// again, and moves what is alive.
//
// Spec R33, R34, R46, R23.
func TestAnExpressObjectIsCollectedIntoTheStandardClass(t *testing.T) {
	l, source := expressObjectWorld(t)
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.IsStore() && op.Key == source.Key && op.Store != source.Store {
			t.Fatalf("%s goes to the wrong store", op)
		}
		return core.OK, false
	}
	l.retention().RunUntilWait()
	l.DeleteRow(l.Keys("due/retention/")[0]) // The last record shall not expire meanwhile.
	l.settleDown()
	l.checkAllStandard()
	if l.mark(1) != 6 || l.HasObject(source) {
		t.Errorf("the watermark is %d, and the stores have %v", l.mark(1), l.Objects(""))
	}
}

// The auditor that judges the intent has another standard store than the one that wrote it.
//
// Spec R34.
func TestAnOrphanIsDeletedInTheStoreOfItsIntent(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	if p.RunPast(core.KComplete); l.settledObjects() != 1 {
		t.Fatalf("the stores have %v", l.Objects(""))
	}
	l.Stores.ByClass[core.Standard] = []core.Store{"xp1"}
	drainOrphans(l)
	if l.settledObjects() != 0 {
		t.Errorf("the stores still have %v", l.Objects(""))
	}
}
