// Package mirror copies the objects of a running cluster to a directory or a bucket, and hands such a
// copy to a server. core/mirror decides what is copied and removed.
package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/s3store"
)

const (
	abreast     = 32
	heldBytes   = 64 << 20  // of objects in memory, unless one alone is larger
	mostObjects = 5_000_000 // keeps a state below format.MaxSealed
	mostRuns    = 30
)

// Options are those of Copy.
type Options struct {
	AcceptLoss bool // copy a source with missing or damaged objects
	SameDisk   bool // the target is on the source's disk
	Log        *slog.Logger
}

// Done describes a whole copy.
type Done struct {
	To       string  `json:"to"`
	Began    core.Ms `json:"began_ms"` // the copy has everything that was acknowledged before
	SameDisk bool    `json:"same_disk"`
	Objects  int     `json:"objects"`
	Bytes    int64   `json:"bytes"`
}

// Result is what Copy has done.
type Result struct {
	Done
	Added      int64 `json:"added"`
	AddedBytes int64 `json:"added_bytes"`
	Removed    int   `json:"removed"`
}

var errChanged = errors.New("the source changes faster than it is copied")

// Copy brings the copy in a target up to date. Both stores must be of endpoints with the source's
// cluster. It begins again whenever the source has deleted something that it still needs. Each such run
// copies only what is new, and so is shorter than the one before.
func Copy(ctx context.Context, from, to *s3store.Store, o Options) (Result, error) {
	c := copier{from: store{from}, to: to, Options: o, progress: rate.Sometimes{Interval: 10 * time.Second}}
	c.progress.Do(func() {})
	if source, err := openTarget(ctx, from); err != nil {
		return Result{}, err
	} else if source.isCopy() {
		return Result{}, fmt.Errorf("%s is itself a copy: any tool can copy its files", from.Place())
	}
	for n := 1; ; n++ {
		err := c.run(ctx)
		if !errors.Is(err, errGone) && !errors.Is(err, errChanged) {
			c.Added, c.AddedBytes = c.added.Load(), c.addedBytes.Load()
			return c.Result, err
		}
		if n == mostRuns {
			return Result{}, fmt.Errorf("%w: try again, or choose a faster target. The last of %d attempts: %w", errChanged, n, err)
		}
	}
}

type copier struct {
	Options
	Result
	from              store
	to                *s3store.Store
	prepared          bool
	added, addedBytes atomic.Int64
	progress          rate.Sometimes

	mu      sync.Mutex
	damaged []string // see mirror.State.Damaged
}

func (c *copier) run(ctx context.Context) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	t, err := openTarget(ctx, c.to)
	if err != nil {
		return err
	}
	present, err := t.listAll(ctx)
	if err != nil {
		return err
	}
	runs, err := c.from.list(ctx, mirror.RunsPrefix)
	if err != nil {
		return err
	}
	if refused := t.state.Admit(present, runs); refused != nil {
		if _, err := t.checkOwn(ctx); t.isCopy() && err != nil {
			return err
		}
		return fmt.Errorf("%s is left as it is, because %w", t.Place(), refused)
	}
	run := mirror.NewRun(core.Ms(time.Now().UnixMilli()), s3store.NewID())
	chosen, recent, err := c.choose(ctx)
	if err != nil {
		return err
	}
	if present, err = c.dropRepaired(ctx, t, present, chosen); err != nil {
		return err
	}
	earlier, plan := t.state, t.state.Plan(run, present, runs, chosen)
	if err := c.checkRemovals(ctx, plan.Remove, chosen, recent); err != nil {
		return err
	}
	c.damaged = plan.After.Damaged
	if len(plan.Discard) > 0 {
		if err := t.advance(ctx, earlier); err != nil {
			return err
		}
		if err := t.remove(ctx, plan.Discard); err != nil {
			return err
		}
	}
	if _, err := c.from.create(ctx, mirror.RunsPrefix+string(run), ""); err != nil {
		return err
	}
	if err := t.advance(ctx, plan.Before); err != nil {
		return err
	}
	if err := c.forget(ctx, earlier.Pending); err != nil {
		return err
	}
	for _, items := range [][]core.Item{plan.Add, plan.Last} {
		if err := c.add(ctx, t, items); err != nil {
			return err
		}
	}
	plan.After.Damaged = c.damaged
	if err := t.advance(ctx, plan.After); err != nil {
		return err
	}
	c.Done = Done{To: t.Place(), Began: run.Began(), SameDisk: c.SameDisk, Objects: len(plan.After.Objects), Bytes: plan.Bytes}
	c.Removed = len(plan.Remove)
	return errors.Join(c.record(ctx, run), c.forget(ctx, earlier.Whole), t.remove(ctx, plan.Remove))
}

