package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

const testMinute = core.Ms(60_000)

// sourcesWorld has a stream whose only object is made of a replaced object and of two slots. Its last record
// is in the last of these. The slots of the replaced object still exist too.
func sourcesWorld(t *testing.T, otherSlots int) (l *lab, replaced, object core.Obj) {
	l = newLab(t)
	l.Dials.PollEvery, l.Dials.DamageEvery, l.Dials.SessionTTL = testMinute, testMinute, 60*testMinute
	l.mintChain("s", 1, core.Standard)
	l.create(1, 0)
	l.create(2, 0)
	l.addBatch("s", 1, false, []append1{{1, 3}})
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	l.addBatch("s", 1, false, slices.Concat([][]append1{{{1, 2}}}, slices.Repeat([][]append1{{{2, 1}}}, otherSlots), [][]append1{{{1, 1}}})...)
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	objects := l.Objects(keys.StreamPrefix("b", 1))
	if len(objects) != 2 {
		t.Fatalf("the stream has the objects %v", objects)
	}
	return l, objects[0], objects[1]
}

func (l *lab) audit(long core.Ms) { l.runProcessesUntil(l.Now+long, l.auditor(0)) }

// reportDamage records the damage of stream 1, as a reader would.
func (l *lab) reportDamage() {
	var check RecordCheck
	l.startProcess(func(t core.Turn, e *core.Env) bool { return check.Step(t, e, Suspect{Stream: 1}) != core.Working }).RunUntilWait()
	if !check.Recorded {
		l.T.Fatal("no damage is recorded")
	}
}

// startRebuild starts the work on the row of the damage.
func (l *lab) startRebuild() *labProc {
	var job damageJob
	row := l.Row(keys.DamagedRecords(1, 0))
	return l.startProcess(func(t core.Turn, e *core.Env) bool { return job.Step(t, e, row, false) })
}

func (l *lab) checkNoSourceIsLeft(at string) {
	l.T.Helper()
	l.settledCheck(at)
	if left := slices.Concat(l.Keys("source/"), l.Keys("unchecked/"), l.Keys("checked/"), l.Keys("damage/")); left != nil {
		l.T.Errorf("%s: left %v", at, left)
	}
}

func TestEachNewObjectIsCheckedWithOneRead(t *testing.T) {
	l, replaced, object := sourcesWorld(t, 0)
	l.Now += 2 * testMinute // Duties that come at the same moment may both check.
	sent := l.recordOps()
	l.audit(60 * testMinute)
	for _, o := range []core.Obj{replaced, object} {
		if checks := sent(core.KFetch, o.Key); len(checks) != 1 || checks[0].Off != 0 {
			t.Errorf("%s is checked by %v", o.Key, checks)
		}
	}
	l.checkNoSourceIsLeft("in the end")
}

// Nobody reports the damage. The check finds it, whichever of the sources is to go first.
func TestDamageIsFoundBeforeTheSourcesGo(t *testing.T) {
	for _, both := range []bool{false, true} {
		l, replaced, object := sourcesWorld(t, 0)
		l.Tolerated = []string{"no marker names the object"} // The invariants still see a lost object.
		l.Bucket(object.Store).Lose(object.Key)
		if both {
			l.Bucket(object.Store).Lose(replaced.Key)
		}
		p := l.auditor(0)
		l.runProcessesUntil(l.Now+90*testMinute, p)
		if got := l.readStream(1); p.Notes[core.NoteRebuilt] != 1 || got != l.want[1] || l.slots() != 0 {
			t.Errorf("%d objects are rebuilt, %d slots are left, and the stream has %q", p.Notes[core.NoteRebuilt], l.slots(), got)
		}
	}
}

