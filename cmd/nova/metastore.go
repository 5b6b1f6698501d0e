package main

import (
	"context"
	"errors"
	"log/slog"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/daemon"
	"nova/prod/exec"
	"nova/prod/overview"
	"nova/prod/pgmeta"
)

// metastore is where a cluster's rows are: in an etcd, in the one inside nova serve, or in PostgreSQL.
type metastore interface {
	// check refuses bad flags.
	check() error
	// quota is in bytes.
	quota() int64
	// connect fails unless the metastore answers. done closes the connections.
	connect(ctx context.Context, log *slog.Logger) (_ exec.MeasuredDatabase, done func() error, err error)
	// refuseCopy refuses a copy whose original runs. The copy would take over, and end it.
	refuseCopy(ctx context.Context, cfg daemon.Config) error
	// observe enters the metastore into an overview, which itself reports one that does not answer.
	observe(cfg *overview.Config) (done func(), err error)
}

// metastore returns the one that the parsed flags choose.
func (c *clusterFlags) metastore() metastore {
	switch {
	case c.given != nil:
		return c.given.metastore(c.prefix)
	case c.served != nil:
		return c.served
	case c.postgres.url != "":
		return &c.postgres
	}
	return &c.etcdFlags
}

// database connects to the metastore, if the command needs it.
func (c *clusterFlags) database(ctx context.Context, log *slog.Logger) (db exec.Database, done func() error, err error) {
	if !c.withoutEtcd {
		db, done, err = c.metastore().connect(ctx, log)
	}
	if c.withoutEtcd || c.dryRestore && errors.Is(err, pgmeta.ErrNoSchema) {
		return noRows{}, keepOpen, nil
	}
	return db, done, err
}

// storedMembership reads the cluster's row. The id is empty if that is missing, or damaged: whoever opens
// the cluster refuses a damaged row.
func storedMembership(ctx context.Context, db exec.Database) (format.Membership, error) {
	page, err := db.Rows(ctx, 0, keys.ClusterKey, keys.ClusterKey+"\x00", 1)
	for _, row := range page.Rows {
		if m, damaged := format.DecodeMembership(row.Val); damaged == nil {
			return m, nil
		}
	}
	return format.Membership{}, err
}

// keepOpen is the done of a database that has nothing to close, or another owner.
func keepOpen() error { return nil }

// noRows is an empty database, whose sessions can only be closed.
type noRows struct{}

func (noRows) Rows(context.Context, int64, string, string, int) (core.Reply, error) {
	return core.Reply{Outcome: core.OK}, nil
}
func (noRows) Count(context.Context, string, string) (int64, error) { return 0, nil }
func (noRows) Session(core.Ms, *slog.Logger) (exec.Session, error)  { return unusedSession{}, nil }

type unusedSession struct{ exec.Session }

func (unusedSession) Close(context.Context) error { return nil }
