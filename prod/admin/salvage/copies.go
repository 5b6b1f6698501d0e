package salvage

import (
	"cmp"
	"context"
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

// chunkCopy is a chunk in a slot or in a settled object.
type chunkCopy struct {
	format.Chunk
	object string
	stores []core.Store // that may have the object
}

func byFirstRecord(a, b chunkCopy) int { return cmp.Compare(a.First, b.First) }

// target is a catalog entry whose object is missing or damaged.
type target struct {
	format.Entry
	of      *stream
	inSlots []chunkCopy // of its live records, ascending; their bytes are not checked yet
}

func (t *target) object() keys.Settled { return plan.ObjectOf(t.of.Bucket, t.of.id, &t.Entry) }
func (t *target) firstLive() uint64    { return max(t.LiveFrom, t.of.watermark) }

// findTargets returns the entries that name one of some objects, in the order of the catalog.
func (c *Cluster) findTargets(ctx context.Context, wanted func(object string) bool) (all []target, err error) {
	if err := c.readStreams(ctx); err != nil {
		return nil, err
	}
	chunks := map[uint64][]chunkCopy{}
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
		all[i].inSlots = all[i].liveChunks(chunks[all[i].of.id])
	}
	return all, err
}

// readAbsorbed gives each stream of a map its chunks in absorbed slots, ascending. Other slots may
// hold records that were never acknowledged under their numbers.
func (c *Cluster) readAbsorbed(ctx context.Context, byStream map[uint64][]chunkCopy) error {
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
		slices.SortFunc(chunks, byFirstRecord)
	}
	return err
}

// readChunks reads an object's footer. It returns no chunk if that is missing or damaged everywhere.
func (c *Cluster) readChunks(ctx context.Context, stores []core.Store, key string) (all []chunkCopy, err error) {
	read := protocol.ReadSlot{Settled: strings.HasPrefix(key, admin.SettledPrefix)}
	var v core.Verdict
	err = c.Driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool {
		v = read.Step(t, c.Env, stores, key, format.FooterWindow{})
		return v != core.Working
	}))
	if err != nil || v == core.Again {
		return nil, cmp.Or(err, c.Driver.Explain(fmt.Errorf("read %s: no bucket answers: try again", key)))
	}
	for _, x := range read.Footer.Chunks() {
		all = append(all, chunkCopy{x, key, stores})
	}
	return all, nil
}

// liveChunks returns those of a stream's ascending chunks that have live records of the entry. The
// times tell them from other records under the same numbers, as after the loss of a stream's end.
func (t *target) liveChunks(chunks []chunkCopy) []chunkCopy {
	at := func(seq uint64) int {
		i, _ := slices.BinarySearchFunc(chunks, chunkCopy{Chunk: format.Chunk{First: seq}}, byFirstRecord)
		return i
	}
	return slices.DeleteFunc(slices.Clone(chunks[at(t.First):at(t.End())]), func(c chunkCopy) bool {
		otherTime := c.LastTimestamp < t.FirstTimestamp || c.FirstTimestamp > t.LastTimestamp
		return c.End() <= t.firstLive() || c.End() > t.End() || otherTime
	})
}

// intactCopies picks from ascending chunks one intact copy of each live chunk of an entry that has one.
func (c *Cluster) intactCopies(ctx context.Context, t *target, found []chunkCopy) (picked []chunkCopy, err error) {
	found = unambiguous(t.liveChunks(found), t.object().Key())
	intact, err := c.checkChunks(ctx, found)
	for i, x := range found {
		if n := len(picked); intact[i] && (n == 0 || picked[n-1].End() <= x.First) {
			picked = append(picked, x)
		}
	}
	return picked, err
}

// unambiguous returns ascending chunks without those that disagree about a record, as a slot does that
// is put back after its sequence numbers were given out again. The chunks of the object own are right.
func unambiguous(chunks []chunkCopy, own string) (right []chunkCopy) {
	for len(chunks) > 0 {
		first, n, end, agree := chunks[0], 1, chunks[0].End(), true
		for ; n < len(chunks) && chunks[n].First < end; n++ {
			c := &chunks[n]
			end, agree = max(end, c.End()), agree && c.First == first.First && c.Count == first.Count && c.CRC == first.CRC
		}
		for _, c := range chunks[:n] {
			if agree || c.object == own {
				right = append(right, c)
			}
		}
		chunks = chunks[n:]
	}
	return right
}

// checkChunks reports for each chunk whether a store has its bytes. Without an error, false is definite.
func (c *Cluster) checkChunks(ctx context.Context, chunks []chunkCopy) ([]bool, error) {
	intact := make([]bool, len(chunks))
	return intact, concurrently(chunks, func(i int, x chunkCopy) (err error) {
		for _, store := range x.stores {
			o := core.OK
			if !x.Lost() { // A lost chunk has no bytes.
				o = c.Driver.Do(ctx, core.Check(core.Obj{Store: store, Key: x.object}, x.Off, x.Len, x.CRC)).Outcome
			}
			if o == core.OK {
				intact[i] = true
				return nil
			} else if !protocol.IsBad(o) {
				err = c.Driver.Explain(fmt.Errorf("check %s in the store %s: %s: try again", x.object, store, o))
			}
		}
		return err
	})
}

// width is how many requests are in flight at once.
const width = 32

// concurrently calls f for each item, and stops soon after the first error.
func concurrently[T string | chunkCopy | []replacement](items []T, f func(int, T) error) error {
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
