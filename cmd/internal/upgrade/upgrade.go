// Package upgrade switches a cluster to the newest format: it is `nova upgrade`.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"nova/cmd/internal/format0/migrate"
	"nova/core/format"
	"nova/prod/daemon"
	"nova/prod/s3store"
)

// Options say how to upgrade.
type Options struct {
	// Offline says that the caller has just started the stores, as nova dev does: no request of an
	// old process can be in flight.
	Offline bool
	// Name is the name that a cluster of format 0 gets; "" is LocalName.
	Name string
	// AcceptLost lets the migration from format 0 give up records that cannot be read.
	AcceptLost bool
	// LostBuckets are gone for good, and are not marked. Only format 3 can retire them.
	LostBuckets []string
	// Sync makes objects durable before the migration deletes their sources; nil: the store does.
	Sync func()
	// Report takes a line for the operator before each step.
	Report func(line string)
}

// run is one run of the steps.
type run struct {
	Options
	config  daemon.Config
	cluster *daemon.Cluster
	session *daemon.Session
	stores  []*s3store.Store // all of the cluster's, also those that the flags leave out
}

// steps is the upgrade to the newest format. Every step is repeatable: each run takes all of them.
var steps = []struct {
	name string
	do   func(*run, context.Context) error
}{
	{"check that every store answers", (*run).checkStores},
	{"check that no old process is registered", (*run).checkProcesses},
	{"switch the format in the metastore", (*run).switchRows},
	{"mark the buckets", (*run).markBuckets},
	{"wait for requests of old processes to expire", (*run).awaitRequests},
	{"check that no old process has started meanwhile", (*run).checkProcesses},
	{"migrate streams of format 0, if there are any", (*run).migrate},
	// From here on only new processes write.
	{"schedule the storage of earlier trims to be freed", (*run).armTrims},
	{"record that the features of format 2 are ready", (*run).finishFormat2},
	// Steps that prepare a feature of format 3 go here.
	{"take backups of the metastore", func(r *run, ctx context.Context) error { return r.cluster.BeginBackups(ctx) }},
	{"record that the upgrade is finished", (*run).finish},
}

// maxRuns bounds how often Run begins the steps.
const maxRuns = 4

// Run upgrades a cluster while it serves. It may be interrupted anywhere, and finishes when it is
// run again. It does that itself after a late answer or a lost lock, for which a stall of two seconds
// is enough in a data directory. The new run's lock keeps the late writes of a migration out.
func Run(ctx context.Context, c daemon.Config, o Options) error {
	for n := 1; ; n++ {
		err := runOnce(ctx, c, o)
		stalled := errors.Is(err, daemon.ErrUndecided) || errors.Is(err, migrate.ErrLostLock)
		if !stalled || n == maxRuns || ctx.Err() != nil {
			return err
		}
		o.Report(fmt.Sprintf("begin again, because a write was not confirmed in time (%v)", err))
		o.Offline = false // A DELETE of the failed run may be in flight, for a key that the next run writes again.
	}
}

func runOnce(ctx context.Context, c daemon.Config, o Options) (err error) {
	for class, names := range c.Buckets {
		c.Buckets[class] = slices.DeleteFunc(slices.Clone(names), func(b string) bool { return slices.Contains(o.LostBuckets, b) })
	}
	r := &run{Options: o, config: c}
	if r.cluster, err = daemon.Open(ctx, c); errors.Is(err, daemon.ErrFormat0) {
		r.cluster, err = r.openFormat0(ctx)
	}
	if err != nil {
		return err
	}
	defer r.cluster.Close()
	if r.session, err = r.cluster.NewSession(nil); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.session.Close(ctx)) }()
	endpoint, err := s3store.Connect(c.S3)
	if err != nil {
		return err
	}
	defer endpoint.Close()
	for _, name := range r.cluster.Identity().Stores {
		if r.cluster.Identity().IsRetired(name) || slices.Contains(o.LostBuckets, string(name)) {
			continue
		}
		s, err := endpoint.Store(name, c.Bucket(name))
		if err != nil {
			return err
		}
		r.stores = append(r.stores, s)
	}
	connected, cancel := r.session.UntilReconnection(ctx)
	defer cancel()
	for _, step := range steps {
		o.Report(step.name)
		if err := step.do(r, connected); err != nil {
			return fmt.Errorf("%s: %w; then run %s again",
				step.name, cmp.Or(context.Cause(connected), err), c.Spell.Command("nova upgrade"))
		}
	}
	return nil
}

// Needed reports whether Run has something left to do for a cluster.
func Needed(m format.Membership) bool { return m.Finished() < format.Newest() }

// Local prepares the cluster of a data directory, whose stores were just started: it makes the
// cluster if there is none, unless refuseNew says why not, and upgrades it if that is needed.
func Local(ctx context.Context, c daemon.Config, refuseNew error, report func(line string)) error {
	m, err := daemon.Init(ctx, c, daemon.InitOptions{Name: LocalName, RefuseNew: refuseNew})
	if errors.Is(err, daemon.ErrFormat0) || err == nil && Needed(m) {
		return Run(ctx, c, Options{Offline: true, Report: report, Sync: SyncFiles})
	}
	return err
}

// SyncFiles is the Sync of a data directory: the embedded S3 server does not sync its files.
func SyncFiles() { syscall.Sync() }

// LocalName is the name of the cluster in a data directory.
const LocalName = "local"
