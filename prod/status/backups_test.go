package status

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/restore"
)

func TestStatusTellsTheAgeOfBackups(t *testing.T) { synctest.Test(t, testStatusTellsTheAgeOfBackups) }
func testStatusTellsTheAgeOfBackups(t *testing.T) {
	b := newBench(t)
	s := StatusOf(b.ctx, b.config)
	if !strings.Contains(s.backupLine(), "ago") || s.Backups.Floor == 0 || strings.Contains(strings.Join(s.Reasons, ""), "backup") {
		t.Errorf("%+v: %q", s.Backups, s.Reasons)
	}
	s.At += 2 * behind
	s.judgeBackups(&b.config.Dials)
	reasonWith(t, &s, "nova backup now")
}

func TestWhyAnObjectWaitsForABackup(t *testing.T) { synctest.Test(t, testWhyAnObjectWaitsForABackup) }
func testWhyAnObjectWaitsForABackup(t *testing.T) {
	b := newBench(t)
	o, slot := b.open(), keys.Slot("star", 1, 0)
	o.Dials.ReadGrace = 0 // Two backups span the undo window.
	b.put(core.Put(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: 1}.Encode()),
		core.Put(keys.ChainTrim("star", 1), format.ChainTrim{Rewritten: 1, RewrittenAt: 1000}.Encode()))
	for _, want := range []string{"garbage: it waits for a backup", "garbage: it waits for a backup", "garbage: it goes"} {
		b.why(o, slot, want)
		_, err := restore.BackUp(b.ctx, b.cluster)
		b.must(err)
	}
	b.put(core.Put(keys.ChainTrim("star", 1), format.ChainTrim{Rewritten: 1, RewrittenAt: format.DeletionBegun}.Encode()))
	b.why(o, slot, "garbage: it is being deleted")
}

func TestWhyASettledObjectAndItsMarkerWaitForABackup(t *testing.T) {
	synctest.Test(t, testWhyASettledObjectAndItsMarkerWaitForABackup)
}

func testWhyASettledObjectAndItsMarkerWaitForABackup(t *testing.T) {
	b := newBench(t)
	o := b.open()
	o.Dials.ReadGrace = 0 // Two backups span the undo window.
	object := keys.Settled{Bucket: "b", Stream: 7, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 9}).Key()
	marker := keys.DueReap(keys.ShardOfObject(object, o.Dials.Shards), cluster.WallClock()-5000, object)
	b.put(core.Put(marker, format.ReapMarker{Confirmed: true}.Encode()))
	for backups := range backup.Retained + 1 {
		for _, what := range []string{object, marker} {
			e, err := o.Why(b.ctx, what)
			b.must(err)
			if waits := strings.Contains(text(&e), "while a backup of the undo window could need it"); waits != (backups < backup.Retained) {
				t.Errorf("after %d backups:\n%s", backups, text(&e))
			}
		}
		_, err := restore.BackUp(b.ctx, b.cluster)
		b.must(err)
	}
}

func TestWhyAnObjectIsLeftOverFromBeforeARestore(t *testing.T) {
	synctest.Test(t, testWhyAnObjectIsLeftOverFromBeforeARestore)
}

func testWhyAnObjectIsLeftOverFromBeforeARestore(t *testing.T) {
	b := newBench(t)
	o := b.open()
	object := keys.Settled{Bucket: "b", Stream: 7, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 9}).Key()
	for want, restored := range map[string]format.Restored{
		"left over from before a restore: it goes": {Generation: 1, Rev: 8},
		"stays until you delete it":                {Generation: 1, Rev: 8, Lossy: true},
		"no index entry and no task names it":      {Generation: 1, Rev: 9}, // The backup has its intent.
	} {
		restored.At = cluster.WallClock()
		b.put(core.Put(keys.Restored(2), restored.Encode()))
		if e, err := o.Why(b.ctx, object); err != nil || !strings.Contains(text(&e), want) {
			t.Errorf("no %q (%v):\n%s", want, err, text(&e))
		}
	}
	const minute = core.Ms(60_000)
	now := cluster.WallClock()
	b.put(core.Put(keys.Restored(2), format.Restored{Generation: 1, Rev: 8, At: now}.Encode()))
	o.Dials.OrphanGrace = 60 * minute
	for _, window := range []core.Ms{10 * minute, 600 * minute} {
		o.Dials.ReadGrace = window
		e, err := o.Why(b.ctx, object)
		if err != nil {
			t.Fatal(err)
		}
		if got := core.Ms(e.Life.Lives[0].To) - now; got < max(window, o.Dials.OrphanGrace) {
			t.Errorf("with an undo window of %d ms the object goes after %d ms:\n%s", window, got, text(&e))
		}
	}
}

func TestStatusReportsATaskThatKeepsFailing(t *testing.T) {
	var works []auditlog.Work
	if err := json.Unmarshal([]byte(`[
		{"process":"ended","failures":[{"what":"old"}]},
		{"process":"runs","failures":[{"what":"not pruned","why":"denied"},{"what":"new","since_ms":99000}]}]`), &works); err != nil {
		t.Fatal(err)
	}
	s := Status{At: 100_000, Auditors: []Auditor{{Name: "runs"}}}
	s.judgeTasks(works)
	if len(s.Reasons) != 1 || !strings.Contains(s.Reasons[0], "not pruned: denied") {
		t.Errorf("%q", s.Reasons)
	}
}