// prepare refuses a cluster with several buckets, and a target with another cluster. It makes an
// empty target the cluster's.
func (c *copier) prepare(ctx context.Context) error {
	if c.prepared {
		return nil
	}
	listed, err := c.from.list(ctx, keys.ManifestsPrefix)
	backups := mirror.Backups(listed)
	if len(backups) == 0 {
		return cmp.Or(err, fmt.Errorf("%s has no backup of the metastore, which a copy needs: run nova backup now", c.from.Place()))
	}
	var m format.Membership
	for _, b := range slices.Backward(backups) {
		var manifest format.Manifest
		if manifest, err = c.manifest(ctx, listed, b); err == nil {
			m, err = format.DecodeMembership(manifest.Cluster)
			break
		}
	}
	if err != nil {
		return err
	}
	if live := slices.DeleteFunc(slices.Clone(m.Stores), m.IsRetired); len(live) > 1 {
		return fmt.Errorf("%s has the buckets %q, and only a cluster with one can be copied: have the store replicate them", m.Cluster, live)
	}
	var found []format.Cluster
	if err := retry(ctx, 0, func(ctx context.Context) (err error) { found, err = c.to.Clusters(ctx); return err }); err != nil {
		return err
	}
	if i := slices.IndexFunc(found, func(other format.Cluster) bool { return other.ID != m.ID }); i >= 0 {
		return fmt.Errorf("%s is left as it is, because it holds another cluster, %s: copy to an empty place", c.to.Place(), found[i])
	}
	if len(found) == 0 {
		err = retry(ctx, 0, func(ctx context.Context) error { return c.to.WriteClusterIn(ctx, m.Cluster, m.Format()) })
	}
	c.prepared = err == nil
	return err
}

// add copies objects. It goes on behind one that is gone, so that the next run has less to do.
func (c *copier) add(ctx context.Context, t *target, items []core.Item) error {
	var gone atomic.Bool
	memory := semaphore.NewWeighted(heldBytes)
	for batch := range slices.Chunk(items, page) {
		if _, err := t.checkOwn(ctx); err != nil {
			return err
		}
		all, ctx := errgroup.WithContext(ctx)
		all.SetLimit(abreast)
		for _, item := range batch {
			all.Go(func() error {
				if err := memory.Acquire(ctx, min(item.Size, heldBytes)); err != nil {
					return err
				}
				defer memory.Release(min(item.Size, heldBytes))
				err := c.addOne(ctx, t, item)
				if errors.Is(err, errGone) {
					gone.Store(true)
					return nil
				}
				return err
			})
		}
		if err := all.Wait(); err != nil {
			return err
		}
	}
	if gone.Load() {
		return errChanged
	}
	return nil
}

func (c *copier) addOne(ctx context.Context, t *target, item core.Item) error {
	object, err := c.from.read(ctx, item, mirror.Intact)
	if err := c.unlessAccepted(err); err != nil {
		return err
	}
	if err != nil {
		c.mu.Lock()
		c.damaged = append(c.damaged, item.Key)
		c.mu.Unlock()
	}
	if _, err := t.create(ctx, item.Key, object); err != nil {
		return err
	}
	objects, bytes := c.added.Add(1), c.addedBytes.Add(item.Size)
	c.progress.Do(func() { c.Log.Info("copying", "objects", objects, "mib", bytes>>20) })
	return nil
}

func (c *copier) record(ctx context.Context, run mirror.Run) error {
	val, err := json.Marshal(c.Done)
	if err == nil {
		key := mirror.DonePrefix + string(run)
		_, err = c.from.create(ctx, key, format.Seal(key, string(val)))
	}
	return err
}

// forget deletes the source's objects of a run that the target no longer names.
func (c *copier) forget(ctx context.Context, run mirror.Run) error {
	if run == "" {
		return nil
	}
	return c.from.delete(ctx, mirror.DonePrefix+string(run), mirror.RunsPrefix+string(run))
}

// Newest returns the newest whole copy of a store, preferably one on another disk, or the zero value.
func Newest(ctx context.Context, s *s3store.Store) (newest Done, err error) {
	listed, err := store{s}.list(ctx, mirror.DonePrefix)
	for _, item := range slices.Backward(listed) {
		var done Done
		if val, err := (store{s}).unseal(ctx, listed, item.Key); err != nil || json.Unmarshal([]byte(val), &done) != nil {
			continue // A later run has replaced it.
		}
		if !done.SameDisk {
			return done, nil
		}
		newest = cmp.Or(newest, done)
	}
	return newest, cmp.Or(err, ctx.Err())
}
