package oracle

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/model"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// committed appends the chunks of a slot to the model.
func (o *Oracle) committed(slot *world.Object) {
	for _, c := range o.chunksOf(slot) {
		o.commit(c)
	}
}

// chunksOf returns the chunks of a committed slot, and notes in each where it is stored.
func (o *Oracle) chunksOf(slot *world.Object) (chunks []*chunk) {
	star, epoch, n, _ := keys.ParseSlot(slot.Key)
	footer := checks.FooterOf(slot)
	for i, stored := range footer.Chunks() {
		body := slot.Body.Slice(stored.Off, stored.Len)
		blob, _, _, _ := body.Blob()
		c := o.chunks[blob]
		if c == nil {
			o.sim.BreakLaw(law.Bytes, "%s holds records of stream %d that no valid request had", slot.Key, stored.Stream)
			continue
		}
		if busy := footer.Busy(); (c.Busy && i >= busy) || (!c.Busy && i == busy-1) {
			o.sim.BreakLaw(law.Contract, "%s counts %d chunks up to its last busy one, and chunk %d is busy: %v", slot.Key, busy, i, c.Busy)
		}
		c.stored, c.slot = stored, law.Loss{Star: star, Epoch: epoch, Slot: n}
		chunks = append(chunks, c)
	}
	return chunks
}

// commit appends one chunk, and compares the footer's entry with the model's.
func (o *Oracle) commit(c *chunk) {
	key := keys.Slot(c.slot.Star, c.slot.Epoch, c.slot.Slot)
	if c.committed || c.refused {
		o.sim.BreakLaw(law.Acked, "%s commits blob %d of stream %d, which was committed or refused before", key, c.Blob, c.Stream)
		return
	}
	o.sim.Count.LawChecks[law.Acked]++
	st := o.stream(c.Stream)
	e, why := st.Append(&c.batch)
	if why != model.Accepted {
		if why != model.Deleted {
			o.sim.BreakLaw(law.Contract, "%s commits blob %d of stream %d, which the model refuses: %s", key, c.Blob, c.Stream, why)
		}
		return
	}
	if only := c.Condition.Epoch; only != 0 && only != c.slot.Epoch {
		o.sim.BreakLaw(law.Contract, "%s commits blob %d of stream %d, which only epoch %d may take", key, c.Blob, c.Stream, only)
	}
	c.committed, c.index, c.total, c.saved = true, len(st.chunks), c.Len, c.Saved
	if c.index > 0 {
		c.total, c.saved = c.total+st.chunks[c.index-1].total, c.saved+st.chunks[c.index-1].saved
	}
	st.chunks = append(st.chunks, c)
	if e.After.Trim > e.Before.Trim {
		o.judge.Asked(law.Ask{Stream: c.Stream, Trim: e.After.Trim})
	}
	got := c.stored
	// A star may raise a record time to that of an earlier record, and lower it to its own clock.
	latest := min(st.newest, o.sim.Now()+2*o.sim.Dials.Skew)
	switch {
	case got.Stream != c.Stream || got.First != e.Before.Next || got.Count != c.Count || got.Len != c.Len || got.Saved != c.Saved || got.CRC != c.CRC:
		o.sim.BreakLaw(law.Acked, "%s has blob %d as %s, and the model as [%d, %d) of stream %d", key, c.Blob, sim.Describe(got), e.Before.Next, e.After.Next, c.Stream)
	case got.FirstTimestamp != e.Timestamps[0] || got.LastTimestamp != e.After.Timestamp:
		o.sim.BreakLaw(law.Cursors, "%s gives blob %d the timestamps [%d %d], and the model %d", key, c.Blob, got.FirstTimestamp, got.LastTimestamp, e.Timestamps)
	case got.Oldest < min(c.Oldest, c.askedAt) || got.Newest < min(c.Newest, c.askedAt) || got.Newest > latest:
		o.sim.BreakLaw(law.Cursors, "%s gives blob %d the record times %d to %d; it came at %d with %d to %d", key, c.Blob, got.Oldest, got.Newest, c.askedAt, c.Oldest, c.Newest)
	}
}

