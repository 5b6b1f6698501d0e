package duty

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// armBatches puts ripe batch markers of a chain into a shard.
func (l *lab) armBatches(shard int, epoch uint64, n int) {
	l.Unchecked = true // The chain has no rows.
	for slot := range uint64(n) {
		l.PutRow(keys.DueDenorm(shard, "s", epoch, slot), format.BatchMarker{Ready: l.Now, Slots: []format.BatchSlot{{Slot: slot}}}.Encode())
		l.PutRow(keys.SchedDenorm(shard, l.Now, "s", epoch, slot), "")
	}
}

func TestAPageHasAShareOfEveryShard(t *testing.T) {
	l := newLab(t)
	l.Dials.Shards, l.Dials.ScanPage = 3, 4
	const markers = 21
	for shard := range l.Dials.Shards {
		l.armBatches(shard, uint64(shard+1), markers)
	}
	var ran [3]int
	p := l.startProcess(startPass(keys.Denorm, toyRun(func(due *Due) core.Verdict {
		ran[due.Shard]++
		if lead := ran[due.Shard] - min(ran[0], ran[1], ran[2]); lead > l.Dials.Limit(batchesPerShard) {
			t.Fatalf("the shards have run %v markers", ran)
		}
		return core.Done
	})))
	p.RunUntilWait()
	if !p.Done || ran != [3]int{markers, markers, markers} {
		t.Errorf("the shards have run %v markers", ran)
	}
}

// The next pass finds the markers that other chains have got meanwhile.
func TestAChainThatIsFarBehindEndsItsPassAtTheDeadline(t *testing.T) {
	l := newLab(t)
	l.Dials.ScanPage = 4
	l.armBatches(0, 1, 30)
	slow := toyRun(func(*Due) core.Verdict {
		l.Now += l.Dials.JobDeadline/4 + 1
		return core.Done
	})
	p := l.startProcess(startPass(keys.Denorm, slow))
	p.RunUntilWait()
	if ran, left := p.Notes[core.NoteDutyRun], len(l.Keys("sched/denorm/")); !p.Done || ran != 4 || left != 26 {
		t.Errorf("%d markers have run, and %d are left", ran, left)
	}
}
