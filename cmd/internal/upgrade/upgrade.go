// Package upgrade is `nova upgrade`: admin.Upgrade, and the migration from format 0.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"nova/cmd/internal/format0/migrate"
	"nova/cmd/internal/format0/stored"
	"nova/core/keys"
	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/records"
)

// Options say how to upgrade.
type Options struct {
	admin.UpgradeOptions
	// Name is the name that a cluster of format 0 gets; "" is LocalName.
	Name string
	// AcceptLost lets the migration from format 0 give up records that cannot be read.
	AcceptLost bool
	// Sync makes objects durable before the migration deletes their sources; nil: the store does.
	Sync func()
}

// maxRuns bounds how often Run begins the steps.
const maxRuns = 4

// Run upgrades a cluster. It may be interrupted anywhere, and finishes when it is
// run again. It does that itself after a late answer or a lost lock, for which a stall of two seconds
// is enough in a data directory. The new run's lock keeps the late writes of a migration out.
func Run(ctx context.Context, c cluster.Config, o Options) error {
	for n := 1; ; n++ {
		err := admin.Upgrade(ctx, c, o.UpgradeOptions)
		if errors.Is(err, cluster.ErrFormat0) {
			err = fromFormat0(ctx, c, o)
		}
		if err == nil {
			return nil
		}
		stalled := errors.Is(err, records.ErrUndecided) || errors.Is(err, migrate.ErrLostLock)
		if !stalled || n == maxRuns || ctx.Err() != nil {
			return fmt.Errorf("%w; then run %s again", err, c.Spell.Command("nova upgrade"))
		}
		o.Report(fmt.Sprintf("begin again, because a write was not confirmed in time (%v)", err))
		o.Offline = false // A DELETE of the failed run may be in flight, for a key that the next run writes again.
	}
}

// fromFormat0 checks that a cluster can be migrated, gives it the identity that format 0 lacks, and upgrades it.
func fromFormat0(ctx context.Context, c cluster.Config, o Options) error {
	c.Upgrading = true
	for class, names := range c.Buckets {
		c.Buckets[class] = slices.DeleteFunc(slices.Clone(names), func(b string) bool { return slices.Contains(o.LostBuckets, b) })
	}
	if err := cluster.AwaitStopped(ctx, c.Meta, &c.Dials); err != nil {
		return err
	}
	how := migrate.Options{AcceptLost: o.AcceptLost, Report: o.Report, Sync: o.Sync}
	if err := migrate.Check(ctx, c, how); err != nil {
		return fmt.Errorf("nova upgrade has changed nothing: %w", err)
	}
	row, err := stored.Rows{Meta: c.Meta}.Get(ctx, keys.ClusterKey)
	if err != nil {
		return err
	}
	identity := cluster.InitOptions{Name: o.Name, Beside: true} // Other clusters may have come to its buckets since.
	if row.Rev == 0 {
		identity.Name = cmp.Or(o.Name, LocalName)
	}
	if _, err := cluster.Init(ctx, c, identity); err != nil {
		return err
	}
	o.Migrate = func(ctx context.Context, on *cluster.Cluster, session *star.Session) error {
		return migrate.Run(ctx, c, on, session, how)
	}
	return admin.Upgrade(ctx, c, o.UpgradeOptions)
}

// Local prepares the cluster of a data directory, whose stores were just started: it makes the
// cluster if there is none, unless refuseNew says why not, and upgrades it if that is needed.
func Local(ctx context.Context, c cluster.Config, refuseNew error, report func(line string)) error {
	identity := cluster.InitOptions{Name: LocalName, RefuseNew: refuseNew}
	_, err := cluster.Init(ctx, c, identity)
	if !errors.Is(err, cluster.ErrOldFormat) {
		return err
	}
	if err := Run(ctx, c, Options{UpgradeOptions: admin.UpgradeOptions{Offline: true, Report: report}, Sync: SyncFiles}); err != nil {
		return err
	}
	_, err = cluster.Init(ctx, c, identity)
	return err
}

// SyncFiles is the Sync of a data directory: the embedded S3 server does not sync its files.
func SyncFiles() { syscall.Sync() }

// LocalName is the name of the cluster in a data directory.
const LocalName = "local"