// between returns the chunks that hold exactly the records [first, end), or nil.
func (st *stream) between(first, end uint64) []*chunk {
	from, last := st.Index(first), st.Index(end-1)
	if from > last || last == len(st.chunks) || st.chunks[from].stored.First != first || st.chunks[last].stored.End() != end {
		return nil
	}
	return st.chunks[from : last+1]
}

// inHole reports whether a chunk was given up before its slot was absorbed.
func (o *Oracle) inHole(c *chunk) bool { return o.holes[c.slot] }

// checkWriter compares a writer record with the model's state at the record's end.
func (o *Oracle) checkWriter(c *world.Change) {
	id, _ := keys.ParseWriter(c.Key)
	got, st := writer(c.Val), o.stream(id)
	want := format.Writer{Star: got.Star, Epoch: got.Epoch, BytesAtCrossing: got.BytesAtCrossing}
	n := st.Index(got.End)
	state := st.StateAfter(n)
	if n > 0 {
		want.End, want.Timestamp, want.Token = state.Next, state.Timestamp, state.Token
		want.Newest, want.AbsorbedBytes, want.Saved = st.chunks[n-1].stored.Newest, st.chunks[n-1].total, st.chunks[n-1].saved
	}
	if len(o.holes) > 0 && slices.ContainsFunc(st.chunks[:n], o.inHole) { // Nobody knows the bytes and times of those.
		want.AbsorbedBytes, want.Saved = min(want.AbsorbedBytes, got.AbsorbedBytes), min(want.Saved, got.Saved)
		if o.inHole(st.chunks[n-1]) {
			want.Newest, want.Timestamp = got.Newest, got.Timestamp
		}
	}
	if got != want {
		o.sim.BreakLaw(law.Contract, "%s is %s, and by the model %s", c.Key, sim.Describe(got), sim.Describe(want))
	}
	if state.Trim > 0 && number(o.row(keys.Trim(id)).Val) < state.Trim {
		o.sim.BreakLaw(law.Contract, "%s covers a command that trims to %d, and the watermark is lower", c.Key, state.Trim)
	}
}

// checkRef compares each field of a ref with the footers that it summarises.
func (o *Oracle) checkRef(c *world.Change) {
	id, _, _ := keys.ParseRef(c.Key)
	ref, st := decoded(c.Val, format.DecodeRef), o.stream(id)
	if ref.Kind == format.SpanRow {
		if chain := o.chain(ref.Star, ref.Epoch); ref.Class != chain.Class || !slices.Equal(ref.Stores, chain.Stores) {
			o.sim.BreakLaw(law.Bytes, "%s names class %d in %v, and its chain is %s", c.Key, ref.Class, ref.Stores, sim.Describe(chain))
		}
	}
	for _, span := range ref.Spans {
		cs := st.between(span.Chunk.First, span.Chunk.End())
		if cs == nil || cs[0].stored != span.Chunk || cs[0].slot != (law.Loss{Star: ref.Star, Epoch: ref.Epoch, Slot: span.Slot}) {
			o.sim.BreakLaw(law.Bytes, "%s has the span %s, which was not committed", c.Key, sim.Describe(span))
		}
	}
	for _, e := range ref.Entries {
		if e.LiveFrom = 0; o.checked[e] != id {
			o.checked[e] = id
			o.checkEntry(c.Key, id, e)
		}
	}
}

func (o *Oracle) chain(star string, epoch uint64) format.ChainConst {
	return decoded(o.row(keys.ChainConst(star, epoch)).Val, format.DecodeChainConst)
}

func (o *Oracle) object(at core.Obj) *world.Object {
	return o.sim.World.Bucket(at.Store).Lookup(at.Key)
}

