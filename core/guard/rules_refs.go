package guard

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// refChange is what a transaction does to the refs of one stream.
type refChange struct {
	*txn
	id            uint64
	of            *stream
	descriptor    format.Stream
	before, after []ref
}

// judgeRefs is rules 1 to 4 for the refs of a stream.
func (t *txn) judgeRefs(id uint64) *Objection {
	c := refChange{txn: t, id: id, of: t.stream(id)}
	c.of.details()
	var known bool
	if c.descriptor, known = oldAs(t, keys.Stream(id), format.DecodeStream); !known {
		return object(Compared, "refs of %s change, and its descriptor is not compared", keys.Stream(id))
	}
	for _, rule := range [...]func(*refChange) *Objection{
		(*refChange).replacesAsRead, (*refChange).armsReapChecks, (*refChange).conservesRecords, (*refChange).namesBytes,
	} {
		if o := rule(&c); o != nil {
			return o
		}
	}
	return nil
}

func (c *refChange) key(x *ref) string { return keys.Ref(c.id, x.End-1) }

func (c *refChange) objectOf(n *format.Entry) keys.Settled {
	return objectOf(c.descriptor.Bucket, c.id, n)
}

func (c *refChange) isCompared(x *ref) bool {
	if x == nil || x.damaged {
		return false
	}
	rev, _ := c.compared(c.key(x))
	return rev == x.rev
}

// replacesAsRead is rule 1. It finds the refs before and after the transaction.
func (c *refChange) replacesAsRead() *Objection {
	for i := range c.writes {
		w := &c.writes[i]
		if kindOf(w.Version.Key) != "ref" {
			continue
		}
		id, last, _ := keys.ParseRef(w.Version.Key)
		if id != c.id {
			continue
		}
		old := c.of.refAt(last)
		if (old != nil || w.Verb != core.VPut) && !c.isCompared(old) {
			return object(Compared, "%s is replaced, and not compared", w.Version.Key)
		}
		switch {
		case w.Verb == core.VDelRange:
			if o := c.deletesRange(w, last); o != nil {
				return o
			}
		case old != nil:
			c.before = append(c.before, *old)
		}
		if w.Verb == core.VPut {
			c.after = append(c.after, c.of.decodeRef(&core.Row{Version: w.Version, Val: w.Val}))
		}
	}
	return c.putsAsRead()
}

// deletesRange judges a range of refs. Its ends are compared, and the lease of the chain keeps other
// rewrites off the span rows between them.
func (c *refChange) deletesRange(w *core.Write, first uint64) *Objection {
	id, end, err := keys.ParseRef(w.Val)
	if err != nil || id != c.id || end < first || !c.isCompared(c.of.refAt(end)) || !c.of.seen.cover(first, end) {
		return object(Compared, "refs from %s on are deleted unseen", w.Version.Key)
	}
	lease, _ := c.compared(keys.ChainLease(c.chain.star, c.chain.epoch))
	refs := c.of.refs[c.of.find(first):c.of.find(end)]
	for i := range refs {
		if x := &refs[i]; (lease == 0 || !c.chain.isNamedBy(&x.Ref)) && !c.isCompared(x) {
			return object(Compared, "%s is deleted, and neither it nor its chain's lease is compared", c.key(x))
		}
	}
	c.before = append(c.before, refs...)
	return nil
}

// putsAsRead judges the new refs. They cover only records of those that they replace. An absorb adds
// records instead, at the end that the writer record gives.
func (c *refChange) putsAsRead() *Objection {
	var allowed ranges
	for i := range c.before {
		allowed.add(c.before[i].First, c.before[i].End)
	}
	if writer, absorbs := oldAs(c.txn, keys.Writer(c.id), format.DecodeWriter); absorbs && c.isOf(keys.Settle) {
		allowed.add(writer.End, endless)
	}
	for i := range c.after {
		switch x := &c.after[i]; {
		case x.damaged || c.descriptor.Deleted:
			return object(Backed, "%s is put, and does not decode or is of a deleted stream", c.key(x))
		case !allowed.cover(x.First, x.End):
			return object(Compared, "%s is put over records whose refs are not compared", c.key(x))
		}
	}
	return nil
}

// liveEntries yields the entries of some refs that keep an object alive, and that others lack.
func (c *refChange) liveEntries(refs, others []ref) func(func(*format.Entry) bool) {
	return func(yield func(*format.Entry) bool) {
		for i := range refs {
			for k := range refs[i].Entries {
				n := &refs[i].Entries[k]
				same := entryOf(others, c.objectOf(n))
				if isLive(n) && (same == nil || !isLive(same) || same.Class != n.Class) && !yield(n) {
					return
				}
			}
		}
	}
}

// armsReapChecks is rule 2.
func (c *refChange) armsReapChecks() *Objection {
	for n := range c.liveEntries(c.before, c.after) {
		if key := c.objectOf(n).Key(); !c.armsReap(key, n.Class) {
			return object(Armed, "%s loses its ref, and gets no reap-check", key)
		}
	}
	return nil
}

// armsReap reports whether the transaction puts a reap-check that a drain will find.
func (t *txn) armsReap(key string, class core.Class) bool {
	for i := range t.armed {
		if m := &t.armed[i]; m.Queue == keys.Reap && m.Object == key {
			v, ok := decode(m.row, format.DecodeReapMarker)
			return ok && v.Class == class && m.Shard < t.env.Dials.Shards
		}
	}
	return false
}

