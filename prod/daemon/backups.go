package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/auditlog"
	"nova/prod/driver"
	"nova/prod/gate"
)

// runInBuckets runs a machine that needs no row to its verdict.
func (c *Buckets) runInBuckets(ctx context.Context, step func(core.Turn, *core.Env) core.Verdict) (core.Verdict, error) {
	h, err := c.BucketHost()
	if err != nil {
		return core.Working, err
	}
	defer h.endAsCrash() // It holds no lease.
	return h.RunToVerdict(ctx, step)
}

// runBackup runs a machine that takes a backup to its verdict.
func (c *Cluster) runBackup(ctx context.Context, step func(core.Turn, *core.Env) core.Verdict) (core.Verdict, error) {
	h, err := c.BackupHost(c.Log)
	if err != nil {
		return core.Working, err
	}
	defer h.endAsCrash() // It holds no lease.
	return h.RunToVerdict(ctx, step)
}

// backupTries is how often a command begins a backup that fails.
const backupTries = 3

// takeBackup is for commands. Only the backups of auditors and restores drop or reorder buckets.
func (c *Cluster) takeBackup(ctx context.Context) (*backup.Backup, error) {
	if err := c.awaitFirstCheck(ctx); err != nil {
		return nil, fmt.Errorf("back the metastore up: %w", err)
	}
	for try := 1; ; try++ {
		known, err := c.newestManifest(ctx) // Missing or damaged backups must not prevent a new one.
		if errors.Is(err, errStoreUnavailable) {
			if try == backupTries {
				return nil, fmt.Errorf("back the metastore up: %w", err)
			}
			continue
		}
		m := backup.Backup{ClusterID: c.identity.ID, Known: known.Stores}
		switch v, err := c.runBackup(ctx, m.Step); {
		case err != nil:
			return nil, fmt.Errorf("back the metastore up: %w", err)
		case v == core.Done:
			return &m, nil
		case v == core.Broken || try == backupTries:
			return nil, c.incidents.Explain(errors.New("back the metastore up: " + m.Why))
		}
	}
}

// BeginBackups takes as many backups as are retained, so that garbage can go at once.
func (c *Cluster) BeginBackups(ctx context.Context) error {
	for range backup.Retained {
		if _, err := c.takeBackup(ctx); err != nil {
			return err
		}
	}
	return nil
}

// LastBackup takes a backup and prunes, for a server that has stopped its stars and auditors. So a restore
// has nothing to replay. It does nothing if the previous backup took longer than this one may.
func (c *Cluster) LastBackup(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if last, _ := c.newestManifest(ctx); last.Took > core.Ms(within.Milliseconds()) { // Without one, a backup is needed all the more.
		return nil
	}
	k := backup.Keeper{ClusterID: c.identity.ID}
	_, err := c.runBackup(ctx, func(t core.Turn, e *core.Env) core.Verdict {
		if k.Once(t, e) {
			return core.Done
		}
		return core.Working
	})
	if err == nil && k.Why != "" {
		return c.incidents.Explain(errors.New(k.Why))
	}
	return err
}

// listBackups lists the whole backups in the standard stores that answer.
func (c *Buckets) listBackups(ctx context.Context) (list backup.List, err error) {
	_, err = c.runInBuckets(ctx, func(t core.Turn, e *core.Env) core.Verdict {
		if list.Run(t, e.Stores.ByClass[core.Standard]) {
			return core.Done
		}
		return core.Working
	})
	if err == nil && list.Answered == 0 {
		err = c.incidents.Explain(fmt.Errorf("list the backups: no standard store answers: %w", errStoreUnavailable))
	}
	return list, err
}

func (c *Buckets) readManifest(ctx context.Context, b keys.Backup) (m format.Manifest, err error) {
	var read backup.Read
	v, err := c.runInBuckets(ctx, func(t core.Turn, e *core.Env) (v core.Verdict) {
		m, v = read.Manifest(t, e.Stores.ByClass[core.Standard], b)
		return v
	})
	if err == nil && v == core.Again {
		return m, c.incidents.Explain(readError(v, b.Manifest()))
	}
	return m, cmp.Or(err, readError(v, b.Manifest()))
}

var (
	errStoreUnavailable = errors.New("a store is unavailable")
	errNoIntactCopy     = errors.New("missing or damaged in every standard store")
)

// readError explains the verdict of a backup.Read.
func readError(v core.Verdict, key string) error {
	switch v {
	case core.Done:
		return nil
	case core.Broken:
		return fmt.Errorf("%s is %w", key, errNoIntactCopy)
	default:
		return fmt.Errorf("%s cannot be read: %w", key, errStoreUnavailable)
	}
}

// keepBackups runs an auditor's backup.Keeper and restore.Sweep until ctx ends.
func keepBackups(ctx context.Context, c *Cluster, auditor *Host, diary *auditlog.Log, idleEvery time.Duration, log *slog.Logger) {
	c.Gate.ExpectBackups()
	tasks := &backupTasks{c: c, diary: diary, log: log}
	own, err := c.BackupHost(log)
	if err != nil {
		tasks.end("this auditor takes no backups", err)
		return
	}
	defer own.endAsCrash()
	gated, err := c.OperatorHost("sweep", auditor.Counters, log)
	if err != nil {
		tasks.end("this auditor takes no backups", err)
		return
	}
	defer gated.endAsCrash()
	keep := func(h *Host, machine func(*core.Env, *slog.Logger) driver.StepFunc) {
		err := gate.ErrReconnected
		for errors.Is(err, gate.ErrReconnected) {
			err = h.Run(ctx, machine(&auditor.env, log))
		}
		if errors.Is(err, driver.ErrBrokenMachine) {
			tasks.end("a machine of the backups has failed: this is a bug", err)
		}
	}
	var both sync.WaitGroup
	keeper := tasks.newKeeper
	if idleEvery > 0 {
		pace := &backupPace{idleEvery: idleEvery, busyFor: busyBackups * time.Duration(c.Dials.BackupEvery) * time.Millisecond, wake: own.driver.Nudge}
		keeper = pace.apply(keeper)
		both.Go(func() { auditor.meta.Watch(ctx, "due/", keys.PrefixEnd("due/"), pace.markerWritten) })
	}
	both.Go(func() { keep(own, keeper) })
	both.Go(func() { keep(gated, tasks.newSweep) })
	both.Wait()
}
