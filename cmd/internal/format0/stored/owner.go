package stored

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/format0"
)

// FindForeign returns an object in Nova's layout that no row of this cluster accounts for, or "".
// Format 0 has no cluster id in its keys, so another cluster may share the buckets.
func (c *Cluster) FindForeign(ctx context.Context, stores []core.Store) (string, error) {
	own, err := c.ownKeys(ctx)
	if err != nil {
		return "", err
	}
	for _, store := range stores {
		for _, prefix := range []string{"chain/", "data/"} {
			for after, more := "", true; more; {
				page, err := c.Buckets.Do(ctx, core.List(store, prefix, after, 1000), nil)
				if err != nil {
					return "", err
				}
				for _, item := range page.Items {
					if after = item.Key; !own.has(item.Key) {
						return string(store) + "/" + item.Key, nil
					}
				}
				more = page.More
			}
		}
	}
	return "", nil
}

// ownKeys is what a cluster's rows name.
type ownKeys struct {
	rows    map[string]bool       // of chains and decommissioned stars
	objects map[keys.Settled]bool // without their bucket; an intent's has no incarnation
	// A release of format 1 that ran on the cluster resolved the markers of dead objects without
	// deleting them. Then lastStream is the last id of format 0, and otherwise 0.
	lastStream uint64
}

// has also reports true for a key outside Nova's layout, which is never deleted.
func (o ownKeys) has(key string) bool {
	if star, epoch, _, err := keys.ParseSlot(key); err == nil {
		return o.rows[keys.ChainConst(star, epoch)] || o.rows[keys.Decommission(star)]
	}
	object, err := keys.ParseSettled(key)
	object.Bucket = ""
	return err != nil || o.objects[object] || o.objects[object.Derived()] || object.Stream <= o.lastStream
}

func (c *Cluster) ownKeys(ctx context.Context) (ownKeys, error) {
	own := ownKeys{rows: map[string]bool{}, objects: map[keys.Settled]bool{}}
	for _, prefix := range []string{"chain/", "gone/", "due/", "park/", "ref/"} {
		if err := c.Rows.Each(ctx, prefix, keys.PrefixEnd(prefix), func(row core.Row) error { own.add(row); return nil }); err != nil {
			return own, err
		}
	}
	last, err := c.Rows.Number(ctx, format0.CounterKey)
	if err != nil {
		return own, err
	}
	err = c.Rows.Each(ctx, keys.Stream(0), keys.Stream(last+1), func(row core.Row) error {
		if _, err := format.DecodeStream(row.Val); err == nil {
			own.lastStream = last
		}
		return nil
	})
	return own, err
}

func (o ownKeys) add(row core.Row) {
	if _, marker, err := keys.ParsePark(row.Key); err == nil {
		row.Key = marker
	}
	if id, _, err := keys.ParseRef(row.Key); err == nil {
		ref, _ := decodeRef(row.Val) // The objects of a damaged ref count as foreign, and are kept.
		for i := range ref.Entries {
			o.objects[plan.ObjectOf("", id, &ref.Entries[i])] = true
		}
	} else if due, err := keys.ParseDue(row.Key); err != nil {
		o.rows[row.Key] = true
	} else if object, err := keys.ParseSettled(due.Object); err == nil {
		object.Bucket = ""
		o.objects[object] = true
	}
}

// checkNotElsewhere fails if an object that is absent stands in another of the given buckets: then
// the flags are wrong, and nothing is lost.
func (b *Buckets) checkNotElsewhere(ctx context.Context, o core.Obj) error {
	for _, name := range slices.Concat(b.config.Buckets[:]...) {
		switch _, err := b.Do(ctx, core.Stat(core.Obj{Store: core.Store(name), Key: o.Key}), nil); {
		case err == nil:
			return fmt.Errorf("%s is in bucket %s, not in %s: give the buckets in the order that the cluster ran with", o.Key, name, o.Store)
		case !errors.Is(err, ErrAbsent):
			return err
		}
	}
	return nil
}
