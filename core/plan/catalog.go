package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// CommitWrites is the one transaction that makes a durable object visible. The rows
// that the object covers go; the catalog row that names the object is put at the
// key of the last. lease is the chain's lease for a settle rewrite, and has no key
// for GC. intent is compared as the caller last read it.
//
// If the output replaces objects, the same transaction arms a reap-check for each
// old one, so that it is watched from the instant at which its last ref goes.
func CommitWrites(d *core.Dials, o *Output, du *DurableObject, intent, lease core.Version, now core.Ms) []core.Write {
	row, taken := o.catalogRow(d, du)
	ws := make([]core.Write, 0, 9)
	ws = append(ws, core.If(o.Descriptor), core.If(intent))
	if lease.Key != "" {
		ws = append(ws, core.If(lease))
	}
	from, to := "", ""
	if taken {
		ws = append(ws, core.If(o.Catalog.Version))
		from, to = o.Catalog.Key, o.Catalog.Key
	}
	for _, merged := range o.mergedRows { // No lease keeps a GC or the retention duty off these rows.
		ws = append(ws, core.If(merged))
		to = merged.Key
	}
	if rows := o.Rows[:du.Rows]; len(rows) > 0 {
		first, last := &rows[0], &rows[len(rows)-1]
		ws = append(ws, core.If(first.Version))
		if last.Key != first.Key {
			ws = append(ws, core.If(last.Version))
		}
		if !taken {
			from = first.Key
		}
		to = last.Key
	}
	if from != to {
		ws = append(ws, core.DelRange(from, to))
	}
	ws = append(ws, core.Put(to, row.Encode()))
	for i := range o.Replaces() {
		old := o.replaced(i)
		ws = append(ws, ArmReap(d, o.objectKey(old), old, now))
	}
	// Another attempt may have written the object by an older watermark. The reap-check of
	// its dead records was armed for the object that it replaces: this one needs its own, or
	// no GC ever looks at it. The daily GC, too, may have come for the old object.
	if first := du.Footer.Chunk(0); first.End() <= du.LiveFrom {
		e := o.Entry(du)
		ws = append(ws, ArmDailyGC(d, o.Key.Stream, now), ArmReap(d, du.Key.Key(), &e, now))
	}
	return ws
}

// catalogRow is the row that the commit puts. taken reports whether the row takes the
// place of Catalog: the new entry replaces some of the entries there, or follows them
// and the row has room.
func (o *Output) catalogRow(d *core.Dials, du *DurableObject) (row format.Ref, taken bool) {
	e := o.Entry(du)
	var es []format.Entry
	switch {
	case len(o.merged) > 0:
		es = append(append(es, o.Catalog.Entries[:o.Index]...), e)
		taken = true
	case o.Revise:
		es = append(es, o.Catalog.Entries...)
		es[o.Index], taken = e, true
	case endsAt(&o.Catalog, e.First) && len(o.Catalog.Entries) < d.EntriesPerRow:
		es = append(append(es, o.Catalog.Entries...), e)
		taken = true
	default:
		es = append(es, e)
	}
	return format.Ref{Kind: format.CatalogRow, First: es[0].First, End: es[len(es)-1].End(), Entries: es}, taken
}

// RetireWrites is the transaction that deletes span rows which lie wholly below the
// watermark. The rows touch and ascend. Batch markers go on watching their slots.
func RetireWrites(stream, lease core.Version, rows []RefRow) []core.Write {
	first, last := &rows[0], &rows[len(rows)-1]
	ws := []core.Write{core.If(stream)}
	if lease.Key != "" {
		ws = append(ws, core.If(lease))
	}
	ws = append(ws, core.If(first.Version))
	if first.Key != last.Key {
		ws = append(ws, core.If(last.Version), core.DelRange(first.Key, last.Key))
	}
	return append(ws, core.Del(last.Key))
}

// ArmReap puts a reap-check, ripe one read grace from now, for the object that an
// entry names.
func ArmReap(d *core.Dials, objectKey string, e *format.Entry, now core.Ms) core.Write {
	m := format.ReapMarker{Class: e.Class, Footer: e.Footer}
	return core.Put(keys.DueReap(keys.ShardOfObject(objectKey, d.Shards), d.GraceEnd(now), objectKey), m.Encode())
}

// FindEntry finds the entry of a catalog row that names this very object.
func FindEntry(row *format.Ref, o *keys.Settled) (int, bool) {
	for i := range row.Entries {
		e := &row.Entries[i]
		if e.Epoch == o.Epoch && e.First == o.First && e.Revision == o.Revision &&
			e.Generation == o.Inc.Generation && e.CreatedRev == o.Inc.CreatedRev && !e.Lost {
			return i, true
		}
	}
	return 0, false
}
