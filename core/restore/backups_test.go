package restore

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
)

func (c *cluster) emptyPrefix() { c.Land(core.Txn(core.DelRange(backup.FirstKey, backup.EndKey))) }

func TestABackupLeavesAnEmptiedPrefixAlone(t *testing.T) {
	c := newCluster(t)
	before := c.keysUnder("")
	c.fails = func(op *core.Op) bool {
		if op.Kind == core.KTxn && c.HasRow(keys.ClusterKey) {
			c.emptyPrefix()
		}
		return false
	}
	if v := c.run(false, new(backup.Backup).Step); v != core.Again || c.Meta.Len() > 0 || !slices.Equal(c.keysUnder(""), before) {
		t.Errorf("the backup ends %s, and leaves %d rows and the objects %q", v, c.Meta.Len(), c.keysUnder(""))
	}
}

func TestTheRowsOfAnotherClusterAreNotBackedUp(t *testing.T) {
	c := newCluster(t)
	before, keeper := c.keysUnder(keys.ManifestsPrefix), backup.Keeper{ClusterID: "another"}
	if c.runFor(2*c.Dials.BackupEvery, keeper.Step); keeper.Why == "" || !slices.Equal(c.keysUnder(keys.ManifestsPrefix), before) {
		t.Error("the keeper takes a backup")
	}
}

func TestAnEmptiedPrefixIsNotTakenForLogged(t *testing.T) {
	c := newCluster(t)
	c.emptyPrefix()
	var flush backup.Flush
	c.must(false, func(t core.Turn, e *core.Env) core.Verdict {
		if flush.Step(t, e, c.Now) {
			return core.Done
		}
		return core.Working
	})
	if flush.Logged {
		t.Error("the flush says that every change is in the log")
	}
}

func TestABackupConfirmsItsGenerationAgainBeforeARetry(t *testing.T) {
	for _, prefix := range []string{keys.LogsPrefix, keys.ManifestsPrefix} {
		c, hung := newCluster(t), false
		c.fails = func(op *core.Op) bool {
			if !hung && strings.HasPrefix(op.Key, prefix) {
				c.Now, hung = c.Now+c.Dials.RequestLife, true
			}
			return false
		}
		var b backup.Backup
		if v := c.run(false, b.Step); v != core.Done {
			t.Errorf("after a late write below %s the backup ends %s: %s", prefix, v, b.Why)
		}
		c.fails = func(op *core.Op) bool { return strings.HasPrefix(op.Key, prefix) }
		if v := c.run(false, new(backup.Backup).Step); v != core.Again {
			t.Errorf("without writes below %s the backup ends %s", prefix, v)
		}
	}
}

func TestAStoreThatMissesBackupsKeepsOne(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 3)
	c.fails = func(op *core.Op) bool {
		return op.Kind == core.KCreate && op.Store == "a" && strings.HasPrefix(op.Key, keys.PartsPrefix)
	}
	c.runFor(4*c.Dials.BackupEvery, new(backup.Keeper).Step)
	c.emptyPrefix()
	c.fails = nil
	if report, v := c.restore(Order{Lost: []core.Store{"b"}}); v != core.Done || c.end(id) != 3 {
		t.Errorf("the restore ends %s with %d of 3 records: %+v", v, c.end(id), report)
	}
}

func TestAnyAuditorTakesAnOverdueBackup(t *testing.T) {
	c := newCluster(t)
	for name := "faulty"; duty.HoldsFirstShard(c.Land(duty.ScanAuditors()).Rows, c.Process); name += "x" {
		c.Land(core.Txn(core.Put(keys.Auditor(name), "")))
	}
	before := c.keysUnder(keys.ManifestsPrefix)
	if c.runFor(6*c.Dials.BackupEvery, new(backup.Keeper).Step); !slices.Equal(c.keysUnder(keys.ManifestsPrefix), before) {
		t.Error("it takes a backup that is not overdue")
	}
	if c.runFor(4*c.Dials.BackupEvery, new(backup.Keeper).Step); slices.Equal(c.keysUnder(keys.ManifestsPrefix), before) {
		t.Error("it takes no backup")
	}
}

// On R2 and with --s3-single-put, PartMin exceeds what a restore reads.
func TestPartsAreSmallWhateverTheDials(t *testing.T) {
	c := newCluster(t)
	c.Dials.PartMin = 2 * format.MaxSealed
	const rows = 34 // of 1 MiB, in one page
	for i := range rows {
		c.Land(core.Txn(core.Put(keys.Basin(strconv.Itoa(i)), strings.Repeat("v", 1<<20))))
	}
	const want = rows + 3 // with those of every cluster
	var b backup.Backup
	if c.must(false, b.Step); b.Manifest.Parts != 3 || b.Manifest.Rows != want {
		t.Errorf("%d rows are in %d parts, want %d in 3", b.Manifest.Rows, b.Manifest.Parts, want)
	}
	c.restoreWith()
	for i := range rows {
		if !c.HasRow(keys.Basin(strconv.Itoa(i))) {
			t.Errorf("row %d is not restored", i)
		}
	}
}

func TestABackupLogsWhatNobodyWaitsFor(t *testing.T) {
	c := newCluster(t)
	before := len(c.keysUnder(keys.LogsPrefix))
	c.must(false, new(backup.Backup).Step)
	if left := c.Keys(keys.ChangePrefix); len(left) > 0 || len(c.keysUnder(keys.LogsPrefix)) == before {
		t.Errorf("the backup has not logged its stamp; the rows %q are left", left)
	}
}
