package status

import (
	"context"
	"errors"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/cluster"
)

// whySlot explains a slot: four numbers of its chain say what becomes of it.
func (o *Overview) whySlot(ctx context.Context, star string, epoch, slot uint64) (Explanation, error) {
	key := keys.Slot(star, epoch, slot)
	e := Explanation{Kind: "slot", Name: key}
	_, all, err := o.chains(ctx, rangeFrom(keys.ChainRows(star, epoch)), rangeEnd(keys.ChainRows(star, epoch)))
	if err != nil {
		return e, err
	}
	c := all[chainID{star, epoch}]
	if c != nil {
		if err := o.tellSlotFailures(ctx, &e, chainID{star, epoch}, c, slot); err != nil {
			return e, err
		}
	}
	switch {
	case c == nil:
		if o.tellStray(ctx, &e, key) {
			return e, nil
		}
		if err := o.tellDeletion(ctx, &e, key); err != nil {
			return e, err
		}
		return e, o.tellAbsent(ctx, &e, "gone: its write-ahead log does not exist (any more)")
	case slot < c.trim.Trimmed:
		e.is("deleted")
		e.tell(0, "all shared objects of this write-ahead log below number %d are deleted", c.trim.Trimmed)
		return e, o.tellDeletion(ctx, &e, key)
	case c.head.State != format.ChainOpen && slot >= c.head.Cut:
		e.is("garbage: it lies past the end of its write-ahead log")
		e.tell(c.head.CutAt, "the log was ended before shared object %d. The objects from there on were never acknowledged, unless the buckets have lost the first of them", c.head.Cut)
		if c.head.State == format.ChainSwept {
			e.tell(c.head.SweptAt+o.Dials.InProduction().KeepDropped, "the background job settle deletes it. "+
				"An intact object stays until then, and %s lists it",
				o.Spell.Command("nova lost ls --dropped"))
		}
		e.watched("marker", "the task of the job settle for its write-ahead log", 0, 0)
	case slot >= c.head.Checkpoint:
		e.is("in use, if it exists: the server has not indexed it yet")
		e.tell(0, "the shared objects of this write-ahead log below number %d are indexed", c.head.Checkpoint)
		e.watched("marker", "the task of the job settle for its write-ahead log", 0, 0)
	default:
		if err := o.whyAbsorbed(ctx, &e, c, star, epoch, slot); err != nil {
			return e, err
		}
	}
	if err := o.tellContents(ctx, &e, c.consts.Stores, key); err != nil {
		return e, err
	}
	for _, store := range c.consts.Stores {
		o.tellStanding(ctx, &e, core.Obj{Store: store, Key: key})
	}
	return e, nil
}

// mostNamed is how many streams of a slot are named.
const mostNamed = 5

// tellContents says which records a slot has, by its footer. Where no store answers, it says
// nothing.
func (o *Overview) tellContents(ctx context.Context, e *Explanation, stores []core.Store, key string) error {
	for _, name := range stores {
		if o.stores[name] == nil {
			continue
		}
		within, cancel := context.WithTimeout(ctx, storeWithin)
		r, err := o.stores[name].Do(within, core.ReadTail(core.Obj{Store: name, Key: key}, format.TailRead), nil)
		cancel()
		if err != nil || r.Outcome != core.OK {
			continue
		}
		tail, err := format.ParseTail(r.Val, r.Size)
		if err != nil || !tail.Whole {
			continue
		}
		for i := range min(tail.Footer.Len(), mostNamed) {
			c := tail.Footer.Chunk(i)
			stream, err := o.streamName(ctx, c.Stream)
			if err != nil {
				return err
			}
			e.tell(c.Newest, "records %d to %d of %s were written into it", c.First, c.End()-1, stream)
		}
		if n := tail.Footer.Len() - mostNamed; n > 0 {
			e.tell(0, "and %s more", count(int64(n), "range of records", "ranges of records"))
		}
		return nil
	}
	return nil
}

// streamName names a stream for people, whether it lives or not.
func (o *Overview) streamName(ctx context.Context, id uint64) (string, error) {
	s, found, err := decoded(ctx, o, keys.Stream(id), format.DecodeStream)
	switch {
	case !found || err != nil:
		return fmt.Sprintf("stream number %d, which is gone", id), err
	case s.Deleted:
		return fmt.Sprintf("%s/%s, which was deleted", s.Bucket, s.Name), nil
	}
	return s.Bucket + "/" + s.Name, nil
}

