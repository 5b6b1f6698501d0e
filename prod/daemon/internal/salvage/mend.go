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

// MendOptions say how far Mend goes.
type MendOptions struct {
	DryRun bool // change nothing
	// DropDamaged also replaces an object that exists and has damaged records without a copy. Their
	// damaged bytes are deleted with it.
	DropDamaged bool
}

// mend is the state of Mend.
type mend struct {
	MendOptions
	damaged map[string]format.DamagedRecords // the rows of damage/records, by object
	putBack []string                         // objects that no ref names any more, and that were copied from

	// For the catalog row that is being replaced:
	reaps []core.Write // of the objects that it names no longer
	rows  []core.Write // of damage/records
}

// Mend rebuilds the settled objects that have a row of damage/records, as far as their records have a
// copy: in a rewritten slot, in a replaced object, or in the intact part of the object itself. It gives
// no record up. The others get entries without an object, stay listed as missing, and are added to the
// loss; if their old object is put back, the next Mend takes them from it.
//
// The orphan duty must not be running: as in Rebuild, a new object has no intent.
func (c *Cluster) Mend(ctx context.Context, o MendOptions, loss *Loss) error {
	m := &mend{MendOptions: o, damaged: map[string]format.DamagedRecords{}}
	from, end := keys.DamagedRecordsRange()
	if _, err := scan.Rows(ctx, c.Meta, 0, from, end, func(r core.Row) error {
		if d, err := format.DecodeDamagedRecords(r.Val); err == nil { // nova verify reports the others.
			m.damaged[d.Object] = d
		}
		return nil
	}); err != nil || len(m.damaged) == 0 {
		return err
	}
	r := &rebuild{Cluster: c, loss: loss, write: !o.DryRun, mend: m}
	if err := r.run(ctx, nil); err != nil || o.DryRun {
		return err
	}
	for _, object := range m.putBack { // Only now: one may have had records for several rows.
		if err := r.commit(ctx, object, r.armReap(object)); err != nil {
			return err
		}
	}
	return nil
}

func (r *rebuild) armReap(object string) core.Write {
	return plan.ArmReap(&r.Env.Dials, object, &format.Entry{Class: core.Standard}, r.Now())
}

// mendEntry returns entries that cover the records of a damaged one, or the entry itself.
func (r *rebuild) mendEntry(ctx context.Context, s *stream, old *format.Entry) ([]format.Entry, error) {
	m, object := r.mend, plan.ObjectOf(s.Bucket, s.id, old)
	damage := m.damaged[object.Key()]
	chunks, err := r.intactCopies(ctx, s, old)
	if err != nil {
		return nil, err
	}
	live := max(old.LiveFrom, s.watermark)
	gained, gaps := coverage(format.Records{First: live, End: old.End()}, &damage, chunks)
	if gained == 0 || !m.mayLeaveOut(gaps, &damage) {
		for _, x := range damage.Ranges {
			r.loss.add(s, x.First, x.End)
		}
		r.loss.Passed += gained
		return []format.Entry{*old}, nil
	}
	kept, err := r.keep(ctx, s, old, chunks)
	if err != nil {
		return nil, err
	}
	r.loss.Rebuilt += gained
	m.rows = append(m.rows, core.Del(keys.DamagedRecords(s.id, old.First)))
	entries := withGaps(old, kept)
	for i := range entries {
		if e := &entries[i]; e.Lost && e.End() > live {
			e.Lost, e.Revision, e.Generation, e.CreatedRev, e.Footer = false, old.Revision+1, old.Generation, old.CreatedRev, old.Footer
			r.loss.add(s, e.LiveFrom, e.End())
			m.rows = append(m.rows, core.Put(keys.DamagedRecords(s.id, e.First), format.DamagedRecords{
				Object: plan.ObjectOf(s.Bucket, s.id, e).Key(), Absent: true, Since: damage.Since,
				Ranges: []format.Records{{First: max(e.First, live), End: e.End()}},
			}.Encode()))
		}
	}
	if len(gaps) > 0 && len(r.loss.Objects) < mostRanges {
		r.loss.Objects = append(r.loss.Objects, object.Key())
	}
	if !damage.Absent || len(gaps) == 0 { // Otherwise it must stay if it is put back.
		m.reaps = append(m.reaps, r.armReap(object.Key()))
	}
	for _, c := range chunks {
		// Any object of another incarnation has its watcher, and may yet be committed.
		if source, err := keys.ParseSettled(c.slot); err == nil && source != object && source.Inc == object.Inc && !slices.Contains(m.putBack, c.slot) {
			m.putBack = append(m.putBack, c.slot)
		}
	}
	return entries, nil
}

// coverage returns how many damaged records the chunks have, and which live records they lack.
func coverage(live format.Records, damage *format.DamagedRecords, chunks []copyInSlot) (gained uint64, gaps []format.Records) {
	next := live.First
	for _, c := range chunks {
		if next < c.First {
			gaps = append(gaps, format.Records{First: next, End: c.First})
		}
		if first := max(c.First, next); damage.Covers(first, c.End()) {
			gained += c.End() - first
		}
		next = c.End()
	}
	if next < live.End {
		gaps = append(gaps, format.Records{First: next, End: live.End})
	}
	return gained, gaps
}

// mayLeaveOut reports whether an object may be replaced without some of its records. Those that are
// not listed as damaged may be readable, whatever one look at the object has said.
func (m *mend) mayLeaveOut(gaps []format.Records, damage *format.DamagedRecords) bool {
	return !slices.ContainsFunc(gaps, func(g format.Records) bool {
		return !damage.Covers(g.First, g.End) || !damage.Absent && !m.DropDamaged
	})
}

// intactCopies returns an intact copy of each live chunk of an entry that has one, ascending.
func (r *rebuild) intactCopies(ctx context.Context, s *stream, old *format.Entry) (intact []copyInSlot, err error) {
	found, err := r.settledChunks(ctx, s, old)
	if err != nil {
		return nil, err
	}
	found = append(found, liveChunks(s, old, r.chunks[s.id])...)
	slices.SortStableFunc(found, byFirstRecord)
	for _, c := range unambiguous(liveChunks(s, old, found), plan.ObjectOf(s.Bucket, s.id, old).Key()) {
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

// unambiguous returns ascending chunks without those that disagree about a record, as a slot does that
// is put back after its sequence numbers were given out again. The chunks of the object own are right.
func unambiguous(chunks []copyInSlot, own string) (right []copyInSlot) {
	for len(chunks) > 0 {
		first, n, end, agree := chunks[0], 1, chunks[0].End(), true
		for ; n < len(chunks) && chunks[n].First < end; n++ {
			c := &chunks[n]
			end, agree = max(end, c.End()), agree && c.First == first.First && c.Count == first.Count && c.CRC == first.CRC
		}
		for _, c := range chunks[:n] {
			if agree || c.slot == own {
				right = append(right, c)
			}
		}
		chunks = chunks[n:]
	}
	return right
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

// commitMended replaces a catalog row and arms reap-checks for the objects that it named. Then it
// brings the rows of damage/records up to date; if that fails, an auditor and a scrub do.
func (r *rebuild) commitMended(ctx context.Context, row string, writes []core.Write) error {
	reaps, rows := r.mend.reaps, r.mend.rows
	r.mend.reaps, r.mend.rows = nil, nil
	err := r.commit(ctx, row, append(writes, reaps...)...)
	for i := 0; err == nil && i < len(rows); i++ {
		err = r.commit(ctx, rows[i].Version.Key, rows[i])
	}
	return err
}
