package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/prod/driver"
)

// target is a catalog entry whose object is missing or damaged.
type target struct {
	format.Entry
	of      *stream
	inSlots []plan.ChunkCopy // of its live records, ascending; their bytes are not checked yet
}

func (t *target) object() keys.Settled { return plan.ObjectOf(t.of.Bucket, t.of.id, &t.Entry) }
func (t *target) firstLive() uint64    { return max(t.LiveFrom, t.of.watermark) }

// findTargets returns the entries that name one of some objects, in the order of the catalog.
func (c *Cluster) findTargets(ctx context.Context, wanted func(object string) bool) (all []target, err error) {
	if err := c.readStreams(ctx); err != nil {
		return nil, err
	}
	chunks := map[uint64][]plan.ChunkCopy{}
	err = c.eachRef(ctx, format.CatalogRow, func(s *stream, ref *plan.RefRow) error {
		for _, e := range ref.Entries {
			if t := (target{Entry: e, of: s}); !e.Lost && wanted(t.object().Key()) {
				all, chunks[s.id] = append(all, t), nil
			}
		}
		return nil
	})
	if err != nil || all == nil {
		return nil, err
	}
	err = c.readAbsorbed(ctx, chunks)
	for i := range all {
		all[i].inSlots = plan.LiveCopies(&all[i].Entry, all[i].of.watermark, chunks[all[i].of.id])
	}
	return all, err
}

// readAbsorbed gives each stream of a map its chunks in absorbed slots, ascending. Other slots may
// hold records that were never acknowledged under their numbers.
func (c *Cluster) readAbsorbed(ctx context.Context, byStream map[uint64][]plan.ChunkCopy) error {
	chains, err := c.readChains(ctx)
	if err != nil {
		return err
	}
	checkpoints := map[uint64]uint64{} // by epoch
	for _, ch := range chains {
		checkpoints[ch.Epoch] = ch.Checkpoint
	}
	slots, err := c.locate(ctx, c.Stores, keys.SlotsPrefix)
	if err != nil {
		return err
	}
	var mu sync.Mutex
	err = concurrently(slices.Sorted(maps.Keys(slots)), func(_ int, key string) error {
		if _, epoch, slot, err := keys.ParseSlot(key); err != nil || slot >= checkpoints[epoch] {
			return nil
		}
		chunks, err := c.readChunks(ctx, slots[key], key)
		mu.Lock()
		defer mu.Unlock()
		for _, x := range chunks {
			if found, wanted := byStream[x.Stream]; wanted {
				byStream[x.Stream] = append(found, x)
			}
		}
		return err
	})
	for _, chunks := range byStream {
		slices.SortFunc(chunks, plan.ByFirstRecord)
	}
	return err
}

// run runs a machine to its verdict.
func (c *Cluster) run(ctx context.Context, step func(core.Turn) core.Verdict) (v core.Verdict, err error) {
	err = c.Driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool {
		v = step(t)
		return v != core.Working
	}))
	return v, err
}

// readChunks reads an object's footer. It returns no chunk if that is missing or damaged everywhere.
func (c *Cluster) readChunks(ctx context.Context, stores []core.Store, key string) ([]plan.ChunkCopy, error) {
	read := protocol.ReadSlot{Settled: strings.HasPrefix(key, admin.SettledPrefix)}
	v, err := c.run(ctx, func(t core.Turn) core.Verdict { return read.Step(t, c.Env, stores, key, format.FooterWindow{}) })
	if err != nil || v == core.Again {
		return nil, cmp.Or(err, c.Driver.Explain(fmt.Errorf("read %s: no bucket answers: try again", key)))
	}
	return plan.CopiesIn(read.Footer, key, stores), nil
}

// intactCopies picks from some chunks one intact copy of each live chunk of an entry that has one.
func (c *Cluster) intactCopies(ctx context.Context, t *target, found []plan.ChunkCopy) ([]plan.ChunkCopy, error) {
	return c.pickCopies(ctx, plan.GroupCopies(&t.Entry, t.of.watermark, t.object().Key(), found))
}

// pickCopies returns an intact copy from each group that has one. Without an error, the others have none.
func (c *Cluster) pickCopies(ctx context.Context, groups [][]plan.ChunkCopy) ([]plan.ChunkCopy, error) {
	var pick protocol.PickCopies
	v, err := c.run(ctx, func(t core.Turn) core.Verdict { return pick.Step(t, c.Env, groups) })
	if err != nil || v == core.Again {
		return nil, cmp.Or(err, c.Driver.Explain(errors.New("check the copies of some records: a bucket does not answer: try again")))
	}
	return pick.Picked, nil
}

// width is how many requests are in flight at once.
const width = 32

// concurrently calls f for each item, and stops soon after the first error.
func concurrently[T string | []replacement](items []T, f func(int, T) error) error {
	var failed [width]error
	for from := 0; from < len(items) && cmp.Or(failed[:]...) == nil; from += width {
		var calls sync.WaitGroup
		for i := from; i < min(from+width, len(items)); i++ {
			calls.Go(func() { failed[i-from] = f(i, items[i]) })
		}
		calls.Wait()
	}
	return cmp.Or(failed[:]...)
}
