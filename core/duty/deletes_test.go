package duty

import (
	"slices"
	"testing"

	"nova/core"
)

// Spec R48, R63, RC4.
func TestADeleteWaitsForTheBackups(t *testing.T) {
	confirmed, _, _ := worldWithReapCheck(t, false)
	reapPass(confirmed).RunUntilWait()
	confirmed.Now = confirmed.Dials.GraceEnd(confirmed.Now)
	for queue, c := range map[string]struct {
		l    *lab
		pass func(*lab) *labProc
	}{"due/reap/": {confirmed, reapPass}, "due/orphan/": {orphanAtItsSecondLook(t), orphanPass}} {
		l := c.l
		l.Dials.BackupEvery = core.DefaultBackupEvery
		marker := l.Row(l.Keys(queue)[0])
		for _, floor := range []int64{marker.Rev - 1, marker.Rev} {
			p := c.pass(l)
			p.Queue = slices.Repeat([]string{core.Floor{Rev: floor}.Encode()}, 10)
			for !p.Done {
				p.Answer(0)
			}
			if deleted := len(l.Objects("data/")) == 0; deleted != (floor == marker.Rev) {
				t.Errorf("%s of revision %d, with backups of %d: deleted %t", queue, marker.Rev, floor, deleted)
			}
		}
	}
}

// Spec C39, RC9.
func TestOnlyTheMarkersOfFailedDeletesStay(t *testing.T) {
	l := newLab(t)
	l.create(1, 0)
	var objects []string
	for range 10 {
		entry := l.settled(1, []int{1})
		l.armReap(&entry, l.Now)
		objects = append(objects, objectKey(1, &entry))
	}
	reapPass(l).RunUntilWait()
	l.Now = l.Dials.GraceEnd(l.Now)
	failures := map[string]core.Outcome{objects[2]: core.Refused, objects[5]: core.Unknown}
	l.deny = func(op *core.Op) (core.Outcome, bool) {
		outcome, fails := failures[op.Key]
		return outcome, fails && op.Kind == core.KDelete
	}
	reapPass(l).RunUntilWait()
	_, left := l.markers()
	if len(left) != 2 || failures[left[0].Object] == core.OK || failures[left[1].Object] == core.OK {
		t.Errorf("the markers are %v, want those of %v", l.Keys("due/"), failures)
	}
}
