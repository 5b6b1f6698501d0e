package restores

import (
	"maps"
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim/world"
)

// cut is the first slot that does not belong to a chain.
type cut struct {
	star        string
	epoch, slot uint64
}

func (c cut) drops(s datedSlot) bool {
	return s.chain == keys.ChainPrefix(c.star, c.epoch) && s.Key >= keys.Slot(c.star, c.epoch, c.slot)
}

// cutsIn returns the cuts that a log object holds.
func cutsIn(o *world.Object) (cuts []cut) {
	for _, change := range changesIn(o) {
		star, epoch, part, _ := keys.ParseChain(change.Key) // Other rows have no part.
		if head, err := format.DecodeChainHead(change.Val); part == keys.PartHead && err == nil && head.State != format.ChainOpen {
			cuts = append(cuts, cut{star, epoch, head.Cut})
		}
	}
	return cuts
}

// landStragglers puts a slot at each cut, unless the cut has dropped one, which is rare. The slot
// stands for a write that lands after the purge of the fences, and continues a stream of the slot before it.
func landStragglers(w *world.World, cuts []cut) {
	for _, cut := range cuts {
		slots := datedSlots(w)
		if slices.ContainsFunc(slots, cut.drops) {
			continue
		}
		for _, s := range slots {
			if s.Key != keys.Slot(cut.star, cut.epoch, cut.slot-1) || len(s.chunks) == 0 {
				continue
			}
			const record = "x"
			last := s.chunks[len(s.chunks)-1]
			tail, _ := format.EncodeTail(format.SlotObject, 1, []format.Chunk{{Stream: last.Stream, First: last.End(), Count: 1, Len: 1,
				CRC: format.CRC([]byte(record)), Oldest: last.Newest, Newest: last.Newest, FirstTimestamp: last.LastTimestamp, LastTimestamp: last.LastTimestamp}})
			w.PutObject(s.store, keys.Slot(cut.star, cut.epoch, cut.slot), world.Literal(record+tail), s.Born)
		}
	}
}

// knownCuts returns the cuts of the chains that a restore from a backup must still absorb, in the order of their keys.
// A restore to a time needs the log only up to the next backup.
func knownCuts(w *world.World, order *restore.Order, from keys.Backup) (cuts []cut) {
	logEnd := keys.LogEnd(from.Generation, math.MaxInt64)
	for _, item := range listAll(w, keys.ManifestsPrefix) {
		if later, err := keys.ParseManifest(item.Key); err == nil && order.Until != 0 && item.Key > from.Manifest() {
			logEnd = min(logEnd, keys.LogEnd(later.Generation, later.Rev))
		}
	}
	e := evidenceFrom(w, from, logEnd)
	rows := slices.AppendSeq(slices.Collect(maps.Keys(e.backedUp)), maps.Keys(e.logged))
	rows = slices.DeleteFunc(rows, func(key string) bool { return !strings.HasSuffix(key, "/"+keys.PartHead) })
	slices.Sort(rows)
	for _, key := range slices.Compact(rows) {
		star, epoch, _, notChain := keys.ParseChain(key)
		if head, err := format.DecodeChainHead(e.value(key)); notChain == nil && err == nil && head.State == format.ChainCut {
			cuts = append(cuts, cut{star, epoch, head.Cut})
		}
	}
	return cuts
}

// judgeCuts requires that a restore keeps each cut that its backup or the log still has, whatever loss it accepts.
// The streams have gone on in other chains from there. Only a restore to a time may end a chain sooner.
func (c *Cluster) judgeCuts(w *world.World, order *restore.Order, from keys.Backup) {
	for _, cut := range knownCuts(w, order, from) {
		row, _ := w.Meta.Lookup(keys.ChainHead(cut.star, cut.epoch))
		head, err := format.DecodeChainHead(row.Val)
		if err != nil || head.State == format.ChainOpen { // Its constants are lost.
			continue
		}
		if head.Cut > cut.slot || (head.Cut < cut.slot && order.Until == 0) {
			c.BreakLaw(law.Acked, "a restore cuts the chain %s/%d at slot %d, and the buckets have its cut at slot %d", cut.star, cut.epoch, head.Cut, cut.slot)
		}
	}
}

// tryStragglers repeats a restore that has succeeded, on a copy of the buckets from before it, with a slot at
// each known cut. Those slots must change nothing. Without them, a restore that ignored the cuts would find the same ends.
func (c *Cluster) tryStragglers(w *world.World, order *restore.Order, first *restore.Report, when string) {
	cuts := knownCuts(w, order, first.Backup)
	if cuts == nil || c.chunks.HasLosses() {
		return
	}
	landStragglers(w, cuts)
	if report, v := c.restoreAlone(w, order); v != core.Done || report.Records != first.Records || !slices.Equal(report.Losses, first.Losses) {
		c.BreakLaw(law.Acked, "%s absorbs %d records and reports %q. With slots at the cuts, it absorbs %d and reports %q %s",
			when, first.Records, first.Losses, report.Records, report.Losses, report.Why)
	}
}
