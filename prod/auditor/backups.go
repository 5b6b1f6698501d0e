package auditor

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/auditlog"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/gate"
)

// keepBackups runs an auditor's backup.Keeper and restore.Sweep until ctx ends.
func keepBackups(ctx context.Context, c *cluster.Cluster, auditor *cluster.Host, diary *auditlog.Log, idleEvery time.Duration, log *slog.Logger) {
	c.Gate.ExpectBackups()
	tasks := &backupTasks{c: c, diary: diary, log: log}
	own, err := c.BackupHost(log)
	if err != nil {
		tasks.end("this auditor takes no backups", err)
		return
	}
	defer own.EndAsCrash()
	gated, err := c.OperatorHost("sweep", auditor.Counters, log)
	if err != nil {
		tasks.end("this auditor takes no backups", err)
		return
	}
	defer gated.EndAsCrash()
	keep := func(h *cluster.Host, machine func(*core.Env, *slog.Logger) driver.StepFunc) {
		err := gate.ErrReconnected
		for errors.Is(err, gate.ErrReconnected) {
			err = h.Run(ctx, machine(&auditor.Env, log))
		}
		if errors.Is(err, driver.ErrBrokenMachine) {
			tasks.end("a machine of the backups has failed: this is a bug", err)
		}
	}
	var both sync.WaitGroup
	keeper := tasks.newKeeper
	if idleEvery > 0 {
		pace := &backupPace{idleEvery: idleEvery, busyFor: busyBackups * time.Duration(c.Dials.BackupEvery) * time.Millisecond, wake: own.Driver.Nudge}
		keeper = pace.apply(keeper)
		both.Go(func() { auditor.Session.Watch(ctx, "due/", keys.PrefixEnd("due/"), pace.markerWritten) })
	}
	both.Go(func() { keep(own, keeper) })
	both.Go(func() { keep(gated, tasks.newSweep) })
	both.Wait()
}
