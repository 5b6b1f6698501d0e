package plan

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Place is one span or one catalog entry of a ref: records of a stream, and the object that holds
// them.
type Place struct {
	format.Records
	LiveFrom uint64              // records below it are dead
	Replicas []core.Obj          // immutable
	Footer   format.FooterWindow // of a settled object; zero for a span
	Chunk    format.Chunk        // of a span
}

// InSlot reports whether the place is a span.
func (p *Place) InSlot() bool { return p.Footer.Len == 0 }

// Places returns the spans or entries of a stream's ref that have live records.
func Places(st *core.Stores, bucket string, id uint64, ref *format.Ref, watermark uint64) (live []Place) {
	for i := range ref.Spans {
		s := &ref.Spans[i]
		if s.Chunk.End() <= watermark {
			continue
		}
		p := Place{Records: format.Records{First: s.Chunk.First, End: s.Chunk.End()}, LiveFrom: max(s.Chunk.First, watermark), Chunk: s.Chunk}
		for _, store := range ref.Stores {
			p.Replicas = append(p.Replicas, core.Obj{Store: store, Key: keys.Slot(ref.Star, ref.Epoch, s.Slot)})
		}
		live = append(live, p)
	}
	for i := range ref.Entries {
		e := &ref.Entries[i]
		if from := max(e.First, e.LiveFrom, watermark); !e.Lost && from < e.End() {
			object := core.Obj{Store: st.Home(e.Class), Key: ObjectOf(bucket, id, e).Key()}
			live = append(live, Place{Records: format.Records{First: e.First, End: e.End()}, LiveFrom: from, Replicas: []core.Obj{object}, Footer: e.Footer})
		}
	}
	return live
}

// Places returns what an output copies: the entries that it replaces, and then its live spans. With
// a source of 0 or more it returns only the places in that source.
func (o *Output) Places(source int) (places []Place) {
	for i := range o.Replaces() {
		if e := o.replaced(i); source < 0 || source == i {
			records := format.Records{First: e.First, End: e.End()}
			places = append(places, Place{Records: records, LiveFrom: max(o.Floor, e.First), Replicas: o.Sources[i].Replicas, Footer: e.Footer})
		}
	}
	for i := range o.Chunks {
		if c := &o.Chunks[i]; c.Source >= 0 && (source < 0 || source == c.Source) {
			places = append(places, Place{Records: format.Records{First: c.Chunk.First, End: c.Chunk.End()}, LiveFrom: c.Chunk.First, Replicas: o.Sources[c.Source].Replicas, Chunk: c.Chunk})
		}
	}
	return places
}

// FooterOfSpans returns a footer with the chunks that the output's rows claim of one slot.
func (o *Output) FooterOfSpans(source int) format.Footer {
	var chunks []format.Chunk
	for i := range o.Chunks {
		if o.Chunks[i].Source == source {
			chunks = append(chunks, o.Chunks[i].Chunk)
		}
	}
	return format.EncodeFooter(chunks)
}

// TrustSpans spares an output of small chunks the footers of its slots, if those are many or
// crowded, and reports whether it does. Each chunk then passes through the process, which
// checks it against the checksum in its span.
func (o *Output) TrustSpans(d *core.Dials) bool {
	large := func(c PlannedChunk) bool { return c.Chunk.Len >= SmallChunk(d) }
	if (len(o.Sources) < d.ManySlots && !o.hasCrowdedSlots()) || len(o.Chunks) == 0 || slices.ContainsFunc(o.Chunks, large) {
		return false
	}
	var chunks []format.Chunk
	for i, c := range o.Chunks {
		if c.Source < 0 {
			continue
		}
		if chunks = append(chunks, c.Chunk); i+1 == len(o.Chunks) || o.Chunks[i+1].Source != c.Source {
			o.Sources[c.Source].KnownFooter, chunks = format.EncodeFooter(chunks), chunks[:0]
		}
	}
	o.NoCopy = true
	return true
}

// crowdedSlot is how many chunks a slot must have for its footer to be costly to read for each of them.
const crowdedSlot = 32

// hasCrowdedSlots reports whether most chunks are from crowded slots, whose footers are longer than they are.
func (o *Output) hasCrowdedSlots() bool {
	crowded := 0
	for i := range o.Chunks {
		if c := &o.Chunks[i]; c.Source >= 0 && o.Sources[c.Source].Footer.Len >= max(format.FooterSize(crowdedSlot), c.Chunk.Len) {
			crowded++
		}
	}
	return 2*crowded > len(o.Chunks)
}
