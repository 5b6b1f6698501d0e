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
		if rows, err := c.rows(ctx, []core.Item{item}, item.Key); err != nil || mirror.CutsChain(rows) {
			return nil, nil, cmp.Or(err, errChanged)
		}
	}
	manifest, err := c.manifest(ctx, chosen, newest)
	if err := c.unlessAccepted(err); err != nil {
		return nil, nil, err
	}
	losses, recent := mirror.NewLosses(chosen), mirror.NewRecent(newest)
	for n := range manifest.Parts {
		rows, err := c.rows(ctx, chosen, newest.Part(n))
		if err != nil {
			return nil, nil, err
		}
		for _, row := range rows {
			losses.Take(row)
			recent.Take(row)
		}
	}
	if n := len(losses.Keys); n > 0 {
		return chosen, recent, c.unlessAccepted(fmt.Errorf("%s lacks objects of %s, such as %s: %w", c.from.Place(), human.Count(n, "stream"), losses.Keys[0], errDamaged))
	}
	return chosen, recent, nil
}

// checkRemovals refuses to remove from a copy what the source should still have.
func (c *copier) checkRemovals(ctx context.Context, removals []string, chosen []core.Item, recent *mirror.Recent) error {
	for _, item := range recent.Log(chosen) {
		rows, err := c.rows(ctx, []core.Item{item}, item.Key)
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

// dropRepaired removes the damaged objects of a copy that are intact in the source again, so that they
// are copied anew. It returns the rest of the target's listing.
func (c *copier) dropRepaired(ctx context.Context, t *target, present, chosen []core.Item) ([]core.Item, error) {
	var repaired []string
	for _, item := range chosen {
		if !slices.Contains(t.state.Damaged, item.Key) {
			continue
		}
		if _, err := c.from.read(ctx, item, mirror.Intact); err == nil {
			repaired = append(repaired, item.Key)
		} else if err := c.unlessAccepted(err); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(present, func(item core.Item) bool { return slices.Contains(repaired, item.Key) }), t.remove(ctx, repaired)
}

func (c *copier) manifest(ctx context.Context, listed []core.Item, b keys.Backup) (format.Manifest, error) {
	val, err := c.from.unseal(ctx, listed, b.Manifest())
	if err != nil {
		return format.Manifest{}, err
	}
	return format.DecodeManifest(val)
}

func (c *copier) rows(ctx context.Context, listed []core.Item, key string) ([]core.Row, error) {
	val, err := c.from.unseal(ctx, listed, key)
	if err != nil {
		return nil, c.unlessAccepted(err)
	}
	return format.DecodeRows(val)
}

// unlessAccepted takes the error of a read of the source.
func (c *copier) unlessAccepted(err error) error {
	switch {
	case !errors.Is(err, errDamaged):
		return err
	case c.AcceptLoss:
		c.Log.Warn("the copy lacks something that the source has lost", "err", err)
		return nil
	}
	return fmt.Errorf("%w. An earlier copy is kept, since it may have what is lost: see nova verify, and put the object back or give --accept-loss", err)
}
