package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/star"
	"nova/prod/store"
)

// UpgradeOptions say how to upgrade.
type UpgradeOptions struct {
	// Offline says that the caller has just started the metastore: no request of an old process can be on its way there.
	Offline bool
	// LostBuckets are gone for good, and are not marked.
	LostBuckets []string
	// Migrate converts the streams of format 0; nil: there are none.
	Migrate func(context.Context, *cluster.Cluster, *star.Session) error
	// Report takes a line for the operator before each step.
	Report func(line string)
}

// upgrade is one run of the steps.
type upgrade struct {
	UpgradeOptions
	*cluster.Cluster
	session *star.Session
	buckets []*store.Store // all of the cluster's, also those that the flags leave out
}

// Upgrade takes a cluster to the newest format while none of its processes runs. It changes nothing until the
// metastore and every bucket have passed the checks of Open. It may be interrupted anywhere, and finishes when it is
// run again. Meanwhile Open returns ErrOldFormat.
func Upgrade(ctx context.Context, c cluster.Config, o UpgradeOptions) (err error) {
	m, err := cluster.StoredMembership(ctx, &c)
	if err != nil || (m.IsCurrent() && o.Migrate == nil) {
		return err
	}
	m.Adopt(&c.Dials) // Init applies other settings and buckets afterwards.
	for class, names := range c.Buckets {
		kept := slices.DeleteFunc(slices.Clone(names), func(b string) bool { return slices.Contains(o.LostBuckets, b) })
		if own := slices.DeleteFunc(slices.Clone(kept), func(b string) bool { return !slices.Contains(m.Stores, core.Store(b)) }); len(own) > 0 {
			kept = own
		}
		c.Buckets[class] = kept
	}
	c.Upgrading = true
	u := &upgrade{UpgradeOptions: o}
	u.Cluster, err = cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer u.Close()
	u.session, err = star.NewSession(u.Cluster, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, u.session.Close(ctx)) }()
	endpoint, err := store.Connect(c.S3)
	if err != nil {
		return err
	}
	defer endpoint.Close()
	for _, name := range m.Stores {
		if m.IsRetired(name) || slices.Contains(o.LostBuckets, string(name)) {
			continue
		}
		bucket, err := endpoint.Store(name, c.Bucket(name))
		if err != nil {
			return err
		}
		u.buckets = append(u.buckets, bucket)
	}
	return u.run(ctx)
}

// run takes all steps, each of which can be repeated.
func (u *upgrade) run(ctx context.Context) error {
	ctx, cancel := u.session.UntilReconnection(ctx)
	defer cancel()
	checkStopped := func(ctx context.Context) error { return cluster.AwaitStopped(ctx, u.Meta, &u.Dials) }
	for _, step := range []struct {
		name    string
		applies bool
		do      func(context.Context) error
	}{
		{"check that every store answers", true, u.checkStores},
		{"check that no process is registered", true, checkStopped},
		{"switch the format in the metastore", true, u.switchRows},
		{"mark the buckets", true, u.markBuckets},
		{"wait for requests of old processes to expire", !u.Offline, u.awaitRequests},
		{"check that no process has started meanwhile", true, checkStopped},
		{"migrate the streams of format 0", u.Migrate != nil, func(ctx context.Context) error { return u.Migrate(ctx, u.Cluster, u.session) }},
		{"schedule the storage of earlier trims to be freed", true, u.armTrims},
		{"take backups of the metastore", true, u.BeginBackups},
		{"record that the upgrade is finished", true, u.finish},
	} {
		if !step.applies {
			continue
		}
		u.Report(step.name)
		if err := step.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, cmp.Or(context.Cause(ctx), err))
		}
	}
	return nil
}

func (u *upgrade) checkStores(ctx context.Context) error {
	var failed error
	for _, bucket := range u.buckets {
		failed = errors.Join(failed, bucket.BelongsTo(ctx, u.Identity().Cluster))
	}
	if failed != nil {
		return failed
	}
	return u.AwaitFirstCheck(ctx)
}

// switchRows is the step that cannot be undone: no older release starts after it. It does not pass the gate, whose
// term an older release would call a foreign row if the switch then failed.
func (u *upgrade) switchRows(ctx context.Context) error {
	meta, err := u.Meta.Session(u.Dials.SessionTTL, u.Log) // It takes no lease.
	if err != nil {
		return err
	}
	return u.setFormat(ctx, format.Upgrade{To: format.Newest(), Unfinished: true}, func(ctx context.Context, writes ...core.Write) (bool, error) {
		reply, err := meta.Txn(ctx, writes)
		if reply.Outcome == core.Unknown {
			return false, nil // The row shows what has become of it.
		}
		return reply.Outcome == core.OK, err
	})
}

func (u *upgrade) finish(ctx context.Context) error {
	return u.setFormat(ctx, format.Upgrade{To: format.Newest()}, u.session.Commit)
}

// setFormat rewrites the rows of the cluster and of its generation, unless the upgrade has come so far already.
func (u *upgrade) setFormat(ctx context.Context, to format.Upgrade, commit func(context.Context, ...core.Write) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.StepWithin)
	defer cancel()
	for {
		m, at, err := u.ReadMembership(ctx)
		switch {
		case err != nil || m.Upgrade == to || m.IsCurrent():
			return err
		case m.ID != u.Identity().ID:
			return gate.ErrReplaced
		case len(m.Stores) != len(u.Identity().Stores):
			return errors.New("a bucket was added to the cluster meanwhile")
		}
		m.Upgrade = to
		applied, err := commit(ctx, core.If(at), core.Put(keys.ClusterKey, m.Encode()),
			core.Put(keys.GenerationKey, format.EncodeGeneration(u.Generation, m.Format())))
		if applied || err != nil {
			return err
		}
	}
}

// markBuckets keeps older releases out even on a snapshot of the metastore from before the switch.
func (u *upgrade) markBuckets(ctx context.Context) error {
	for _, bucket := range u.buckets {
		if err := bucket.MarkFormat(ctx, u.Identity().Cluster, format.Newest()); err != nil {
			return err
		}
	}
	return nil
}

func (u *upgrade) awaitRequests(ctx context.Context) error {
	return retry.Sleep(ctx, time.Duration(u.Dials.RequestLife)*time.Millisecond)
}

// armTrims brings the retention duty to every watermark. In format 1 a trim has no marker.
func (u *upgrade) armTrims(ctx context.Context) error {
	from, end := keys.TrimsRange()
	for {
		rows, more, err := u.session.Scan(ctx, from, end, core.TxnOps)
		if err != nil {
			return err
		}
		var markers []core.Write
		for _, row := range rows {
			from = row.Key + "\x00"
			if id, err := keys.ParseTrim(row.Key); err == nil {
				markers = append(markers, plan.ArmTrim(&u.Dials, id, u.Now()))
			}
		}
		if len(markers) > 0 {
			_, err = u.session.Commit(ctx, markers...)
		}
		if err != nil || !more {
			return err
		}
	}
}