// liveRecords returns the records for which some refs lead to bytes.
func liveRecords(refs []ref) (live ranges) {
	for i := range refs {
		x := &refs[i]
		if x.Kind == format.SpanRow {
			live.add(x.First, x.End)
		}
		for k := range x.Entries {
			if n := &x.Entries[k]; isLive(n) {
				live.add(max(n.First, n.LiveFrom), n.End())
			}
		}
	}
	return live
}

// acceptedRecords returns the records of the old refs whose loss a person has accepted.
func (c *refChange) acceptedRecords() ranges {
	accepted := slices.Clone(c.of.accepted)
	for i := range c.before {
		x := &c.before[i]
		for k := 0; k < len(x.Spans) && c.chain.accepted != nil && c.chain.isNamedBy(&x.Ref); k++ {
			if span := &x.Spans[k]; c.chain.accepted.has(span.Slot) && c.era.lacksFooter(span.Slot) {
				accepted.add(span.Chunk.First, span.Chunk.End())
			}
		}
	}
	return accepted
}

// conservesRecords is rule 3.
func (c *refChange) conservesRecords() *Objection {
	if c.descriptor.Deleted {
		return nil
	}
	kept, accepted := liveRecords(c.after), c.acceptedRecords()
	kept.add(0, c.of.watermark)
	for i := range c.after {
		for k := range c.after[i].Entries {
			n := &c.after[i].Entries[k]
			switch from := max(n.First, n.LiveFrom, c.of.watermark); {
			case !n.Lost:
			case c.before == nil && c.chain.accepted == nil:
				return object(Conserved, "%s marks records as lost, and nobody has accepted a loss", c.key(&c.after[i]))
			case accepted.cover(from, n.End()):
				kept.add(n.First, n.End())
			}
		}
	}
	for _, r := range liveRecords(c.before) {
		if !kept.cover(r.from, r.end) {
			return object(Conserved, "some of the records %d to %d of %s lose their ref, and the watermark is %d", r.from, r.end-1, keys.Stream(c.id), c.of.watermark)
		}
	}
	return nil
}

// namesBytes is rule 4.
func (c *refChange) namesBytes() *Objection {
	for n := range c.liveEntries(c.after, c.before) {
		o := c.object(c.objectOf(n).Key())
		if objection := c.namesObject(n, o); objection != nil {
			return objection
		}
		if objection := cmp.Or(c.keepsChunks(n, o), c.asksForCheck(o.key)); objection != nil {
			return objection
		}
	}
	for i := range c.after {
		x := &c.after[i]
		if n := len(x.Spans); c.before == nil && n > 0 && !c.lists(x.Star, x.Epoch, x.Spans[0].Slot, x.Spans[n-1].Slot+1) {
			return object(Backed, "%s names slots that no batch marker lists", c.key(x))
		}
	}
	return nil
}

// namesObject judges a new entry by its object.
func (c *refChange) namesObject(n *format.Entry, o *settled) *Objection {
	derived := o.name.Derived().Key()
	old, _ := c.old(keys.DueOrphan(keys.ShardOfObject(derived, c.env.Dials.Shards), derived))
	intent, ok := decode(old, format.DecodeIntent)
	if !ok || intent.Condemned || incarnation(derived, &intent, old.rev) != o.key || intent.Store != c.env.Stores.Home(n.Class) {
		return object(Backed, "%s gets a ref, and its intent is not compared", o.key)
	}
	if o.footer.Len() == 0 || o.window != n.Footer || o.size != n.Bytes {
		return object(Backed, "%s gets a ref, and was not seen as the ref describes it", o.key)
	}
	var has ranges
	for i := range o.footer.Len() {
		chunk := o.footer.Chunk(i)
		if !o.checked.cover(uint64(chunk.Off), uint64(chunk.Off+chunk.Len)) {
			return object(Backed, "%s gets a ref, and its bytes were not checked", o.key)
		}
		if chunk.Newest > n.Newest { // Retention trusts the entry.
			return object(Backed, "%s has newer records than its ref says", o.key)
		}
		has.add(chunk.First, chunk.End())
	}
	if !has.cover(max(n.First, n.LiveFrom), n.End()) {
		return object(Backed, "%s lacks records of its ref", o.key)
	}
	return nil
}

// keepsChunks judges a new entry by the chunks that the old refs name for its records.
func (c *refChange) keepsChunks(n *format.Entry, o *settled) *Objection {
	from := max(n.First, n.LiveFrom, c.of.watermark)
	judge := func(old *format.Chunk) *Objection {
		if old.End() <= from || old.First >= n.End() || o.holds(old) {
			return nil
		}
		if now, _ := o.chunkAt(old.First); now.Lost() && c.of.accepted.cover(old.First, old.End()) {
			return nil
		}
		return object(Backed, "%s has other bytes for record %d than the ref that it replaces", o.key, old.First)
	}
	for i := range c.before {
		for k := range c.before[i].Spans {
			if objection := judge(&c.before[i].Spans[k].Chunk); objection != nil {
				return objection
			}
		}
	}
	for replaced := range c.liveEntries(c.before, c.after) {
		source := c.object(c.objectOf(replaced).Key())
		if source.footer == "" && replaced.End() > from {
			if objection := c.rebuildsFromSources(o, source); objection != nil {
				return objection
			}
		}
		for i := range source.footer.Len() {
			chunk := source.footer.Chunk(i)
			if objection := judge(&chunk); objection != nil {
				return objection
			}
		}
	}
	return nil
}
