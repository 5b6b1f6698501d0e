package lateness

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// busyChunksOf returns the chunks of a slot that an auditor keeps in the room for busy streams. Those before a large
// chunk do not pass through its cache, and nor does a slot's only chunk.
func busyChunksOf(d *core.Dials, footer format.Footer) (busy []format.Chunk) {
	for i, c := range footer.Chunks() {
		if c.Len >= readByRange(d) {
			busy = nil
		} else if i < footer.Busy() && footer.Len() > 1 {
			busy = append(busy, c)
		}
	}
	return busy
}

func bytesOf(chunks []format.Chunk) (n int64) {
	for _, c := range chunks {
		n += c.Len
	}
	return n
}

func (b *batch) isBusy(stream string) bool {
	return slices.ContainsFunc(b.busy, func(c format.Chunk) bool { return keys.Stream(c.Stream) == stream })
}

// judgeResidue requires that a batch goes back to its age cap only after its busy streams are rewritten. Their room in the
// cache lasts only for minutes.
func (w *rewrites) judgeResidue(e *sim.Effect, b *batch) {
	isResidue := slices.ContainsFunc(e.Op.Txn, func(write core.Write) bool {
		m, err := format.DecodeBatchMarker(write.Val)
		return err == nil && b.early && !m.Crossing && m.Missing == 0
	})
	if !isResidue {
		return
	}
	for _, c := range b.busy {
		descriptor, _ := w.World.Meta.Lookup(keys.Stream(c.Stream))
		stream, gone := format.DecodeStream(descriptor.Val)
		refs := w.rows(keys.RefRange(c.Stream, c.First))
		if gone != nil || stream.Deleted || len(refs) == 0 {
			continue
		}
		if ref, _ := format.DecodeRef(refs[0].Val); slices.ContainsFunc(ref.Spans, func(s format.Span) bool { return s.Chunk == c }) {
			w.BreakLaw(law.Drains, "%s leaves record %d of the busy stream %d in its slot until the age cap", w.proc.Name, c.First, c.Stream)
			return
		}
	}
}
