package duty

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
)

// orphanAtItsSecondLook has an object that the orphan duty has found dead once, a read grace ago.
func orphanAtItsSecondLook(t *testing.T) *lab {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KComplete)
	l.Now += l.Dials.OrphanGrace + 1
	orphanPass(l).RunUntilWait()
	l.Now += l.Dials.ReadGrace
	return l
}

// Spec R59, R60, OR8.
func TestAnOrphanIsJudgedByOneReadOfItsEnd(t *testing.T) {
	l := orphanAtItsSecondLook(t)
	var sent []core.Kind
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		if op.IsStore() {
			sent = append(sent, op.Kind)
		}
		return core.OK, false
	}
	orphanPass(l).RunUntilWait()
	if want := []core.Kind{core.KReadTail, core.KListUploads, core.KDelete}; !slices.Equal(sent, want) {
		t.Errorf("the store got %v, want %v", sent, want)
	}
}

// Spec R65, OR6.
func TestAFailedReadKeepsAnOrphan(t *testing.T) {
	for kind, prefix := range map[core.Kind]string{core.KReadTail: "data/", core.KListUploads: "data/", core.KGet: "stream/", core.KScan: "ref/"} {
		for _, outcome := range []core.Outcome{core.Unknown, core.Refused} {
			l := orphanAtItsSecondLook(t)
			l.deny = func(op *core.Op) (core.Outcome, bool) {
				return outcome, op.Kind == kind && strings.HasPrefix(op.Key, prefix)
			}
			p := orphanPass(l)
			p.RunUntilWait()
			if p.Notes[core.NoteDutyBackoff] != 1 || l.settledObjects() != 1 || len(l.Keys("due/orphan/")) != 1 {
				t.Errorf("%s to a %s: %d objects, and the notes %v", outcome, kind, l.settledObjects(), p.Notes)
			}
		}
	}
}

// Spec R62, R64, OR5.
func TestARefKeepsAnObjectWithoutAFooterFromTheOrphanDuty(t *testing.T) {
	l := transit(t)
	_, p := l.move()
	p.RunPast(core.KComplete).RunPast(core.KTxn)
	object := l.Objects("data/")[0]
	l.PutObject(object, "torn")
	drainOrphans(l)
	if !l.HasObject(object) || len(l.Keys("damage/records/")) != 1 {
		t.Errorf("the objects are %v, and the recorded damage is %v", l.Objects("data/"), l.Keys("damage/"))
	}
}

// Spec R65, OR6.
func TestAFailedReadKeepsAnOrphanFromBeforeARestore(t *testing.T) {
	for failing, sent := 1, 1; failing <= sent+1; failing++ {
		l := orphanAtItsSecondLook(t)
		l.Generation, sent = 2, 0
		l.deny = func(op *core.Op) (core.Outcome, bool) {
			sent++
			return core.Unknown, sent == failing && !op.Mutates()
		}
		if orphanPass(l).RunUntilWait(); l.settledObjects() != 1 {
			t.Errorf("request %d fails, and the object is deleted", failing)
		}
	}
}
