package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
)

// chainStarts has the prefix of each chain, and the key up to which its slots are deleted, or "".
//
// A hosted store passes deleted keys when it lists, which can take longer than two backups. Only its prefix
// stops a listing, so to skip them each chain is listed on its own.
type chainStarts map[string]string

func (s chainStarts) add(star string, epoch uint64, after string) {
	prefix := keys.ChainPrefix(star, epoch)
	s[prefix] = max(s[prefix], after)
}

// chainsOf returns the chains of some slots.
func chainsOf(slots []core.Item) chainStarts {
	s := chainStarts{}
	for _, item := range slots {
		if star, epoch, _, err := keys.ParseSlot(item.Key); err == nil {
			s.add(star, epoch, "")
		}
	}
	return s
}

// listSource takes one of mirror.Listings.
func (c *copier) listSource(ctx context.Context, prefix string) ([]core.Item, error) {
	if prefix != keys.SlotsPrefix || c.listedChains == nil {
		return c.from.listOwn(ctx, prefix)
	}
	starts := maps.Clone(c.listedChains) // The log may have lost one of them.
	err := starts.read(ctx, c.from)
	if errors.Is(err, errDamaged) {
		return c.from.listOwn(ctx, prefix)
	} else if err != nil {
		return nil, err
	}
	var ranges []keyRange
	for _, chain := range slices.Sorted(maps.Keys(starts)) {
		ranges = append(ranges, keyRange{prefix: chain, after: starts[chain]})
	}
	found, err := c.from.lister().listEach(ctx, ranges)
	return slices.DeleteFunc(slices.Concat(found...), func(item core.Item) bool { return mirror.IsForeign(item.Key) }), err
}

// read adds the chains of the newest backup, and of the log after it. A chain is in the log before it has a slot.
func (s chainStarts) read(ctx context.Context, from patientStore) error {
	// The log comes first: whatever is deleted from it meanwhile is in the backup.
	log, err := from.listOwn(ctx, keys.LogsPrefix)
	if err != nil {
		return err
	}
	listed, err := from.listOwn(ctx, keys.ManifestsPrefix, keys.PartsPrefix)
	if err != nil {
		return err
	}
	backups := mirror.Backups(listed)
	if len(backups) == 0 {
		return errChanged
	}
	newest := backups[len(backups)-1]
	if err := s.readBackup(ctx, from, listed, newest); err != nil {
		return err
	}
	var mu sync.Mutex
	return each(ctx, mirror.NewRecent(newest).Log(log), func(ctx context.Context, item core.Item) error {
		rows, err := from.rows(ctx, []core.Item{item}, item.Key)
		mu.Lock()
		defer mu.Unlock()
		for _, row := range rows {
			change, _ := backup.ChangeOf(row)
			if star, epoch, _, err := keys.ParseChain(change.Key); err == nil {
				s.add(star, epoch, "")
			}
		}
		return err
	})
}

// readBackup reads no further than the rows of the chains.
func (s chainStarts) readBackup(ctx context.Context, from patientStore, listed []core.Item, b keys.Backup) error {
	manifest, err := from.manifest(ctx, listed, b)
	if err != nil {
		return err
	}
	_, end := keys.ChainsRange()
	for n := range manifest.Parts {
		rows, err := from.rows(ctx, listed, b.Part(n))
		if err != nil {
			return err
		}
		for _, row := range rows {
			if row.Key >= end {
				return nil
			}
			star, epoch, part, err := keys.ParseChain(row.Key)
			if err != nil {
				continue
			}
			after := ""
			if cursors, err := format.DecodeChainTrim(row.Val); part == keys.PartTrim && err == nil && cursors.Trimmed > 0 {
				after = keys.Slot(star, epoch, cursors.Trimmed-1)
			}
			s.add(star, epoch, after)
		}
	}
	return nil
}
