package mirror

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
	"nova/core/mirror"
	"nova/internal/human"
	"nova/prod/store"
)

// membership refuses a cluster that cannot be copied.
func (c *copier) membership(ctx context.Context) (m format.Membership, err error) {
	for range mostRuns {
		m, err = c.readMembership(ctx)
		if !errors.Is(err, errGone) { // Otherwise newer backups have replaced the listed ones.
			break
		}
	}
	return m, err
}

func (c *copier) readMembership(ctx context.Context) (m format.Membership, err error) {
	listed, err := c.from.listOwn(ctx, keys.ManifestsPrefix)
	backups := mirror.Backups(listed)
	if len(backups) == 0 {
		return m, cmp.Or(err, fmt.Errorf("%s has no backup of the metastore, which a copy needs: run %s", c.from.Place(), c.command("backup now")))
	}
	for _, b := range slices.Backward(backups) {
		var manifest format.Manifest
		if manifest, err = c.from.manifest(ctx, listed, b); err == nil {
			m, err = format.DecodeMembership(manifest.Cluster)
			break
		}
	}
	if live := slices.DeleteFunc(slices.Clone(m.Stores), m.IsRetired); len(live) > 1 {
		return m, fmt.Errorf("%s has the buckets %q, and only a cluster with one can be copied: have the store replicate them", m.Cluster, live)
	}
	return m, err
}

var (
	// ErrTargetRefused is wrapped by the error of a run whose target holds something that it must not change.
	ErrTargetRefused = errors.New("is left as it is")
	// ErrCopyVanished is wrapped by the error of a run whose target no longer has the earlier copy.
	ErrCopyVanished = errors.New("has vanished")
)

// prepare refuses a target with another cluster, and one that fails its probe, unless that is nil. It makes
// an empty target the cluster's, and mends the object that says so.
func (c *copier) prepare(ctx context.Context, m format.Membership, probe targetProbe) error {
	found, err := c.to.clusters(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(found, func(other format.Cluster) bool { return other.ID != m.ID }); i >= 0 {
		return fmt.Errorf("%s %w, because it holds another cluster, %s: copy to an empty place", Shown(c.place), ErrTargetRefused, found[i])
	}
	if len(found) == 0 {
		if err := c.checkNew(); err != nil {
			return err
		}
	}
	if probe != nil {
		if err := c.to.retry(ctx, 0, func(ctx context.Context) error { return probe(ctx, len(found) > 0) }); err != nil {
			return fmt.Errorf("nothing is copied, because the target must be fit for a server: %w", err)
		}
	}
	switch {
	case len(found) == 0:
		return c.to.retry(ctx, 0, func(ctx context.Context) error { return c.to.WriteCluster(ctx, m.Cluster, m.Format()) })
	case found[0] != m.Cluster:
		c.Log.Warn("the object that names the copy's cluster is missing or damaged, and is written again", "in", Shown(c.place))
		if err := c.to.retry(ctx, 0, func(ctx context.Context) error { return c.to.RewriteCluster(ctx, m.Cluster, m.Format()) }); err != nil {
			return err
		}
		// Damage is seldom alone, and nova verify reads no further than that object. So all the others are read back.
		_, err = c.to.create(ctx, mirror.SuspectPrefix+store.NewID(), "")
	}
	return err
}

// checkNew is called for a target without a copy. It refuses one that had a copy, unless that was removed to make room.
func (c *copier) checkNew() error {
	earlier := c.history.lastTo(c.place)
	switch {
	case earlier.To == "":
	case c.AcceptLoss || c.history.failureOf(c.place).Full:
		c.vanished.Do(func() {
			c.Log.Warn("the earlier copy has vanished, and a new one is begun", "in", Shown(c.place), "made", instant(earlier.Began))
		})
	default:
		return fmt.Errorf("nothing is copied, because the copy of %s %w from %s: is its disk mounted, and its address right? To begin a new copy there, give --accept-loss once, which gives up the earlier copy", instant(earlier.Began), ErrCopyVanished, Shown(c.place))
	}
	return nil
}

// admit opens the target, and refuses one that no run may change. It returns a listing of the target, and a
// later one of the source's runs.
func (c *copier) admit(ctx context.Context) (t *target, present, runs []core.Item, err error) {
	t, err = openTarget(ctx, c.to)
	if c.rebuilt = errors.Is(err, errDamaged); err != nil && !c.rebuilt {
		return nil, nil, nil, err
	}
	if present, err = t.listAll(ctx); err != nil {
		return nil, nil, nil, err
	}
	if runs, err = c.from.listOwn(ctx, mirror.RunsPrefix); err != nil {
		return nil, nil, nil, err
	}
	if last := c.history.lastTo(c.place); c.rebuilt || t.number == 0 && last.To != "" {
		generations, err := c.from.listOwn(ctx, keys.GenerationsPrefix)
		if err != nil {
			return nil, nil, nil, err
		}
		// Objects without a state are a copy only if the last run to this place has written them.
		if state := mirror.Rebuild(present, generations); c.rebuilt || (!state.InUse(present) && state.Pending.Rank() >= last.Began) {
			c.Log.Warn("the list of the copy's objects is missing or damaged, so all of them are read back", "in", Shown(c.place))
			t.state, c.rebuilt = state, true
		}
	}
	return t, present, runs, c.checkTarget(ctx, t, present, runs)
}

var errInherited = errors.New("its copy is of the server from whose copy this one was restored. That server's next run would be refused, so a rehearsal must copy to an empty place. If that server is gone for good, give --accept-loss once, which gives up what only its copy has")

func (c *copier) checkTarget(ctx context.Context, t *target, present, runs []core.Item) error {
	refused := t.state.Admit(present, runs)
	if refused == nil && c.wasCopy && !c.AcceptLoss {
		source, err := c.from.listOwn(ctx, keys.ManifestsPrefix, mirror.Prefix, mirror.MovesPrefix)
		if err != nil {
			return err
		} else if t.state.IsInherited(present, source) {
			refused = errInherited
		}
	}
	if refused != nil {
		if _, err := t.checkOwn(ctx); t.isCopy() && err != nil {
			return err
		}
		return fmt.Errorf("%s %w, because %w", Shown(c.place), ErrTargetRefused, refused)
	}
	if t.number == 0 && !c.rebuilt {
		return c.checkNew()
	}
	if last := c.history.lastTo(c.place); t.state.Whole != "" && t.state.Whole.Began() < last.Began {
		c.vanished.Do(func() {
			c.Log.Warn("the target has an older copy than the last run has left there: is the right disk mounted?", "in", Shown(c.place), "made", instant(t.state.Whole.Began()))
		})
	}
	return nil
}

func instant(t core.Ms) string { return human.Instant(time.UnixMilli(int64(t))) }
