package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/internal/parallel"
	"nova/prod/cluster"
	"nova/prod/start"
	"nova/prod/store"
)

// A restore ends the server that runs the cluster. So the restore of a new server first checks all that Init, Open
// and Start would check after it, unless that needs the rows.

// checkForServer compares a server's configuration with the newest backup.
func (r *Restored) checkForServer(c *cluster.Config, o *Options) error {
	m := r.membership
	if err := cmp.Or(cluster.DropRetired(m, c), c.CheckReplicas(), c.CheckShards(m)); err != nil {
		return err
	}
	first := core.Store(c.Buckets[core.Standard][0])
	if slices.Contains(o.Lost, first) {
		return fmt.Errorf("--lost-bucket names %s, which is also the server's first standard bucket: remove it from --bucket and --standard-bucket", first)
	}
	if !slices.Contains(o.Lost, m.Home()) {
		return cluster.CheckHome(m, first)
	}
	if successor := r.Buckets[core.Standard][0]; successor != string(first) {
		return fmt.Errorf("the restore makes bucket %s the primary bucket in place of %s: give it as the first --standard-bucket", successor, m.Home())
	}
	return nil
}

// probeForServer requires that the rows can fit, that each of a server's buckets can do what Nova needs, and that
// a new one is unused.
func (r *Restored) probeForServer(ctx context.Context, c cluster.Config, cl *cluster.Buckets, o *Options) error {
	if c.EtcdQuota > 0 && r.manifest.Bytes > c.EtcdQuota {
		return fmt.Errorf("the newest backup has %d MiB, more than the metastore's quota of %d MiB: raise that", r.manifest.Bytes>>20, c.EtcdQuota>>20)
	}
	if err := r.checkLostAreLeftOut(ctx, &c, cl, o); err != nil {
		return err
	}
	c = c.Without(slices.Concat(o.Lost, o.Retired))
	ctx, cancel := context.WithTimeout(ctx, max(cluster.AdmitWithin, cluster.AdmitRequests*cl.Endpoint.Latency()))
	defer cancel()
	return parallel.Each(c.AllBuckets(), func(b store.Bucket) (err error) {
		endpoint, isNew := cl.Endpoint, cl.Routes[core.Store(b.Name)] == nil
		if isNew { // It does not have the cluster's object yet.
			config := c.S3
			config.SinglePut = c.Dials.PartCount == 1
			if endpoint, err = store.Connect(config); err != nil {
				return err
			}
			defer endpoint.Close()
		}
		s, err := endpoint.Store(core.Store(b.Name), b)
		if err == nil && isNew {
			err = cluster.CheckUnused(ctx, s, r.Cluster)
		}
		if err != nil || c.Unprobed {
			return err
		}
		_, err = s.Probe(ctx)
		if errors.Is(err, store.ErrUploads) { // The server does without them, if its dials allow that.
			return cluster.UseSinglePuts(new(c.Dials))
		} else if err != nil && !cluster.IsUnfit(err) {
			return fmt.Errorf("%w: %w", cluster.ErrStoreUnavailable, err)
		}
		return err
	})
}

// checkLostAreLeftOut refuses a lost bucket that the server would open after the restore, and then refuse.
// A server starts without one that does not answer.
func (r *Restored) checkLostAreLeftOut(ctx context.Context, c *cluster.Config, cl *cluster.Buckets, o *Options) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.AdmitWithin)
	defer cancel()
	return parallel.Each(c.AllBuckets(), func(b store.Bucket) error {
		if !slices.Contains(o.Lost, core.Store(b.Name)) {
			return nil
		}
		s, err := cl.Endpoint.Store(core.Store(b.Name), b)
		if err == nil && cluster.IsUnfit(s.BelongsTo(ctx, r.Cluster)) {
			return fmt.Errorf("--lost-bucket names %s, which is also one of the server's buckets: remove it from --bucket, --standard-bucket and --express-bucket", b.Name)
		}
		return err
	})
}

// CompareRestore compares the unfinished restore in a metastore with the newest generation in the buckets.
// The object of a generation names the attempt that has begun it, as the restore's row does.
func CompareRestore(ctx context.Context, c cluster.Config, o Options) (start.Attempt, error) {
	page, err := c.Meta.Rows(ctx, 0, keys.RestoringKey, keys.RestoringKey+"\x00", 1)
	if err != nil {
		return start.Overtaken, fmt.Errorf("read from the metastore which restore is unfinished: %w", cluster.FailedRead{Err: err})
	} else if len(page.Rows) == 0 {
		return start.Overtaken, nil
	}
	cl, err := cluster.OpenBackups(ctx, c.Without(o.Lost), o.Cluster)
	if err != nil {
		return start.Overtaken, err
	}
	defer cl.Close()
	newest, served, err := newestAttempt(ctx, cl)
	ours, isAttempt := core.AttemptTime(page.Rows[0].Val)
	theirs, isDated := core.AttemptTime(newest)
	switch {
	case err != nil || !isAttempt:
	case newest == page.Rows[0].Val && !served:
		return start.Newest, nil
	case newest == "", isDated && theirs < ours:
		return start.Later, nil
	}
	return start.Overtaken, err
}

// newestAttempt returns the attempt that has begun the newest generation, or "" if the cluster was never
// restored. It also reports whether a process has taken a term in that generation.
func newestAttempt(ctx context.Context, c *cluster.Buckets) (attempt string, served bool, err error) {
	q, err := newQuestion(c)
	if err != nil {
		return "", false, err
	}
	defer q.EndAsCrash()
	var object core.Obj
	var newest, withTerm uint32
	for _, store := range q.stores {
		for after, more := "", true; more; {
			page, err := q.list(ctx, store, keys.GenerationsPrefix, after, 1000)
			if err != nil {
				return "", false, err
			}
			for _, item := range page.Items {
				if generation, err := keys.ParseGenerationObject(item.Key); err == nil && generation > newest {
					newest, object = generation, core.Obj{Store: store, Key: item.Key}
				} else if generation, _, err := keys.ParseTermObject(item.Key); err == nil {
					withTerm = max(withTerm, generation)
				}
				after = item.Key
			}
			more = page.More
		}
	}
	if newest <= 1 {
		return "", false, nil
	}
	read := q.Driver.Do(ctx, core.ReadTail(object, answerBytes))
	if read.Outcome != core.OK {
		return "", false, q.Driver.Explain(fmt.Errorf("%s cannot be read (%s): %w", object.Key, read.Outcome, cluster.ErrStoreUnavailable))
	}
	return read.Val, withTerm >= newest, nil
}
