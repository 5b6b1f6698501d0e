package status

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
)

// A marker counts how often its work has failed. The cause is only in the auditors' logs.

// failedWork is the work of a marker that has failed, and will be tried again.
type failedWork struct {
	keys.Due
	times int
}

func (f failedWork) often() string { return count(int64(f.times), "time", "times") }

// failures collects failed work. It keeps the first mostNamed, and counts the rest.
type failures struct {
	named []failedWork
	more  int64
}

// note adds the work of a marker, or of an intent's schedule row, if that has failed.
func (f *failures) note(due keys.Due, row core.Row) {
	times, _ := duty.Failures(&duty.Due{Due: due, Row: row, Sched: row}) // nova verify reports a damaged row.
	switch {
	case times == 0:
	case len(f.named) < mostNamed:
		f.named = append(f.named, failedWork{due, times})
	default:
		f.more++
	}
}

func (f *failures) lines() (all []string) {
	for _, work := range f.named {
		all = append(all, fmt.Sprintf("the background job %s has failed %s at %s, and tries again: the auditors' logs say why", work.Queue, work.often(), target(&work.Due)))
	}
	if f.more > 0 {
		all = append(all, "background jobs have also failed at "+count(f.more, "other place", "other places"))
	}
	return all
}

func (f *failures) tell(e *Explanation) {
	for _, line := range f.lines() {
		e.tell(0, "%s", line)
	}
}

// findFailures notes the wanted markers of a queue's shard.
func (o *Overview) findFailures(ctx context.Context, f *failures, q keys.Queue, shard int, isWanted func(*keys.Due) bool) error {
	from, end := keys.MarkersRange(q, shard)
	if q == keys.Orphan { // An intent has no count of its own.
		from, end = keys.SchedulesRange(q, shard)
	}
	_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
		if due, err := keys.ParseDue(r.Key); err == nil && isWanted(&due) {
			f.note(due, r)
		}
		return nil
	})
	return err
}

// failuresAtObjects notes the failed work on some settled objects.
func (o *Overview) failuresAtObjects(ctx context.Context, f *failures, isIn func(*keys.Settled) bool) error {
	for _, q := range []keys.Queue{keys.Orphan, keys.GC, keys.Reap} {
		for shard := range o.Dials.Shards {
			if err := o.findFailures(ctx, f, q, shard, func(due *keys.Due) bool {
				object, err := keys.ParseSettled(due.Object)
				return err == nil && isIn(&object)
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// failuresAtChain notes the failed settlements or trim-checks of a chain.
func (o *Overview) failuresAtChain(ctx context.Context, f *failures, q keys.Queue, id chainID) error {
	return o.findFailures(ctx, f, q, keys.ShardOfChain(id.star, id.epoch, o.Dials.Shards), func(due *keys.Due) bool {
		return due.Star == id.star && due.Epoch == id.epoch
	})
}

// failuresAtSlots notes the failed rewrites of some slots of a chain.
func (o *Overview) failuresAtSlots(ctx context.Context, f *failures, id chainID, slots map[uint64]bool) error {
	from, end := keys.ChainBatchesRange(keys.ShardOfChain(id.star, id.epoch, o.Dials.Shards), id.star, id.epoch)
	_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
		batch, _ := format.DecodeBatchMarker(r.Val) // nova verify reports a damaged one.
		isWanted := !batch.Parked && slices.ContainsFunc(batch.Slots, func(s format.BatchSlot) bool { return slots[s.Slot] })
		if due, err := keys.ParseDue(r.Key); err == nil && isWanted {
			f.note(due, r)
		}
		return nil
	})
	return err
}

// tellObjectFailures reports the failed work on a settled object. It must precede other words on a dead object's
// state: a failure rewrites the marker, and the wait for a backup only follows from that.
func (o *Overview) tellObjectFailures(ctx context.Context, e *Explanation, k *keys.Settled) error {
	var f failures
	for _, q := range []keys.Queue{keys.Orphan, keys.GC, keys.Reap} {
		if err := o.findFailures(ctx, &f, q, keys.ShardOfObject(k.Key(), o.Dials.Shards), func(due *keys.Due) bool {
			return due.Object == k.Key() || due.Object == k.Derived().Key()
		}); err != nil {
			return err
		}
	}
	if i := slices.IndexFunc(f.named, func(work failedWork) bool { return work.Queue != keys.GC }); i >= 0 {
		e.is("no stream needs it, and its deletion has failed %s", f.named[i].often())
	}
	f.tell(e)
	return nil
}

// tellSlotFailures reports the failed work of the duty whose turn it is at a slot. See tellObjectFailures.
func (o *Overview) tellSlotFailures(ctx context.Context, e *Explanation, id chainID, c *chain, slot uint64) (err error) {
	var f failures
	switch {
	case slot < c.trim.Trimmed:
	case slot < c.trim.Rewritten:
		err = o.failuresAtChain(ctx, &f, keys.TrimCheck, id)
		if len(f.named) > 0 {
			e.is("garbage: the deletion of its server's shared objects has failed %s", f.named[0].often())
		}
	case slot < c.head.Checkpoint:
		err = o.failuresAtSlots(ctx, &f, id, map[uint64]bool{slot: true})
	default:
		err = o.failuresAtChain(ctx, &f, keys.Settle, id)
	}
	f.tell(e)
	return err
}

// tellStreamFailures reports the failed work on a living stream's objects, and on the slots that its refs name.
func (o *Overview) tellStreamFailures(ctx context.Context, e *Explanation, id uint64, slots *slotSet) error {
	var f failures
	if err := o.failuresAtObjects(ctx, &f, func(k *keys.Settled) bool { return k.Stream == id }); err != nil {
		return err
	}
	for _, chain := range slots.chains {
		if err := o.failuresAtSlots(ctx, &f, chain, slots.byChain[chain]); err != nil {
			return err
		}
	}
	f.tell(e)
	return nil
}

// slotSet keeps its chains in the order in which they were added.
type slotSet struct {
	chains  []chainID
	byChain map[chainID]map[uint64]bool
}

func (s *slotSet) add(id chainID, slot uint64) {
	if s.byChain == nil {
		s.byChain = map[chainID]map[uint64]bool{}
	}
	if s.byChain[id] == nil {
		s.chains, s.byChain[id] = append(s.chains, id), map[uint64]bool{}
	}
	s.byChain[id][slot] = true
}
