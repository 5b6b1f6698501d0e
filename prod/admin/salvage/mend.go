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

// MendOptions say how far Mend goes.
type MendOptions struct {
	DryRun bool // change nothing
	// DropDamaged also replaces an object that exists and has damaged records without a copy. Their
	// damaged bytes are deleted with it.
	DropDamaged bool
}

// mender decides what replaces the settled objects that are listed as damaged.
// Invariant: no live record is marked as lost, and none that can be read is left out.
//  1. Find an intact copy of each chunk.
//  2. Leave the entry as it is, unless records are gained and all others may be left out.
//  3. Give each gap an entry that names no existing object, and list it as missing.
//  4. Arm reap-checks for the objects that are no longer needed.
type mender struct {
	*Cluster
	MendOptions
	loss    *Loss
	putBack map[string]bool // sources that were put back after their ref had gone
	lacking map[origin]bool // of objects that keep records without a copy
}

// origin names an object together with the missing parts that have replaced it. Objects of different
// streams may have the same incarnation.
type origin struct {
	stream uint64
	inc    keys.Incarnation
}

func originOf(o keys.Settled) origin { return origin{o.Stream, o.Inc} }

// Mend rebuilds the settled objects that have a row of damage/records, as far as their records have a
// copy: in a rewritten slot, in a replaced object, or in the intact part of the object itself. It gives
// no record up. The others get entries without an object, stay listed as missing, and are added to the
// loss; if their old object is put back, the next Mend takes them from it.
//
// Auditors rebuild an object by themselves only if they can do so whole, and from the sources that a
// rewrite has recorded. Mend searches the buckets instead. Auditors may be running: if they delete a source
// or change the entry meanwhile, Mend fails, unless they have rebuilt the object.
func (c *Cluster) Mend(ctx context.Context, o MendOptions, loss *Loss) error {
	damaged := map[string]*format.DamagedRecords{} // by object
	from, end := keys.DamagedRecordsRange()
	if _, err := meta.ScanRows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		if d, err := format.DecodeDamagedRecords(r.Val); err == nil { // nova verify reports the others.
			damaged[d.Object] = &d
		}
		return nil
	}); err != nil || len(damaged) == 0 {
		return err
	}
	m := mender{Cluster: c, MendOptions: o, loss: loss, putBack: map[string]bool{}, lacking: map[origin]bool{}}
	targets, err := c.findTargets(ctx, func(object string) bool { return damaged[object] != nil })
	for i := 0; i < len(targets) && err == nil; i++ {
		t, before := &targets[i], *loss
		err = m.mend(ctx, t, damaged[t.object().Key()])
		if (err != nil || loss.Records > before.Records) && m.isRebuilt(ctx, t) {
			*loss, err = before, nil
		}
	}
	if err != nil {
		return err
	}
	for _, object := range slices.Sorted(maps.Keys(m.putBack)) { // Every entry has taken what these can give.
		if name, _ := keys.ParseSettled(object); m.lacking[originOf(name)] && !o.DropDamaged {
			loss.Kept = append(loss.Kept, object)
			continue
		}
		if r := m.Driver.Do(ctx, core.Txn(m.armReap(object))); r.Outcome != core.OK {
			return fmt.Errorf("schedule the deletion of %s, which is not needed any more: %s: delete it from the bucket", object, r.Outcome)
		}
	}
	return nil
}

// isRebuilt reports whether a new object has taken the place of a whole entry, and is not listed as damaged.
func (m *mender) isRebuilt(ctx context.Context, t *target) bool {
	key := keys.DamagedRecords(t.of.id, t.First)
	listed, err := m.Meta.Rows(ctx, 0, key, key+"\x00", 1)
	if err != nil || len(listed.Rows) > 0 {
		return false
	}
	return slices.ContainsFunc(m.refOf(ctx, t).Entries, func(e format.Entry) bool {
		return e.First <= t.First && e.End() >= t.End() && !e.Lost && e.CreatedRev != t.CreatedRev
	})
}

func (m *mender) armReap(object string) core.Write {
	return plan.ArmReap(&m.Env.Dials, object, &format.Entry{Class: core.Standard}, m.Now())
}

