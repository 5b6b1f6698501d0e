package admin

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// misplaced is a cluster with one settled object outside its home.
type misplaced struct {
	*machinetest.Cluster
	name       keys.Settled
	from, home core.Obj
	body       string
}

func newMisplaced(t *testing.T) *misplaced {
	m := &misplaced{Cluster: machinetest.New(t, core.SpecDials(), core.Stores{ByClass: [core.Classes][]core.Store{{"home", "other"}, {"other"}}})}
	m.Unchecked = true // A misplaced object violates the invariants.
	m.name = keys.Settled{Bucket: "b", Stream: 1, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: m.Generation, CreatedRev: 5})
	m.from, m.home = core.Obj{Store: "other", Key: m.name.Key()}, core.Obj{Store: "home", Key: m.name.Key()}
	tail, _ := format.EncodeTail(format.SettledObject, 6, []format.Chunk{
		{Stream: 1, Count: 1, Len: 3, CRC: format.CRC([]byte("one"))},
		{Stream: 1, First: 1, Count: 1, Off: 3, CRC: 1<<32 - 1}, // lost
		{Stream: 1, First: 2, Count: 1, Off: 3, Len: 3, CRC: format.CRC([]byte("two"))},
	})
	m.body = "onetwo" + tail
	m.PutObject(m.from, m.body)
	return m
}

// nameFrom puts a ref that names the object, in which the records below liveFrom are dead.
func (m *misplaced) nameFrom(liveFrom uint64) {
	entry := format.Entry{Epoch: 1, Count: 3, LiveFrom: liveFrom, Generation: m.name.Inc.Generation, CreatedRev: m.name.Inc.CreatedRev}
	m.PutRow(keys.Ref(1, 2), format.Ref{Kind: format.CatalogRow, End: 3, Entries: []format.Entry{entry}}.Encode())
}

// repair runs a repair until it ends or dies.
func (m *misplaced) repair() RepairReport { return m.repairBy(RepairOrder{}) }

func (m *misplaced) repairBy(o RepairOrder) RepairReport {
	var r Repair
	o.Stores = []core.Store{"home", "other"}
	p := m.Start("operator", func(t core.Turn, e *core.Env) bool { return r.Step(t, e, &o) })
	m.Until("the repair's end", p.Over)
	return r.Report
}

func TestRepairSurvivesEveryCut(t *testing.T) {
	for _, how := range []machinetest.Fault{machinetest.CrashBefore, machinetest.CrashAfter, machinetest.ReplyLost, machinetest.Dropped} {
		for k, struck := 0, true; struck; k++ {
			m := newMisplaced(t)
			struck = false
			m.Fault = func(p *machinetest.Process, _ *core.Op) machinetest.Fault {
				if p.Replies != k || struck {
					return machinetest.NoFault
				}
				struck = true
				return how
			}
			m.repair()
			if m.Fault = nil; m.Object(m.from) != m.body && m.Object(m.home) != m.body {
				t.Fatalf("%s at effect %d: the object is in neither bucket", how, k)
			}
			r := m.repair()
			if r.Left > 0 || m.HasObject(m.from) || m.Object(m.home) != m.body || len(m.Keys("due/reap/")) == 0 {
				t.Errorf("%s at effect %d: after a second repair %v stand, with the markers %q: %+v", how, k, m.Objects(""), m.Keys("due/"), r)
			}
		}
	}
}

// An operator is told to delete an object that is reported as damaged.
func TestRepairTellsADamagedAnswerFromADamagedObject(t *testing.T) {
	for _, kind := range []core.Kind{core.KReadTail, core.KReadRange, core.KCreate} {
		m, answers := newMisplaced(t), 0
		m.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
			if op.Kind != kind {
				return core.OK, false
			}
			answers++
			return core.Damaged, answers < core.DamagedReads
		}
		if r := m.repair(); r.Moved != 1 || m.Object(m.home) != m.body {
			t.Errorf("after damaged answers to %v: %+v", kind, r)
		}
	}
}

