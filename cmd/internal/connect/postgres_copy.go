package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta/postgres"
	"nova/prod/restore"
)

// RefuseCopy lets a database pass that has not moved, that running processes use, as after a failover, or
// whose cluster runs nowhere.
func (p *PostgresFlags) RefuseCopy(ctx context.Context, cfg cluster.Config) error {
	db := p.DB
	moved, err := db.HasMoved(ctx)
	if err != nil {
		return err
	}
	m, err := storedMembership(ctx, db)
	original := !moved || len(m.Stores) == 0
	if err == nil && !original {
		original, err = db.IsInUse(ctx, renewalWithin(&cfg.Dials))
	}
	switch {
	case err != nil:
		return err
	case original:
		markPlace(ctx, db, cfg.Log)
		return nil
	}
	return refuseIfRunningElsewhere(ctx, cfg, db, m) // Silence earns no mark: the command may not take over.
}

func renewalWithin(d *core.Dials) time.Duration {
	return max(time.Duration(d.SessionTTL)*time.Millisecond/2, 3*time.Second)
}

func markPlace(ctx context.Context, db *postgres.Database, log *slog.Logger) {
	if err := db.MarkPlace(ctx); err != nil {
		log.Warn("the database's place is not recorded, so the next start checks again whether it is a copy", "err", err)
	}
}

func refuseIfRunningElsewhere(ctx context.Context, cfg cluster.Config, db *postgres.Database, m format.Membership) error {
	if err := cluster.CheckBucket(ctx, cfg, m, ""); err != nil {
		return err
	}
	if err := cluster.CheckMetastore(ctx, cfg); errors.Is(err, gate.ErrSetBack) || errors.Is(err, gate.ErrSuperseded) {
		return err // An outdated database need not wait for its refusal.
	}
	cfg.Log.Warn("the database may have been copied or moved: checking that no server runs this cluster on another database, which takes up to 40 seconds")
	running, err := findRunning(ctx, cfg, m)
	if err != nil || len(running) == 0 {
		return err
	}
	if used, err := db.IsInUse(ctx, renewalWithin(&cfg.Dials)); err != nil || used { // They may have reconnected only now.
		return err
	}
	return fmt.Errorf("PostgreSQL (%s) is a copy, and its original still runs as %s: "+
		"use that database, or stop its servers first. A copy for tests needs its own copy of the bucket", db, running[0])
}

// findRunning asks in the first standard bucket that takes the question, so that a lost one prevents no start.
func findRunning(ctx context.Context, cfg cluster.Config, m format.Membership) (_ []string, failed error) {
	for _, bucket := range cfg.Buckets[core.Standard] {
		cfg.Buckets[core.Standard] = []string{bucket}
		running, err := restore.FindRunning(ctx, cfg, m)
		if err == nil {
			return running, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, fmt.Errorf("ask whether the cluster runs on another database: %w", failed)
}
