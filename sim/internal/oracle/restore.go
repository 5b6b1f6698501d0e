package oracle

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// Submitted notes the chunks of a request whose answer is not judged: its star has outlived the
// metastore, and a restore may still find them.
func (o *Oracle) Submitted(p *sim.Proc, r *serve.Request) {
	for i := range r.Chunks {
		o.submit(p, &r.Chunks[i])
	}
}

// Resynchronise builds the model again for a metastore that is back, from the slots that are
// committed by its rows, and compares the rows with it.
func (o *Oracle) Resynchronise(committed []*world.Object) {
	o.forgetRows()
	var chunks []*chunk
	for _, slot := range committed {
		chunks = append(chunks, o.chunksOf(slot)...)
	}
	for _, c := range o.chunks {
		c.committed, c.writtenOff = false, false
	}
	for _, st := range o.streams {
		*st = stream{newest: st.newest}
	}
	slices.SortStableFunc(chunks, func(a, b *chunk) int { return cmp.Compare(a.stored.First, b.stored.First) })
	for _, c := range chunks {
		o.commit(c)
	}
	for id, st := range o.streams {
		st.told = st.Index(o.ledger.End(id))
		if live, _ := checks.StreamState(&o.sim.World.Meta, id); !live && len(st.chunks) > 0 {
			st.Delete()
		}
	}
	for i := range o.sim.World.Meta.Len() {
		o.checkRestored(o.sim.World.Meta.Row(i))
	}
}

// checkRestored compares one row of a metastore that is back with the model.
func (o *Oracle) checkRestored(r core.Row) {
	c := &world.Change{Key: r.Key, Val: r.Val}
	switch kind, _, _ := strings.Cut(r.Key, "/"); kind {
	case "due": // An operator may have accepted a loss on the old metastore, where the oracle no longer looked.
		for _, slot := range SlotsIn(r.Key, r.Val, format.SlotAccepted) {
			if !o.accepted[slot] {
				o.noteAccepted(slot)
			}
		}
	case "ref":
		o.checkRef(c)
	case "writer":
		o.checkWriter(c)
	case "stream":
		if id, _ := keys.ParseStream(r.Key); descriptor(r.Val).Deleted {
			o.stream(id).Delete()
		}
	}
}
