package upgrade

import (
	"cmp"
	"context"
	"fmt"

	"nova/cmd/internal/format0/migrate"
	"nova/cmd/internal/format0/stored"
	"nova/core/keys"
	"nova/prod/daemon"
)

// openFormat0 checks that a cluster can be migrated, gives it the identity that format 0 lacks,
// and opens it.
func (r *run) openFormat0(ctx context.Context) (*daemon.Cluster, error) {
	r.config.Migrating = true
	if err := r.checkProcesses(ctx); err != nil {
		return nil, err
	}
	if err := migrate.Check(ctx, r.config, r.migrateOptions()); err != nil {
		return nil, fmt.Errorf("nova upgrade has changed nothing: %w", err)
	}
	row, err := stored.Rows{Meta: r.config.Meta}.Get(ctx, keys.ClusterKey)
	if err != nil {
		return nil, err
	}
	identity := daemon.InitOptions{Name: r.Name, Beside: true} // Other clusters may have come to its buckets since.
	if row.Rev == 0 {
		identity.Name = cmp.Or(r.Name, LocalName)
	}
	if _, err := daemon.Init(ctx, r.config, identity); err != nil {
		return nil, err
	}
	return daemon.Open(ctx, r.config)
}

func (r *run) migrate(ctx context.Context) error {
	if !r.config.Migrating {
		return nil
	}
	return migrate.Run(ctx, r.config, r.cluster, r.session, r.migrateOptions())
}

func (r *run) migrateOptions() migrate.Options {
	return migrate.Options{AcceptLost: r.AcceptLost, Report: r.Report, Sync: r.Sync}
}
