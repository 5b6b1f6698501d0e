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
		if listings[i], err = c.listSource(ctx, prefix); err != nil {
			return nil, nil, err
		}
	}
	chosen, newest, ok := listings.Select()
	if !ok {
		if !c.from.isDirectory() {
			c.listedChains = chainsOf(listings[slices.Index(mirror.Prefixes[:], keys.SlotsPrefix)])
		}
		return nil, nil, errChanged
	} else if len(chosen) > mostObjects {
		return nil, nil, fmt.Errorf("%s has %d objects, and a copy at most %d: have the store replicate them", c.from.Place(), len(chosen), mostObjects)
	}
	for _, item := range listings.Meanwhile(chosen) {
		if object, err := c.readLog(ctx, item); err != nil || mirror.CutsChain(object.Copies) {
			return nil, nil, cmp.Or(err, errChanged)
		}
	}
	c.goneMeanwhile = listings.GoneMeanwhile()
	losses, recent := mirror.NewLosses(chosen), mirror.NewRecent(newest)
	_, damage := c.from.visitBackup(ctx, chosen, newest, losses.Take, recent.Take)
	if err := c.unlessAccepted(damage); err != nil {
		return nil, nil, err
	}
	c.isSpare = func(key string) bool { return damage == nil && losses.IsSpare(key) }
	chosen = slices.DeleteFunc(chosen, func(item core.Item) bool {
		_, isDamaged := c.spared.Load(item.Key)
		return isDamaged && c.isSpare(item.Key)
	})
	if n := len(losses.Keys); n > 0 {
		return chosen, recent, c.lacks(fmt.Sprintf("objects of %s, such as %s", human.Count(n, "stream"), losses.Keys[0]))
	}
	return chosen, recent, nil
}

// checkRemovals refuses to remove from a copy what the source should still have.
func (c *copier) checkRemovals(ctx context.Context, removals []string, chosen []core.Item, recent *mirror.Recent) error {
	for _, item := range recent.Log(chosen) {
		object, err := c.readLog(ctx, item)
		if err != nil {
			return err
		}
		recent.TakeLog(item.Key, &object)
	}
	if recent.MayBeOutdated(removals, c.goneMeanwhile) {
		return errChanged
	}
	if i := slices.IndexFunc(removals, recent.Needs); i >= 0 {
		return c.unlessAccepted(fmt.Errorf("%s lacks %s: %w", c.from.Place(), removals[i], errDamaged))
	}
	return nil
}

// visitBackup passes the rows of a backup to each function. It reports a damaged part once it has read the others.
func (s patientStore) visitBackup(ctx context.Context, listed []core.Item, b keys.Backup, visit ...func(core.Row)) (format.Manifest, error) {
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

func (s patientStore) manifest(ctx context.Context, listed []core.Item, b keys.Backup) (format.Manifest, error) {
	val, err := s.unseal(ctx, listed, b.Manifest())
	if err != nil {
		return format.Manifest{}, err
	}
	return format.DecodeManifest(val)
}

func (s patientStore) rows(ctx context.Context, listed []core.Item, key string) ([]core.Row, error) {
	val, err := s.unseal(ctx, listed, key)
	if err != nil {
		return nil, err
	}
	return format.DecodeRows(val)
}

// readLog reads an object of the source's change log. A damaged one is empty, if its loss is accepted.
func (c *copier) readLog(ctx context.Context, item core.Item) (format.LogObject, error) {
	val, err := c.from.unseal(ctx, []core.Item{item}, item.Key)
	if err != nil {
		return format.LogObject{}, c.unlessAccepted(err)
	}
	return format.DecodeLogObject(val)
}