// batchSlots is more slots than a batch has.
const batchSlots = 4096

// whyAbsorbed explains a slot whose records have refs: it stands until they are rewritten, and
// one read grace more.
func (o *Overview) whyAbsorbed(ctx context.Context, e *Explanation, c *chain, star string, epoch, slot uint64) error {
	shard := keys.ShardOfChain(star, epoch, o.Dials.Shards)
	var batch format.BatchMarker
	var marker string
	_, err := o.Rows(ctx, 0, keys.DueDenorm(shard, star, epoch, slot-min(slot, batchSlots)), keys.DueDenorm(shard, star, epoch, slot)+"\x00", func(r core.Row) error {
		m, err := format.DecodeBatchMarker(r.Val)
		for i := range m.Slots {
			if m.Slots[i].Slot == slot {
				batch, marker = m, r.Key
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	now, grace := cluster.WallClock(), o.Dials.ReadGrace
	switch {
	case marker == "" && slot < c.trim.Rewritten && c.trim.RewrittenAt == format.DeletionBegun:
		e.is("garbage: it is being deleted")
		e.tell(0, "the background job trimcheck is deleting the shared objects below number %d, and has reached number %d", c.trim.Rewritten, c.trim.Trimmed)
		e.watched("marker", "the task of the job trimcheck", 0, 0)
	case marker == "" && slot < c.trim.Rewritten:
		o.tellFloor(ctx, e, keys.ChainTrim(star, epoch), c.trim.RewrittenAt+grace)
		e.is("garbage: it goes %s", When(c.trim.RewrittenAt+grace, now))
		e.tell(c.trim.RewrittenAt, "all of its records were found to be compacted")
		e.tell(c.trim.RewrittenAt+grace, "the background job trimcheck deletes it: readers may still use it until then")
		e.watched("ref", "index entries of its streams", 0, c.trim.RewrittenAt)
		e.watched("marker", "the task that compacts it, and then the task that deletes it", 0, 0)
		e.goes(c.trim.RewrittenAt + grace)
	case marker == "":
		end, err := o.endOfDead(ctx, chainID{star, epoch}, c)
		if err != nil {
			return err
		}
		if slot >= end {
			e.is("garbage: it goes when shared object %d of its write-ahead log has gone", end)
			e.tell(0, "all of its records are compacted. Shared objects are deleted in the order in which they were written, "+
				"and number %d still waits for compaction: %s %s",
				end, o.Spell.Command("nova why"), remedy.Argument(keys.Slot(star, epoch, end)))
			e.watched("ref", "index entries of its streams", 0, now)
			e.watched("marker", "the task that compacts it, and then the task that deletes it", 0, 0)
			return nil
		}
		e.is("garbage: it goes in %s at the latest", human.Rounded(2*grace))
		e.tell(0, "all of its records are compacted. The background job trimcheck notes that next, and deletes the object one undo window (%s) later", human.Rounded(grace))
		e.watched("ref", "index entries of its streams", 0, now)
		e.watched("marker", "the task that compacts it, and then the task that deletes it", 0, 0)
		e.goes(now + 2*grace)
	case batch.Parked:
		e.is("in use, and its compaction failed for good")
		e.tell(0, "task %s is parked: %s %s", marker, o.Spell.Command("nova why"), remedy.Argument("park/denorm/"+marker))
		e.watched("ref", "index entries of its streams", batch.Birth, 0)
		e.watched("marker", marker, 0, 0)
	case batch.Missing != 0:
		e.is("in use, and its compaction waits for missing or damaged shared objects")
		e.tell(batch.Missing, "shared objects that are compacted together with it are missing or damaged in every store: %s names them. They are looked for again %s",
			o.Spell.Command("nova lost ls"), When(batch.Ready, now))
		e.watched("ref", "index entries of its streams", batch.Birth, 0)
		e.watched("marker", marker, 0, 0)
	default:
		e.is("in use: its records wait for compaction, which is due %s", When(batch.Ready, now))
		e.tell(batch.Birth, "its records were indexed: readers find them in this object")
		e.tell(batch.Ready, "the background job denorm compacts them into objects of their own streams. The shared object is deleted one undo window (%s) later", human.Rounded(grace))
		e.watched("ref", "index entries of its streams", batch.Birth, max(batch.Ready, now))
		e.watched("marker", marker, 0, 0)
		e.goes(max(batch.Ready, now) + grace)
	}
	return nil
}

// tellStray looks in every store for an object of which etcd knows nothing. One that stands may be
// all that is left of records whose rows were lost.
func (o *Overview) tellStray(ctx context.Context, e *Explanation, key string) (stands bool) {
	for _, name := range o.Identity().Stores {
		store := o.stores[name]
		if store == nil {
			continue
		}
		within, cancel := context.WithTimeout(ctx, storeWithin)
		r, err := store.Do(within, core.Stat(core.Obj{Store: name, Key: key}), nil)
		cancel()
		if err == nil && r.Outcome == core.OK {
			stands = true
			e.tell(0, "store %s has it: %s", name, Bytes(r.Size))
		}
	}
	if stands {
		e.is("it exists, and the metastore knows nothing of it: do not delete it by hand")
		e.tell(0, "was the metastore rolled back, or is this another copy of it? %s says more", o.Spell.Command("nova verify"))
		if _, err := keys.ParseSettled(key); err == nil {
			e.tell(0, "if not, it has leaked: %s has it deleted, unless it is an only copy. %s says which",
				o.Spell.Command("nova reclaim"), o.Spell.Command("nova reclaim --dry-run"))
		}
	}
	return stands
}

// tellStanding says whether an object stands in a store.
func (o *Overview) tellStanding(ctx context.Context, e *Explanation, at core.Obj) {
	store := o.stores[at.Store]
	if store == nil {
		e.tell(0, "store %s was not asked for it", at.Store)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	r, err := store.Do(ctx, core.Stat(at), nil)
	switch {
	case r.Outcome == core.Absent:
		e.tell(0, "store %s does not have it", at.Store)
	case err != nil:
		e.tell(0, "store %s does not say whether it has it: %v", at.Store, err)
	default:
		written, _ := store.Written(ctx, at.Key) // 0: the store does not say
		e.tell(written, "store %s has it: %s", at.Store, Bytes(r.Size))
		e.stands(written)
		if _, err := store.Do(ctx, core.ReadTail(at, 1), nil); err != nil && r.Size > 0 { // No row notes a failed read.
			e.tell(0, "store %s fails to read it: %v", at.Store, err)
		}
	}
}

// whySettled explains an object of one stream: it is in use while a ref of the stream names it.
func (o *Overview) whySettled(ctx context.Context, k keys.Settled) (Explanation, error) {
	e := Explanation{Kind: "object", Name: k.Key()}
	stream, err := o.streamName(ctx, k.Stream)
	if err != nil {
		return e, err
	}
	e.tell(0, "it belongs to %s", stream)
	if damaged, err := o.tellDamage(ctx, &e, k.Stream, func(m *admin.MissingRange) bool { return m.Object == e.Name }); err != nil {
		return e, err
	} else if damaged {
		e.is("in use, and missing or damaged")
	}
	from, end := keys.RefRange(k.Stream, k.First)
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		ref, err := format.DecodeRef(r.Val)
		if err != nil {
			return err
		}
		i, found := plan.FindEntry(&ref, &k)
		if !found {
			return errEnough
		}
		x := &ref.Entries[i]
		e.is("in use: %s reads its records %d to %d there", stream, max(x.First, x.LiveFrom), x.End()-1)
		e.watched("ref", r.Key, 0, 0)
		if x.LiveFrom > x.First {
			e.tell(0, "its records below %d are dead. If it still has them, it is compacted again within %s of a trim, or once half of it and %s are dead",
				x.LiveFrom, human.Rounded(o.Dials.GCEvery), Bytes(o.Dials.GCMinDead))
		}
		return errEnough
	})
	if err != nil && !errors.Is(err, errEnough) {
		return e, err
	}
	if !e.Found {
		e.tell(0, "the stream's index does not name it")
	}
	if err := o.tellObjectFailures(ctx, &e, &k); err != nil {
		return e, err
	}
	store := o.Identity().Home()
	watched, err := o.tellWatchers(ctx, &e, &k, &store)
	if err == nil && !watched && !e.Found {
		watched, err = o.tellSweep(ctx, &e, &k)
	}
	if err != nil {
		return e, err
	}
	if !e.Found && !watched {
		if o.tellStray(ctx, &e, k.Key()) {
			return e, nil
		}
		if err := o.tellDeletion(ctx, &e, k.Key()); err != nil {
			return e, err
		}
		if e.State == "" {
			if err := o.tellAbsent(ctx, &e, "gone, or it never existed: no index entry and no task names it"); err != nil {
				return e, err
			}
		}
	}
	o.tellStanding(ctx, &e, core.Obj{Store: store, Key: k.Key()})
	return e, nil
}

// tellWatchers finds the markers that will bring a duty to a settled object. An intent also says
// in which store the object is.
func (o *Overview) tellWatchers(ctx context.Context, e *Explanation, k *keys.Settled, store *core.Store) (found bool, err error) {
	now, shard := cluster.WallClock(), keys.ShardOfObject(k.Key(), o.Dials.Shards)
	for _, key := range []string{keys.DueOrphan(shard, k.Key()), keys.DueOrphan(shard, k.Derived().Key())} {
		x, stands, err := decoded(ctx, o, key, format.DecodeIntent)
		if err != nil {
			return false, err
		}
		if stands {
			found, *store = true, x.Store
			at := plan.OrphanAt(&o.Dials, &x) + o.Dials.OrphanGrace
			if x.Condemned && !e.Found {
				o.tellFloor(ctx, e, key, at)
			}
			e.is("being written, or left over: the background job orphan checks it %s", When(at, now))
			if x.Birth == 0 {
				e.tell(x.JudgedAt, "nova reclaim or the search for late writes found that nothing would ever delete it. A second check deletes it unless the index names it: task %s", key)
			} else {
				e.tell(x.Birth, "a compaction announced that it would write this object: task %s", key)
			}
			if x.Condemned && x.Birth != 0 {
				e.tell(x.JudgedAt, "it did not come into use in time. A second check deletes it unless the index names it")
			}
			e.tell(at, "the background job orphan checks it")
			e.watched("intent", key, x.Birth, 0)
			break
		}
	}
	for _, q := range []keys.Queue{keys.Reap, keys.GC} {
		from, end := keys.MarkersRange(q, shard)
		_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
			due, err := keys.ParseDue(r.Key)
			if err != nil || due.Object != k.Key() {
				return nil
			}
			m, err := format.DecodeReapMarker(r.Val)
			if err != nil {
				return err
			}
			found = true
			if m.Confirmed {
				o.tellFloor(ctx, e, r.Key, due.At)
			}
			o.tellReap(e, &due, &m, r.Key, now)
			return errEnough
		})
		if err != nil && !errors.Is(err, errEnough) {
			return found, err
		}
	}
	from, end := keys.ParkRange()
	_, err = o.Rows(ctx, 0, from, end, func(r core.Row) error {
		if _, marker, err := keys.ParsePark(r.Key); err == nil {
			if due, err := keys.ParseDue(marker); err == nil && due.Object == k.Key() {
				found = true
				e.is("it waits for a task that failed for good")
				e.tell(0, "%s %s says why", o.Spell.Command("nova why"), remedy.Argument(r.Key))
			}
		}
		return nil
	})
	return found, err
}

// tellReap says what a reap-check, or a GC rewrite, is going to do with an object.
func (o *Overview) tellReap(e *Explanation, due *keys.Due, m *format.ReapMarker, key string, now core.Ms) {
	grace := o.Dials.ReadGrace
	e.watched("marker", key, max(due.At-grace, 0), 0) // GC's markers have no time
	switch {
	case due.Queue == keys.GC:
		e.goes(max(m.NotBefore, now) + 2*grace)
		if m.Trimmed {
			e.is("partly trimmed")
		} else {
			e.is("mostly dead")
		}
		e.tell(max(m.NotBefore, now), "%s of it are dead: the background job gc compacts the live records, and the object is deleted two undo windows later: task %s", Bytes(m.Dead), key)
	case m.Confirmed:
		e.is("dead: it goes %s", When(due.At, now))
		e.tell(due.At-grace, "a check found that the index names no part of it")
		e.tell(due.At, "the background job reap checks again, and deletes it: task %s", key)
		e.watched("ref", "an index entry that was removed", 0, due.At-grace)
		e.goes(due.At)
	default:
		e.is("dead, it seems: it goes %s at the earliest", When(due.At+grace, now))
		e.tell(due.At-grace, "an index entry that named it was removed at about this time")
		e.tell(due.At, "the background job reap checks whether any of its records is alive: task %s", key)
		e.tell(due.At+grace, "if none is, the object is deleted")
		e.watched("ref", "an index entry that was removed", 0, due.At-grace)
		e.goes(due.At + grace)
	}
}
