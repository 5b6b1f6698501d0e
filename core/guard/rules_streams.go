package guard

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// judgeWatermark is rule 3 for a watermark.
func (t *txn) judgeWatermark(w *core.Write) *Objection {
	key := w.Version.Key
	id := streamOf(key)
	old, compared := t.old(key)
	descriptor, known := oldAs(t, keys.Stream(id), format.DecodeStream)
	if !compared || !known {
		return object(Compared, "%s is put, and it or its descriptor is not compared", key)
	}
	was, _ := decode(old, format.DecodeNumber)
	is, _ := format.DecodeNumber(w.Val)
	byCommand := t.isOf(keys.Settle) && t.does(core.VPut, keys.Writer(id)) // An absorb obeys a client's trim.
	if is < was || !byCommand && !t.expired(id, &descriptor).cover(was, is) {
		return object(Conserved, "%s goes from %d to %d, over records that were not seen expired", key, was, is)
	}
	return nil
}

// expired returns the records of a stream that the job has seen expired, or without a ref.
func (e *evidence) expired(id uint64, descriptor *format.Stream) (all ranges) {
	add := func(from, end uint64, newest core.Ms) {
		if descriptor.MaxAge > 0 && newest <= e.now-descriptor.MaxAge {
			all.add(from, end)
		}
	}
	d := e.stream(id).details()
	add(0, d.folded, d.newest)
	next := d.folded
	for i := range d.refs {
		x := &d.refs[i]
		if !x.damaged && d.seen.cover(next, x.End) { // Another job may have retired refs since the watermark was read.
			all.add(next, x.First)
		}
		next = x.End
		for k := range x.Spans {
			c := &x.Spans[k].Chunk
			add(c.First, c.End(), c.Newest)
		}
		for k := range x.Entries {
			n := &x.Entries[k]
			add(n.First, n.End(), n.Newest)
			all.add(n.First, n.LiveFrom)
		}
	}
	for _, o := range d.objects {
		for i := 0; o.named && i < o.footer.Len(); i++ {
			c := o.footer.Chunk(i)
			add(c.First, c.End(), c.Newest)
		}
	}
	return all
}

// judgeDescriptor is rule 3 for delete-on-empty, and rule 8 for the end of a teardown.
func (t *txn) judgeDescriptor(w *core.Write) *Objection {
	key := w.Version.Key
	id := streamOf(key)
	descriptor, known := oldAs(t, key, format.DecodeStream)
	if !known {
		return t.objectToBlindWrite(key)
	}
	if w.Verb == core.VDel {
		for i := range t.dropped {
			if m := &t.dropped[i]; m.Final && m.Stream == id && m.At <= t.now && t.isTornDown(id) {
				return nil
			}
		}
		return object(Discharged, "%s is deleted before a final walk has seen no ref", key)
	}
	old, compared := t.old(keys.Writer(id))
	writer, decodes := decode(old, format.DecodeWriter)
	switch {
	case !compared || old.rev != 0 && !decodes || writer.End > t.stream(id).watermark:
		return object(Conserved, "%s becomes a tombstone, and was not seen empty", key)
	case descriptor.DeleteOnEmpty == 0 || t.now < max(descriptor.Birth, writer.Newest)+descriptor.DeleteOnEmpty:
		return object(Conserved, "%s becomes a tombstone before its policy allows that", key)
	case old.rev != 0 && !t.isAbsent(keys.ChainHead(writer.Star, writer.Epoch)) && (!t.chain.is(writer.Star, writer.Epoch) || t.chain.absorbed() != endless):
		return object(Conserved, "%s becomes a tombstone, and its chain may hold records that are not absorbed", key)
	case !t.arms(keys.Due{Queue: keys.Teardown, Stream: id}):
		return object(Armed, "%s becomes a tombstone, and gets no teardown", key)
	}
	return nil
}

// isTornDown reports whether the job has seen a stream deleted, and without refs.
func (e *evidence) isTornDown(id uint64) bool {
	s := e.stream(id)
	return s.deleted && len(s.details().refs) == 0 && s.seen.cover(0, endless)
}
