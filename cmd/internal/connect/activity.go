package connect

import (
	"context"
	"log/slog"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/core/format"
	copies "nova/core/mirror"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/mirror"
)

// renewedWithin is longer than any process waits between two renewals of its lease.
const renewedWithin = 7 * time.Second

// Activity is mirror.Source.Activity. It knows nothing of a fleet's etcd.
func (c *ClusterFlags) Activity(ctx context.Context, cmd *cmdio.Call) mirror.Activity {
	var active bool
	var err error
	switch {
	case cmd.Target.Dir != "" && !cmd.Target.IsDev():
		active, err = datadir.IsRunning(cmd.Target.Dir)
	case c.Postgres.URL != "":
		active, err = c.Postgres.isInUse(ctx)
	default:
		return mirror.ActivityUnknown
	}
	switch {
	case err != nil:
		return mirror.ActivityUnknown
	case active:
		return mirror.Active
	}
	return mirror.Inactive
}

func (p *PostgresFlags) isInUse(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, postgresStatusWithin)
	defer cancel()
	db, err := p.observer().Open(ctx, slog.New(slog.DiscardHandler))
	if err != nil {
		return false, err
	}
	defer db.Close()
	return db.IsInUse(ctx, renewedWithin)
}

// observer opens the database only to read it.
func (p *PostgresFlags) observer() *PostgresFlags {
	observer := *p
	observer.observes = true
	return &observer
}

// Progress is mirror.Source.Progress.
func (c *ClusterFlags) Progress(ctx context.Context, of format.Cluster) (copies.Progress, error) {
	reader := *c
	reader.Postgres = *c.Postgres.observer()
	connecting, cancel := context.WithTimeout(ctx, postgresStatusWithin)
	defer cancel()
	db, done, err := reader.metastore().Connect(connecting, slog.New(slog.DiscardHandler))
	if err != nil {
		return copies.Progress{}, err
	}
	defer func() { _ = done() }() // It was only read.
	return cluster.ReadProgress(ctx, db, of)
}