// checkEntry compares a catalog entry, and the footer of its object, with the committed chunks.
func (o *Oracle) checkEntry(key string, id uint64, e format.Entry) {
	o.sim.Count.LawChecks[law.Bytes]++
	cs := o.stream(id).between(e.First, e.End())
	if !e.Lost {
		object := o.object(checks.EntryObject(&o.sim.Stores, checks.BucketOf(&o.sim.World.Meta, id), id, &e))
		if object == nil { // Package law knows whether it may be gone.
			return
		}
		footer := checks.FooterOf(object).Chunks()
		cs = cs[max(0, len(cs)-len(footer)):] // Dead chunks are not copied.
		if !slices.EqualFunc(cs, footer, func(c *chunk, got format.Chunk) bool {
			if got.Off = c.stored.Off; got.Lost() { // Package law knows whether that was accepted.
				c.writtenOff, got.Len, got.Saved, got.CRC = true, c.stored.Len, c.stored.Saved, c.stored.CRC
			}
			return got == c.stored
		}) {
			cs = nil
		}
	}
	if len(cs) == 0 {
		o.sim.BreakLaw(law.Bytes, "%s: the entry for [%d, %d) does not hold the chunks that were committed there", key, e.First, e.End())
		return
	}
	want, first, last := e, &cs[0].stored, &cs[len(cs)-1].stored
	want.Oldest, want.Newest, want.FirstTimestamp, want.LastTimestamp = first.Oldest, last.Newest, first.FirstTimestamp, last.LastTimestamp
	for _, c := range cs {
		want.Oldest, want.Newest = min(want.Oldest, c.stored.Oldest), max(want.Newest, c.stored.Newest)
		c.writtenOff = c.writtenOff || e.Lost
	}
	if e != want && (!e.Lost || e.Bytes == 0 && !slices.ContainsFunc(cs, o.inHole)) { // An entry that had an object keeps its times.
		o.sim.BreakLaw(law.Bytes, "%s: the entry for [%d, %d) has times %d to %d and timestamps %d to %d, and its chunks %d to %d and %d to %d", key, e.First, e.End(),
			e.Oldest, e.Newest, e.FirstTimestamp, e.LastTimestamp, want.Oldest, want.Newest, want.FirstTimestamp, want.LastTimestamp)
	}
}

// checkTrimResolved holds that the last marker of a trim stays while a span row has trimmed chunks: a
// rewrite that has read the watermark earlier may still copy them as live.
func (o *Oracle) checkTrimResolved(c *world.Change) {
	if c.Kind != world.RowDel || o.landingRole() != keys.Retention.String() {
		return
	}
	due, _ := keys.ParseDue(c.Key)
	id, byTrim := due.Trimmed()
	if !byTrim || o.stream(id).IsDeleted() || writes(&o.sim.LandingEffect().Op, "park/") { // A parked marker stays.
		return
	}
	unwatched, trimmed := false, min(o.stream(id).freed, number(o.row(keys.Trim(id)).Val))
	from, end := keys.RefRange(id, 0)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		spans := decoded(r.Val, format.DecodeRef).Spans
		unwatched = len(spans) > 0 && spans[0].Chunk.End() <= trimmed
		return false
	})
	from, end = keys.MarkersRange(keys.Retention, due.Shard)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		other, _ := keys.ParseDue(r.Key)
		unwatched = unwatched && other.Stream != due.Stream
		return unwatched
	})
	if unwatched {
		o.sim.BreakLaw(law.Drains, "%s is resolved, and a span row of stream %d still has trimmed chunks", c.Key, id)
	}
}

// CheckAbsorbed checks that the rows of a stream at rest reach the model's tail, and keep no chunk
// alive that a command has trimmed.
func (o *Oracle) CheckAbsorbed(id uint64) {
	st := o.stream(id)
	if end := writer(o.row(keys.Writer(id)).Val).End; !st.IsDeleted() && end != st.Tail().Next {
		o.sim.BreakLaw(law.Acked, "stream %d rests at %d, and records up to %d were committed", id, end, st.Tail().Next)
	}
	from, end := keys.RefRange(id, 0)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		for _, e := range decoded(r.Val, format.DecodeRef).Entries {
			if i := st.Index(max(e.First, e.LiveFrom)); !e.Lost && e.LiveFrom < e.End() && st.chunks[i].stored.End() <= st.freed {
				o.sim.BreakLaw(law.Drains, "%s keeps records from %d on alive at rest, and a command has trimmed to %d", r.Key, st.chunks[i].stored.First, st.freed)
			}
		}
		return false
	})
}