func TestRepairKeepsWhatItCannotCheck(t *testing.T) {
	for name, c := range map[string]struct {
		harm func(*misplaced)
		why  string
	}{
		"a record in the home": {func(m *misplaced) { m.PutObject(m.home, strings.Replace(m.body, "two", "twx", 1)) }, "the primary bucket has other bytes"},
		"the tail in the home": {func(m *misplaced) { m.PutObject(m.home, m.body+"x") }, "the primary bucket has other bytes"},
		"a record":             {func(m *misplaced) { m.PutObject(m.from, strings.Replace(m.body, "one", "onx", 1)) }, "damaged"},
		"the tail":             {func(m *misplaced) { m.PutObject(m.from, m.body[:len(m.body)-1]) }, "damaged"},
	} {
		m := newMisplaced(t)
		dryRun := RepairOrder{DryRun: true, Check: true}
		if r := m.repairBy(dryRun); r.Found != 1 || r.Left+r.Moved != 0 || m.HasObject(m.home) || !m.HasObject(m.from) {
			t.Errorf("a dry run without damage: %+v, and %v exist", r, m.Objects(""))
		}
		c.harm(m)
		if r := m.repairBy(dryRun); len(r.Named) != 1 || !strings.Contains(r.Named[0].Why, c.why) {
			t.Errorf("%s is damaged, and a dry run says %+v", name, r)
		}
		if r := m.repair(); r.Moved != 0 || len(r.Named) != 1 || !strings.Contains(r.Named[0].Why, c.why) || !m.HasObject(m.from) {
			t.Errorf("%s is damaged: %+v, and %v stand", name, r, m.Objects(""))
		}
	}
}

// A reap-check would delete an object that no ref names, although it may be committed yet, or be an only copy.
func TestRepairArmsNoReapCheckForWhatMayBeNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*misplaced)
		moved   bool
	}{
		"an intent": {func(m *misplaced) {
			derived := m.name.Derived().Key()
			m.PutRow(keys.DueOrphan(keys.ShardOfObject(derived, m.Dials.Shards), derived), format.Intent{Store: "other"}.Encode())
		}, false},
		"an accepted loss": {func(m *misplaced) {
			m.PutRow(keys.Ref(1, 1), format.Ref{Kind: format.CatalogRow, End: 2, Entries: []format.Entry{{Epoch: 1, Count: 2, Lost: true}}}.Encode())
		}, true},
		"a loss of its last record, some refs on": {func(m *misplaced) {
			for seq := range uint64(3) {
				m.PutRow(keys.Ref(1, seq), format.Ref{Kind: format.CatalogRow, First: seq, End: seq + 1,
					Entries: []format.Entry{{Epoch: 1, First: seq, LiveFrom: seq, Count: 1, Revision: 1, Lost: seq == 2}}}.Encode())
			}
		}, true},
		"a ref that names it": {func(m *misplaced) { m.nameFrom(0) }, true},
		"a restore": {func(m *misplaced) {
			m.Generation++
			m.PutRow(keys.Restored(m.Generation), format.Restored{Lossy: true}.Encode())
		}, true},
	} {
		m := newMisplaced(t)
		c.prepare(m)
		if r := m.repair(); r.Left > 0 || m.HasObject(m.home) != c.moved || m.HasObject(m.from) == c.moved || len(m.Keys("due/reap/")) > 0 {
			t.Errorf("%s: %+v; %v stand, with the markers %q", name, r, m.Objects(""), m.Keys("due/"))
		}
	}
}

// The reap-check that the trim armed has found nothing in the home.
func TestRepairArmsAReapCheckForAPartlyDeadObject(t *testing.T) {
	m := newMisplaced(t)
	m.nameFrom(2)
	if r := m.repair(); r.Moved != 1 || len(m.Keys("due/reap/")) != 1 {
		t.Errorf("%+v, with the markers %q", r, m.Keys("due/"))
	}
}

// A reap-check may delete the copy of a dead object while the repair checks it.
func TestRepairKeepsAnObjectWhoseCopyVanishesDuringItsCheck(t *testing.T) {
	m := newMisplaced(t)
	check := core.Check(m.home, 0, 0, 0)
	m.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
		return core.Absent, op.Kind == check.Kind
	}
	if r := m.repair(); r.Moved != 0 || len(r.Named) != 1 || r.Named[0].Why != requestFailed || !m.HasObject(m.from) {
		t.Errorf("%+v, and %v exist", r, m.Objects(""))
	}
}