func (m *mender) mend(ctx context.Context, t *target, damage *format.DamagedRecords) error {
	chunks, err := m.findCopies(ctx, t)
	if err != nil {
		return err
	}
	var gained uint64
	for _, c := range chunks {
		if first := max(c.First, t.firstLive()); damage.Covers(first, c.End()) {
			gained += c.End() - first
		}
	}
	r := layOut(t, chunks)
	gaps := listGaps(&r, damage.Since)
	if gaps != nil {
		m.lacking[originOf(t.object())] = true
	}
	// Records that are not listed as damaged may be readable, whatever one look at the object has said.
	unlisted := slices.ContainsFunc(gaps, func(g format.Records) bool { return !damage.Covers(g.First, g.End) })
	dropsBytes := gaps != nil && !damage.Absent
	oneSwap := len(gaps) < m.mostOutputs() // Otherwise the object would lose its ref while it is still a source.
	if gained == 0 || unlisted || dropsBytes && (!m.DropDamaged || !oneSwap) {
		m.loss.addAll(t.of, damage.Ranges)
		m.loss.Passed += gained
		return nil
	}
	m.loss.addAll(t.of, gaps)
	m.loss.Rebuilt += gained
	if gaps != nil && len(m.loss.Objects) < mostRanges {
		m.loss.Objects = append(m.loss.Objects, damage.Object)
	}
	if m.DryRun {
		return nil
	}
	if gaps == nil || dropsBytes { // Otherwise the object must stay if it is put back.
		r.also = slices.Insert(r.also, 0, m.armReap(damage.Object))
	}
	reaps, err := m.reapPutBack(ctx, t, chunks)
	if err != nil {
		return err
	}
	if gaps == nil { // In the swap, so that no crash leaves the source without a watcher.
		r.also = append(r.also, reaps...)
	}
	return m.replace(ctx, r)
}

// reapPutBack returns reap-checks for the sources that were put back after their ref had gone, unless
// another entry still waits for them. Any object of another incarnation has its watcher.
func (m *mender) reapPutBack(ctx context.Context, t *target, chunks []plan.ChunkCopy) (reaps []core.Write, err error) {
	own, armed := t.object(), map[string]bool{}
	for _, c := range chunks {
		source, err := keys.ParseSettled(c.Object)
		if err == nil && source != own && source.Inc == own.Inc && !armed[c.Object] {
			reaps, armed[c.Object] = append(reaps, m.armReap(c.Object)), true
			m.putBack[c.Object] = true
		}
	}
	if reaps == nil {
		return nil, nil
	}
	from, end := keys.RefRange(own.Stream, t.of.watermark)
	_, err = meta.ScanRows(ctx, m.Meta, 0, from, end, func(r core.Row) error {
		ref, err := plan.DecodeRefRow(r)
		for _, e := range ref.Entries {
			other := plan.ObjectOf(own.Bucket, own.Stream, &e)
			if e.Lost || e.End() <= t.of.watermark || other == own || other.Inc != own.Inc {
				continue
			}
			if m.Driver.Do(ctx, core.Stat(core.Obj{Store: m.Env.Stores.Home(e.Class), Key: other.Key()})).Outcome != core.OK {
				reaps = nil
			}
		}
		return err
	})
	return reaps, err
}

// listGaps turns the lost parts with live records into missing ones, and returns those records. A
// missing part keeps the old incarnation, by which findCopies knows the old object if it is put back.
func listGaps(r *replacement, since core.Ms) (gaps []format.Records) {
	old, s := r.old, r.old.of
	for i := range r.parts {
		e := &r.parts[i].Entry
		if e.Lost && e.End() > old.firstLive() {
			e.Lost, e.Revision, e.Footer = false, old.Revision+1, old.Footer
			e.Generation, e.CreatedRev = old.Generation, old.CreatedRev
			gaps = append(gaps, format.Records{First: max(e.First, old.firstLive()), End: e.End()})
			row := format.DamagedRecords{Object: plan.ObjectOf(s.Bucket, s.id, e).Key(), Absent: true, Since: since, Ranges: gaps[len(gaps)-1:]}
			r.also = append(r.also, core.Put(keys.DamagedRecords(s.id, e.First), row.Encode()))
		} else if i == 0 {
			r.also = append(r.also, core.Del(keys.DamagedRecords(s.id, e.First)))
		}
	}
	return gaps
}

// findCopies returns an intact copy of each live chunk of an entry that has one, ascending.
func (m *mender) findCopies(ctx context.Context, t *target) (found []plan.ChunkCopy, err error) {
	own := t.object()
	objects, err := m.locate(ctx, m.Stores, keys.StreamPrefix(own.Bucket, own.Stream))
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		if o, err := keys.ParseSettled(key); err == nil && (o.Inc == own.Inc || o.First == own.First && o.Epoch == own.Epoch) {
			chunks, err := m.readChunks(ctx, objects[key], key)
			if err != nil {
				return nil, err
			}
			found = append(found, chunks...)
		}
	}
	return m.intactCopies(ctx, t, append(found, t.inSlots...))
}
