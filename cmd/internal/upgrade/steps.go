package upgrade

import (
	"context"
	"errors"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/wait"
)

func (r *run) checkStores(ctx context.Context) error {
	var failed error
	for _, s := range r.stores {
		failed = errors.Join(failed, s.BelongsTo(ctx, r.cluster.Identity().Cluster))
	}
	return failed
}

func (r *run) checkProcesses(ctx context.Context) error {
	if r.config.Migrating {
		return awaitNone(ctx, r.config, func(string) bool { return true }, "stop them, since format 0 is migrated offline")
	}
	return awaitNone(ctx, r.config, func(process string) bool { return format.KnownTo(process) < format.Newest() },
		"restart them with this release")
}

// switchRows is the step that cannot be undone: no older release starts after it. It begins the
// format after the finished one, so that the features of that one stay on.
func (r *run) switchRows(ctx context.Context) error {
	return r.changeCluster(ctx, func(m *format.Membership) {
		if m.Finished() < format.Newest() {
			m.Upgrade = format.Upgrade{To: m.Finished() + 1, Unfinished: true}
		}
	})
}

// finishFormat2 takes a cluster that came from format 0 or 1 on to format 3. It needs no second
// wait: the marks of the buckets have kept the releases of format 2 out as well.
func (r *run) finishFormat2(ctx context.Context) error {
	return r.changeCluster(ctx, func(m *format.Membership) {
		if m.Format() == format.Format2 {
			m.Upgrade = format.Upgrade{To: format.Format3, Unfinished: true}
		}
	})
}

// markBuckets keeps older releases out even on a snapshot of etcd from before the switch.
func (r *run) markBuckets(ctx context.Context) error {
	for _, s := range r.stores {
		if err := s.MarkFormat(ctx, r.cluster.Identity().Cluster, format.Newest()); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) awaitRequests(ctx context.Context) error {
	if r.Offline || !Needed(r.cluster.Identity()) {
		return nil
	}
	return wait.Sleep(ctx, time.Duration(r.cluster.Dials.RequestLife)*time.Millisecond)
}

func (r *run) finish(ctx context.Context) error {
	return r.changeCluster(ctx, func(m *format.Membership) { m.Upgrade.Unfinished = false })
}

// changeCluster rewrites the cluster's row, and the generation's row in the resulting format.
func (r *run) changeCluster(ctx context.Context, change func(*format.Membership)) error {
	ctx, cancel := context.WithTimeout(ctx, etcdWithin)
	defer cancel()
	for {
		m, at, err := r.cluster.ReadMembership(ctx)
		if err != nil {
			return err
		}
		if len(m.Stores) != len(r.cluster.Identity().Stores) {
			return errors.New("a bucket was added to the cluster meanwhile")
		}
		change(&m)
		applied, err := r.session.Commit(ctx, core.If(at), core.Put(keys.ClusterKey, m.Encode()),
			core.Put(keys.GenerationKey, format.EncodeGeneration(r.cluster.Generation, m.Format())))
		if applied || err != nil {
			return err
		}
	}
}