func TestARebuildSurvivesEveryCut(t *testing.T) {
	tier.Long(t)
	l, _, object := sourcesWorld(t, 0)
	l.Dials.PollEvery, l.Dials.DamageEvery = 5*testMinute, 5*testMinute
	l.Bucket(object.Store).Damage(object.Key, l.Bucket(object.Store).Lookup(object.Key).Body.Flipped(0))
	l.reportDamage()
	sweepCuts(l, (*lab).startRebuild, func(l *lab) { l.audit(20 * testMinute); l.settleDown() }, func(l *lab, at string) {
		l.checkNoSourceIsLeft(at)
		if l.HasObject(object) {
			t.Errorf("%s: the damaged object is left", at)
		}
	})
}

func TestARebuildReadsNoSlotOfOtherStreams(t *testing.T) {
	l, _, object := sourcesWorld(t, 20)
	l.Bucket(object.Store).Lose(object.Key)
	l.reportDamage()
	sent := l.recordOps()
	p := l.startRebuild()
	p.RunUntilWait()
	if footers := sent(core.KReadTail, keys.SlotsPrefix); p.Notes[core.NoteRebuilt] != 1 || len(footers) != 3 || sent(core.KList, "") != nil {
		t.Errorf("%d objects are rebuilt, by the footers %v and the listings %v", p.Notes[core.NoteRebuilt], footers, sent(core.KList, ""))
	}
}

func TestARebuildTakesRecordsFromTheReplacedObject(t *testing.T) {
	l, _, object := sourcesWorld(t, 0)
	l.Bucket(object.Store).Lose(object.Key)
	l.Bucket(object.Store).Lose(keys.Slot("s", 1, 0)) // The replaced object was made of it.
	l.reportDamage()
	l.startRebuild().RunUntilWait()
	if left := l.Keys("damage/records/"); left != nil {
		t.Fatalf("%v is left", left)
	}
	if got := l.readStream(1); got != l.want[1] {
		t.Errorf("the stream has %q", got)
	}
}

// The sources of an object that cannot be rebuilt stay for most of an hour, which begins when an auditor runs.
func TestSourcesAreHeldForAtMostAnHour(t *testing.T) {
	l, replaced, object := sourcesWorld(t, 0)
	l.Bucket(object.Store).Lose(object.Key)
	l.Bucket(object.Store).Lose(keys.Slot("s", 1, 2))
	l.reportDamage()
	l.Now += 24 * 60 * testMinute
	p := l.auditor(0)
	l.runProcessesUntil(l.Now+45*testMinute, p)
	if l.slots() != 3 || !l.HasObject(replaced) {
		t.Errorf("%d slots are left, and the replaced object exists: %t", l.slots(), l.HasObject(replaced))
	}
	l.runProcessesUntil(l.Now+15*testMinute, p)
	if l.HasObject(replaced) || l.slots() == 3 || len(l.Keys("damage/records/")) != 1 {
		t.Errorf("after an hour, %v and %v are left", l.Objects(""), l.Keys("damage/"))
	}
}

// The damage of an object whose sources are gone holds nothing: not even later slots of the same stream.
func TestOldDamageDelaysNoDeletion(t *testing.T) {
	l, _, object := sourcesWorld(t, 0)
	l.audit(60 * testMinute)
	l.Bucket(object.Store).Lose(object.Key)
	l.addBatch("s", 1, false, []append1{{1, 1}})
	l.ripe(core.Standard)
	l.settleRewrite().RunUntilWait()
	l.drainTrim(l.Now + 25*testMinute)
	if damage := l.Keys("damage/"); l.slots() != 0 || len(damage) != 1 || !strings.HasPrefix(damage[0], "damage/records/") {
		t.Errorf("%d slots are left, and the damage is %v", l.slots(), damage)
	}
}

// The reads for a hold come between a reap-check's probe and its delete, and a clock that was ahead
// may be set right during them.
func TestAReapChecksItsClockAfterItHasLookedForAHold(t *testing.T) {
	l, _, object := worldWithReapCheck(t, false)
	reapPass(l).RunUntilWait()
	l.Now += tenYears
	if !l.runWithClockAhead(reapPass(l), func(op *core.Op) bool { return strings.HasPrefix(op.Key, "source/") }) {
		t.Fatal("the clock was never set right")
	}
	if !l.HasObject(object) {
		t.Error("the object is deleted before its grace is over")
	}
}
