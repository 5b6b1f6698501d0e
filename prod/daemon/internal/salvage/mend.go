package salvage

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/daemon/internal/scan"
)

// mend is the state of Mend.
type mend struct {
	damaged map[string]format.DamagedRecords // the rows of damage/records, by object
	// Of the catalog row that is being replaced:
	replaced []string       // objects that it names no longer
	missing  []format.Entry // new entries whose records have no copy
}

// Mend rebuilds the settled objects that have a row of damage/records, as far as their records have a
// copy: in a rewritten slot, in a replaced object, or in the intact part of the object itself. It gives
// nothing up. The other records get entries without an object, stay listed as missing, and are added
// to the loss; if their old object is put back, the next Mend takes them from it.
//
// No auditor may be running, as for Rebuild. With dryRun nothing is changed.
func (c *Cluster) Mend(ctx context.Context, dryRun bool, loss *Loss) error {
	m := &mend{damaged: map[string]format.DamagedRecords{}}
	from, end := keys.DamagedRecordsRange()
	if _, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		if d, err := format.DecodeDamagedRecords(r.Val); err == nil { // nova verify reports the others.
			m.damaged[d.Object] = d
		}
		return nil
	}); err != nil || len(m.damaged) == 0 {
		return err
	}
	return (&rebuild{Cluster: c, loss: loss, write: !dryRun, mend: m}).run(ctx, nil)
}

// mendEntry returns entries that cover the records of a damaged one. That is the entry itself if none
// of its damaged records has a copy.
func (r *rebuild) mendEntry(ctx context.Context, s *stream, old *format.Entry) ([]format.Entry, error) {
	object := plan.ObjectOf(s.Bucket, s.id, old)
	damage := r.mend.damaged[object.Key()]
	chunks, err := r.intactCopies(ctx, s, old)
	if err != nil {
		return nil, err
	}
	rebuilt := r.loss.Rebuilt
	for _, c := range chunks {
		if damage.Covers(max(c.First, old.LiveFrom, s.watermark), c.End()) && c.slot != object.Key() {
			r.loss.Rebuilt += c.End() - max(c.First, s.watermark)
		}
	}
	if r.loss.Rebuilt == rebuilt {
		for _, x := range damage.Ranges {
			r.loss.add(s, x.First, x.End)
		}
		return []format.Entry{*old}, nil
	}
	kept, err := r.keep(ctx, s, old, chunks)
	if err != nil {
		return nil, err
	}
	entries, missing := withGaps(old, kept), len(r.mend.missing)
	for i := range entries {
		if e := &entries[i]; e.Lost && e.End() > max(e.LiveFrom, s.watermark) {
			e.Lost, e.Revision, e.Generation, e.CreatedRev, e.Footer = false, old.Revision+1, old.Generation, old.CreatedRev, old.Footer
			r.loss.add(s, e.LiveFrom, e.End())
			r.mend.missing = append(r.mend.missing, *e)
		}
	}
	if !damage.Absent || len(r.mend.missing) == missing { // Otherwise it must stay if it is put back.
		r.mend.replaced = append(r.mend.replaced, object.Key())
	}
	for _, c := range chunks {
		// An object of the entry's incarnation was visible once, and has been put back. Any other has its
		// watcher, and may yet be committed.
		if source, err := keys.ParseSettled(c.slot); err == nil && source.Inc == object.Inc && !slices.Contains(r.mend.replaced, c.slot) {
			r.mend.replaced = append(r.mend.replaced, c.slot)
		}
	}
	return entries, nil
}

// intactCopies returns an intact copy of each live chunk of an entry that has one, ascending.
func (r *rebuild) intactCopies(ctx context.Context, s *stream, old *format.Entry) (intact []copyInSlot, err error) {
	found, err := r.settledChunks(ctx, s, old)
	if err != nil {
		return nil, err
	}
	found = append(found, liveChunks(s, old, r.chunks[s.id])...)
	slices.SortStableFunc(found, byFirstRecord)
	for _, c := range liveChunks(s, old, found) {
		if n := len(intact); n > 0 && c.First < intact[n-1].End() {
			continue
		}
		switch ok, err := r.isIntact(ctx, c.slot, &c.Chunk); {
		case ok:
			intact = append(intact, c)
		case err != nil:
			return nil, err
		}
	}
	return intact, nil
}

// settledChunks returns the chunks of the home's objects that may have records of an entry. Those of
// the entry's own object come first.
func (r *rebuild) settledChunks(ctx context.Context, s *stream, old *format.Entry) (found []copyInSlot, err error) {
	own, home := plan.ObjectOf(s.Bucket, s.id, old), []core.Store{r.Env.Stores.Home(old.Class)}
	objects := []string{own.Key()}
	if err := r.list(ctx, home[0], keys.StreamPrefix(s.Bucket, s.id), func(item core.Item) {
		o, err := keys.ParseSettled(item.Key)
		if err == nil && o != own && (o.Inc == own.Inc || o.First == own.First && o.Epoch == own.Epoch) {
			objects = append(objects, item.Key)
		}
	}); err != nil {
		return nil, err
	}
	for _, key := range objects {
		footer, err := r.readFooter(ctx, home, key)
		if err != nil {
			return nil, err
		}
		r.slots[key] = home
		for _, c := range footer.Chunks() {
			found = append(found, copyInSlot{c, key})
		}
	}
	return found, nil
}

// commitMended replaces a catalog row, arms reap-checks for the objects that it named, and then lists
// the records that are still missing. An auditor drops the rows of the damage that is mended.
func (r *rebuild) commitMended(ctx context.Context, s *stream, row string, writes []core.Write) error {
	replaced, missing := r.mend.replaced, r.mend.missing
	r.mend.replaced, r.mend.missing = nil, nil
	for _, object := range replaced {
		writes = append(writes, plan.ArmReap(&r.Env.Dials, object, &format.Entry{Class: core.Standard}, r.Now()))
	}
	if err := r.commit(ctx, row, writes...); err != nil {
		return err
	}
	for i := range missing {
		e := &missing[i]
		key := keys.DamagedRecords(s.id, e.First)
		damage := format.DamagedRecords{
			Object: plan.ObjectOf(s.Bucket, s.id, e).Key(), Absent: true, Since: r.Now(),
			Ranges: []format.Records{{First: max(e.LiveFrom, s.watermark), End: e.End()}},
		}
		if err := r.commit(ctx, key, core.Put(key, damage.Encode())); err != nil {
			return err
		}
	}
	return nil
}
