package salvage

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/meta"
)

// slotSurvey finds the records in slots that are lost with one bucket.
// Invariant: a record counts as kept only once its bytes were checked in a bucket that remains.
//  1. Check the slots from each chain's checkpoint on, by their footers.
//  2. Check the spans of all refs. In this order, a slot that is absorbed meanwhile is not missed.
type slotSurvey struct {
	*Cluster
	gone    core.Store
	answers bool // the bucket in question can still be read
	loss    *Loss
	counted map[format.Chunk]bool // a slot that is absorbed in part is met in both steps
}

// Slots adds to a loss the records whose slots have no intact copy outside one bucket. Stars may be running.
func (c *Cluster) Slots(ctx context.Context, gone core.Store, answers bool, loss *Loss) error {
	s := slotSurvey{Cluster: c, gone: gone, answers: answers, loss: loss, counted: map[format.Chunk]bool{}}
	if err := c.readStreams(ctx); err != nil {
		return err
	}
	chains, err := c.readChains(ctx)
	if err != nil {
		return err
	}
	for _, ch := range chains {
		if !slices.Contains(ch.Const.Stores, gone) || !ch.mayAbsorb(ch.Checkpoint) {
			continue
		}
		if whole, err := s.checkUnabsorbed(ctx, &ch); err != nil {
			return err
		} else if !whole {
			loss.Chains = append(loss.Chains, fmt.Sprintf("%s/%d", ch.Star, ch.Epoch))
		}
	}
	return s.checkSpans(ctx)
}

// mayAbsorb reports whether a slot has no refs yet, and is no garbage.
func (ch *chain) mayAbsorb(slot uint64) bool {
	return slot >= ch.Checkpoint && (ch.State == format.ChainOpen || slot < ch.Cut)
}

func (s *slotSurvey) remaining(stores []core.Store) []core.Store {
	return slices.DeleteFunc(slices.Clone(stores), func(x core.Store) bool { return !slices.Contains(s.Stores, x) })
}

// unabsorbedSlot is what the buckets have of a slot. A fence has no chunks.
type unabsorbedSlot struct {
	number uint64
	chunks []plan.ChunkCopy
	kept   bool // a bucket that remains has its footer
}

// checkUnabsorbed counts the lost records of a chain's last slots. It reports whether the chain ends
// without the bucket where it would end with it.
func (s *slotSurvey) checkUnabsorbed(ctx context.Context, ch *chain) (whole bool, err error) {
	committed, err := s.provenEnd(ctx, ch) // Before the listing, which then has every such slot.
	if err != nil {
		return false, err
	}
	slots, err := s.readUnabsorbed(ctx, ch)
	if err != nil {
		return false, err
	}
	for _, x := range slots {
		if pipeline := uint64(ch.Const.Pipeline); x.kept && x.number >= pipeline {
			committed = max(committed, x.number-pipeline+1)
		}
	}
	whole, next := len(s.remaining(ch.Const.Stores)) > 0, ch.Checkpoint
	var kept []plan.ChunkCopy
	var cut bool
	for _, x := range slots {
		unseen := x.number > next && !s.answers // The bucket in question may have the slots between.
		cut = cut || !x.kept && x.number >= committed || unseen && x.number > committed
		whole, next = whole && x.kept && !unseen, x.number+1
		if x.kept && !cut {
			kept = append(kept, x.chunks...)
		} else {
			s.count(x.chunks...)
		}
	}
	return whole && next >= committed, s.check(ctx, kept)
}

