package auditor

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/restore"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// backupTasks runs the machines of the backups in one auditor. Their failures go to the log, and by
// the diary to nova status. A machine that begins anew inherits the failures of the last one.
type backupTasks struct {
	c      *cluster.Cluster
	diary  *auditlog.Log
	log    *slog.Logger
	keeper backup.Keeper
	sweep  restore.Sweep
}

// backupTask is what is said of a task when it begins to fail, and when that is over.
type backupTask struct{ fails, recovers string }

var (
	takingBackups  = backupTask{"backups of the metastore fail, and garbage stays until they succeed", "backups of the metastore succeed again"}
	copyingBackups = backupTask{"backups of the metastore do not reach every standard bucket", "backups of the metastore leave no bucket out any more"}
	pruningBackups = backupTask{"old backups and the old change log are not pruned, and pile up", "old backups are pruned again"}
	sweeping       = backupTask{"what a restore has left behind is not deleted", "the sweep after a restore no longer fails"}
)

func (b *backupTasks) newKeeper(e *core.Env, _ *slog.Logger) driver.StepFunc {
	k := &b.keeper
	*k = backup.Keeper{ClusterID: b.c.Identity().ID, Why: k.Why, Missed: k.Missed, Unpruned: k.Unpruned}
	return func(t core.Turn) bool {
		k.Size = b.c.Pressure.Space().InUse
		done := k.Step(t, e)
		b.c.Auditing.BackupOvertaken.Store(k.Overtaken())
		b.report(takingBackups, k.Why)
		b.report(copyingBackups, b.blame(k.Missed, "cannot be listed or written"))
		b.report(pruningBackups, b.blame(k.Unpruned, "fails to list or to delete them: check its policy, and that it expires delete markers"))
		return done
	}
}

func (b *backupTasks) newSweep(e *core.Env, _ *slog.Logger) driver.StepFunc {
	b.sweep = restore.Sweep{Failed: b.sweep.Failed}
	return func(t core.Turn) bool {
		done, why := b.sweep.Step(t, e), ""
		if b.sweep.Failed {
			why = fmt.Sprintf("%s fails to list or to delete objects or uploads: check its policy", b.c.NameStore(e.Stores.Home(core.Standard)))
		}
		b.report(sweeping, why)
		return done
	}
}

// blame names the first of some stores that is not retired, or returns "".
func (b *backupTasks) blame(stores []core.Store, fault string) string {
	i := slices.IndexFunc(stores, func(s core.Store) bool { return !b.c.IsRetired(s) })
	if i < 0 {
		return ""
	}
	return b.c.NameStore(stores[i]) + " " + fault
}

// report takes why a task fails; "": it does not.
func (b *backupTasks) report(task backupTask, why string) {
	switch changed := b.diary.SetFailure(task.fails, why); {
	case changed && why != "":
		b.log.Warn(task.fails, "why", b.c.Incidents.Explain(errors.New(why)))
	case changed:
		b.log.Info(task.recovers)
	}
}

// end reports a failure that lasts as long as the auditor.
func (b *backupTasks) end(what string, err error) {
	b.log.Error(what, "err", err)
	b.diary.SetFailure(what, "restart the process")
}
