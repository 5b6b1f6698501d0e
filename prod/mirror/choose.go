package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/human"
)

// choose lists the source, and returns the objects of the new copy.
func (c *copier) choose(ctx context.Context) (chosen []core.Item, recent *mirror.Recent, err error) {
	var listings mirror.Listings
	for i, prefix := range mirror.Prefixes {
		if listings[i], err = c.from.list(ctx, prefix); err != nil {
			return nil, nil, err
		}
	}
	chosen, newest, ok := listings.Select()
	if !ok {
		return nil, nil, errChanged
	} else if len(chosen) > mostObjects {
		return nil, nil, fmt.Errorf("%s has %d objects, and a copy at most %d: have the store replicate them", c.from.Place(), len(chosen), mostObjects)
	}
	for _, item := range listings.Meanwhile(chosen) {
		if rows, err := c.changes(ctx, item); err != nil || mirror.CutsChain(rows) {
			return nil, nil, cmp.Or(err, errChanged)
		}
	}
	losses, recent := mirror.NewLosses(chosen), mirror.NewRecent(newest)
	_, err = c.from.visitBackup(ctx, chosen, newest, losses.Take, recent.Take)
	if err := c.unlessAccepted(err); err != nil {
		return nil, nil, err
	}
	if n := len(losses.Keys); n > 0 {
		return chosen, recent, c.unlessAccepted(fmt.Errorf("%s lacks objects of %s, such as %s: %w", c.from.Place(), human.Count(n, "stream"), losses.Keys[0], errDamaged))
	}
	return chosen, recent, nil
}

// checkRemovals refuses to remove from a copy what the source should still have.
func (c *copier) checkRemovals(ctx context.Context, removals []string, chosen []core.Item, recent *mirror.Recent) error {
	for _, item := range recent.Log(chosen) {
		rows, err := c.changes(ctx, item)
		if err != nil {
			return err
		}
		for _, row := range rows {
			recent.TakeChange(row)
		}
	}
	if i := slices.IndexFunc(removals, recent.Needs); i >= 0 {
		return c.unlessAccepted(fmt.Errorf("%s lacks %s: %w", c.from.Place(), removals[i], errDamaged))
	}
	return nil
}

// visitBackup passes the rows of a backup to each function. It reports a damaged part once it has read the others.
func (s store) visitBackup(ctx context.Context, listed []core.Item, b keys.Backup, visit ...func(core.Row)) (format.Manifest, error) {
	manifest, damage := s.manifest(ctx, listed, b)
	for n := range manifest.Parts {
		rows, err := s.rows(ctx, listed, b.Part(n))
		if err != nil && !errors.Is(err, errDamaged) {
			return manifest, err
		}
		damage = cmp.Or(damage, err)
		for _, row := range rows {
			for _, f := range visit {
				f(row)
			}
		}
	}
	return manifest, damage
}

func (s store) manifest(ctx context.Context, listed []core.Item, b keys.Backup) (format.Manifest, error) {
	val, err := s.unseal(ctx, listed, b.Manifest())
	if err != nil {
		return format.Manifest{}, err
	}
	return format.DecodeManifest(val)
}

func (s store) rows(ctx context.Context, listed []core.Item, key string) ([]core.Row, error) {
	val, err := s.unseal(ctx, listed, key)
	if err != nil {
		return nil, err
	}
	return format.DecodeRows(val)
}

// changes reads an object of the source's change log.
func (c *copier) changes(ctx context.Context, item core.Item) ([]core.Row, error) {
	rows, err := c.from.rows(ctx, []core.Item{item}, item.Key)
	return rows, c.unlessAccepted(err)
}

// ErrLoss is wrapped by the error of a run whose source has missing or damaged objects.
var ErrLoss = errors.New("An earlier copy is kept, since it may have what is lost") //nolint:staticcheck // It begins a sentence.

// unlessAccepted takes the error of a read of the source.
func (c *copier) unlessAccepted(err error) error {
	switch {
	case !errors.Is(err, errDamaged):
		return err
	case c.AcceptLoss:
		c.lossy.Store(true)
		c.Log.Warn("the copy lacks something that the source has lost", "err", err)
		return nil
	}
	return fmt.Errorf("%w. %w: put the object back, or give --accept-loss. To see what is lost, run %s", err, ErrLoss, c.command("verify"))
}