// provenEnd returns the end of the slots that etcd proves committed. A settlement waits for a missing
// slot below it, and may cut at any other.
func (s *slotSurvey) provenEnd(ctx context.Context, ch *chain) (end uint64, err error) {
	if ch.State != format.ChainOpen {
		return ch.Cut, nil
	}
	key := keys.DueDenorm(keys.ShardOfChain(ch.Star, ch.Epoch, s.Env.Dials.Shards), ch.Star, ch.Epoch, ch.Checkpoint)
	_, err = meta.ScanRows(ctx, s.Meta, 0, key, key+"\x00", func(r core.Row) error {
		if marker, err := format.DecodeBatchMarker(r.Val); err == nil { // A damaged one proves nothing.
			end = marker.End()
		}
		return nil
	})
	return end, err
}

// readUnabsorbed returns a chain's slots that have no refs yet, ascending.
func (s *slotSurvey) readUnabsorbed(ctx context.Context, ch *chain) ([]unabsorbedSlot, error) {
	stores := s.remaining(ch.Const.Stores)
	if s.answers {
		stores = append(stores, s.gone)
	}
	found, err := s.locate(ctx, stores, keys.ChainPrefix(ch.Star, ch.Epoch))
	if err != nil {
		return nil, err
	}
	listed := slices.DeleteFunc(slices.Sorted(maps.Keys(found)), func(key string) bool {
		_, _, number, err := keys.ParseSlot(key)
		return err != nil || !ch.mayAbsorb(number)
	})
	slots := make([]unabsorbedSlot, len(listed))
	err = concurrently(listed, func(i int, key string) error {
		_, _, number, _ := keys.ParseSlot(key)
		chunks, err := s.readChunks(ctx, s.remaining(stores), key)
		kept := chunks != nil
		if err == nil && !kept && s.answers {
			chunks, err = s.readChunks(ctx, []core.Store{s.gone}, key)
		}
		slots[i] = unabsorbedSlot{number, chunks, kept}
		return err
	})
	return slices.DeleteFunc(slots, func(x unabsorbedSlot) bool { return x.chunks == nil && s.isFence(ctx, ch, x.number) }), err
}

// isFence reports whether a bucket that remains has a fence at a slot's key.
func (s *slotSurvey) isFence(ctx context.Context, ch *chain, slot uint64) bool {
	key, fence := keys.Slot(ch.Star, ch.Epoch, slot), format.EncodeFence(ch.Star, ch.Epoch, slot)
	return slices.ContainsFunc(s.remaining(ch.Const.Stores), func(store core.Store) bool {
		return s.Driver.Do(ctx, core.ReadTail(core.Obj{Store: store, Key: key}, int64(len(fence)))).Val == fence
	})
}

// checkSpans reads all refs before it checks any: etcd may compact their revision meanwhile.
func (s *slotSurvey) checkSpans(ctx context.Context) error {
	var spans []plan.ChunkCopy
	if err := s.eachRef(ctx, format.SpanRow, func(of *stream, ref *plan.RefRow) error {
		stores := s.remaining(ref.Stores)
		for _, x := range ref.Spans {
			if slices.Contains(ref.Stores, s.gone) && x.Chunk.End() > of.watermark {
				spans = append(spans, plan.ChunkCopy{Chunk: x.Chunk, Object: keys.Slot(ref.Star, ref.Epoch, x.Slot), Stores: stores})
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return s.check(ctx, spans)
}

// check counts the chunks that have no intact copy.
func (s *slotSurvey) check(ctx context.Context, chunks []plan.ChunkCopy) error {
	intact, err := s.pickCopies(ctx, slices.Collect(slices.Chunk(chunks, 1)))
	if err != nil {
		return err
	}
	for _, x := range chunks { // The intact ones are in the same order.
		if len(intact) > 0 && intact[0].Chunk == x.Chunk && intact[0].Object == x.Object {
			intact = intact[1:]
		} else {
			s.count(x)
		}
	}
	return nil
}

func (s *slotSurvey) count(lost ...plan.ChunkCopy) {
	for _, x := range lost {
		if of := s.streams[x.Stream]; of != nil && !s.counted[x.Chunk] {
			s.counted[x.Chunk] = true
			s.loss.add(of, x.First, x.End())
		}
	}
}
