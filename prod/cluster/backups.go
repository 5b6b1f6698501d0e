package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
)

// RunToVerdict runs a machine that needs no row to its verdict.
func (c *Buckets) RunToVerdict(ctx context.Context, step func(core.Turn, *core.Env) core.Verdict) (core.Verdict, error) {
	h, err := c.BucketHost()
	if err != nil {
		return core.Working, err
	}
	defer h.EndAsCrash() // It holds no lease.
	return h.RunToVerdict(ctx, step)
}

// runBackup runs a machine that takes a backup to its verdict.
func (c *Cluster) runBackup(ctx context.Context, step func(core.Turn, *core.Env) core.Verdict) (core.Verdict, error) {
	h, err := c.BackupHost(c.Log)
	if err != nil {
		return core.Working, err
	}
	defer h.EndAsCrash() // It holds no lease.
	return h.RunToVerdict(ctx, step)
}

// BackupTries is how often a command begins a backup that fails.
const BackupTries = 3

// TakeBackup is for commands. Only the backups of auditors and restores drop or reorder buckets.
func (c *Cluster) TakeBackup(ctx context.Context) (*backup.Backup, error) {
	if err := c.AwaitFirstCheck(ctx); err != nil {
		return nil, fmt.Errorf("back the metastore up: %w", err)
	}
	for try := 1; ; try++ {
		known, err := c.NewestManifest(ctx) // Missing or damaged backups must not prevent a new one.
		if errors.Is(err, ErrStoreUnavailable) {
			if try == BackupTries {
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
		case v == core.Broken || try == BackupTries:
			return nil, c.Incidents.Explain(errors.New("back the metastore up: " + m.Why))
		}
	}
}

// BeginBackups takes as many backups as are retained, so that garbage can go at once.
func (c *Cluster) BeginBackups(ctx context.Context) error {
	for range backup.Retained {
		if _, err := c.TakeBackup(ctx); err != nil {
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
	if last, _ := c.NewestManifest(ctx); last.Took > core.Ms(within.Milliseconds()) { // Without one, a backup is needed all the more.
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
		return c.Incidents.Explain(errors.New(k.Why))
	}
	return err
}

// ListBackups lists the whole backups in the standard stores that answer.
func (c *Buckets) ListBackups(ctx context.Context) (list backup.List, err error) {
	_, err = c.RunToVerdict(ctx, func(t core.Turn, e *core.Env) core.Verdict {
		if list.Run(t, e.Stores.ByClass[core.Standard]) {
			return core.Done
		}
		return core.Working
	})
	if err == nil && list.Answered == 0 {
		err = c.Incidents.Explain(fmt.Errorf("list the backups: no standard store answers: %w", ErrStoreUnavailable))
	}
	return list, err
}

func (c *Buckets) ReadManifest(ctx context.Context, b keys.Backup) (m format.Manifest, err error) {
	var read backup.Read
	v, err := c.RunToVerdict(ctx, func(t core.Turn, e *core.Env) (v core.Verdict) {
		m, v = read.Manifest(t, e.Stores.ByClass[core.Standard], b)
		return v
	})
	if err == nil && v == core.Again {
		return m, c.Incidents.Explain(ReadError(v, b.Manifest()))
	}
	return m, cmp.Or(err, ReadError(v, b.Manifest()))
}

var (
	ErrStoreUnavailable = errors.New("a store is unavailable")
	ErrNoIntactCopy     = errors.New("missing or damaged in every standard store")
)

// ReadError explains the verdict of a backup.Read.
func ReadError(v core.Verdict, key string) error {
	switch v {
	case core.Done:
		return nil
	case core.Broken:
		return fmt.Errorf("%s is %w", key, ErrNoIntactCopy)
	default:
		return fmt.Errorf("%s cannot be read: %w", key, ErrStoreUnavailable)
	}
}
