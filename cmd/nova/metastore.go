package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/prod/etcdmeta"
	"nova/prod/exec"
	"nova/prod/pgmeta"
)

// chooseMetastore leaves a command one metastore. A flag overrides the variable of another, so that
// a restore can move a cluster. Any other mixture is refused.
func chooseMetastore(c *cobra.Command) error {
	f := c.Flags()
	if f.Lookup("postgres") == nil {
		return nil
	}
	for _, other := range []string{"data", "etcd"} {
		if !hasValue(f, "postgres") || !hasValue(f, other) {
			continue
		}
		overridden := other
		if setByVariable(c, "postgres") {
			overridden = "postgres"
		}
		// Whoever gives a server NOVA_POSTGRES counts on failover.
		if setByVariable(c, "postgres") == setByVariable(c, other) || overridden == "postgres" && c.Name() == "serve" {
			return usage(c, fmt.Errorf("--postgres (NOVA_POSTGRES) and --%s (%s) are both set, and a cluster has one metastore: unset one", other, variable(other)))
		}
		if err := f.Set(overridden, ""); err != nil {
			return err
		}
	}
	return cmp.Or(refuseUnusedFlags(c), applyBucketFlag(c))
}

func hasValue(f *pflag.FlagSet, name string) bool {
	return f.Changed(name) && strings.Trim(f.Lookup(name).Value.String(), "[]") != ""
}

// refuseUnusedFlags refuses the flags of the other metastore. An ignored prefix or schema would lead to
// the wrong cluster.
func refuseUnusedFlags(c *cobra.Command) (err error) {
	unused, why := "postgres-", "needs --postgres"
	if hasValue(c.Flags(), "postgres") {
		unused, why = "etcd-", "does not apply with --postgres: see the flags that begin with --postgres-"
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if strings.HasPrefix(f.Name, unused) && !setByVariable(c, f.Name) {
			err = usage(c, fmt.Errorf("--%s %s", f.Name, why))
		}
	})
	return err
}

func (c *clusterFlags) checkMetastore() error {
	if c.postgres.chosen() {
		return c.postgres.check()
	}
	return c.check()
}

// quota is the metastore's, in bytes.
func (c *clusterFlags) quota() int64 {
	if c.postgres.chosen() {
		return c.postgres.quotaMiB << 20
	}
	return c.quotaMiB << 20
}

// metastore connects to etcd or PostgreSQL. done closes the connections.
func (c *clusterFlags) metastore(ctx context.Context, log *slog.Logger) (_ exec.Database, done func() error, err error) {
	if c.withoutEtcd {
		db := unconnected(ctx)
		return db, db.Client.Close, nil
	}
	if !c.postgres.chosen() {
		etcd, err := c.connect(ctx, log)
		if err != nil {
			return nil, nil, err
		}
		return etcdmeta.Database{Client: etcd, Prefix: c.prefix}, etcd.Close, nil
	}
	err = c.postgres.connect(ctx, log)
	if c.dryRestore && errors.Is(err, pgmeta.ErrNoSchema) {
		db := unconnected(ctx)
		return absentSchema{db}, db.Client.Close, nil
	}
	return c.postgres.db, func() error { c.postgres.close(); return nil }, err
}

// unconnected is a database whose sessions must send nothing.
func unconnected(ctx context.Context) etcdmeta.Database {
	return etcdmeta.Database{Client: clientv3.NewCtxClient(ctx)}
}

// absentSchema has no rows. That is all that the dry run of a restore asks, so it need not make the schema.
type absentSchema struct{ exec.Database }

func (absentSchema) Rows(context.Context, int64, string, string, int) (core.Reply, error) {
	return core.Reply{Outcome: core.OK}, nil
}

func (absentSchema) Count(context.Context, string, string) (int64, error) { return 0, nil }
