package protocol

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/machinetest"
	"nova/sim/world"
)

// rig is a cluster with one stream, whose span rows the tests rewrite.
type rig struct {
	*machinetest.Cluster
}

const rigStream = uint64(7)

func newRig(t *testing.T) *rig {
	d := core.SpecDials()
	d.PartMin, d.PartMax, d.PartWidth, d.OutputCap, d.EntriesPerRow = 240, 500, 2, 2000, 3
	d.Shards, d.GCMinDead = 2, 500
	r := &rig{Cluster: machinetest.New(t, d, core.Stores{ByClass: [core.Classes][]core.Store{{"std"}, {"x1"}}})}
	r.Now, r.Tick, r.Dialect.RepeatComplete = 1_000_000_000, 1, core.Exists
	r.Deny = func(p *machinetest.Process, op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KDelete {
			r.Failf("%s deletes: %s", p.Env.Process, op)
		}
		return 0, false
	}
	r.PutRow(keys.StreamCounter(rigStream), format.EncodeNumber(rigStream))
	r.PutRow(keys.Stream(rigStream), format.Stream{Bucket: "b", Name: "n"}.Encode())
	r.PutRow(keys.ChainLease("star", 4), "era")
	return r
}

// putSpanRow writes slots and the span row that names them; each chunk holds 3 records
// and lies alone in its slot, behind another stream's.
func (r *rig) putSpanRow(first, slot uint64, sizes ...int64) uint64 {
	r.T.Helper()
	row := format.Ref{Kind: format.SpanRow, First: first, Star: "star", Epoch: 4, Class: core.Express, Stores: []core.Store{"std", "x1"}}
	for _, n := range sizes {
		other := format.Chunk{Stream: rigStream + 1, First: first, Count: 1, Len: 11, CRC: world.BlobCRC(99, 0, 11)}
		c := format.Chunk{Stream: rigStream, First: first, Count: 3, Off: 11, Len: n, CRC: world.BlobCRC(slot, 5, n), Oldest: core.Ms(first), Newest: core.Ms(first + 2)}
		c.FirstTimestamp, c.LastTimestamp = first, first+2
		tail, w := format.EncodeTail(format.SlotObject, 11+n, []format.Chunk{other, c})
		body := world.Join(world.BlobRange(99, 0, 11), world.BlobRange(slot, 5, n))
		for _, s := range row.Stores {
			r.PutObject(core.Obj{Store: s, Key: keys.Slot("star", 4, slot)}, body.Read(0, body.Size())+tail)
		}
		row.Spans = append(row.Spans, format.Span{Slot: slot, Footer: w, Chunk: c})
		first, slot = first+3, slot+1
	}
	row.End = first
	r.PutRow(keys.Ref(rigStream, first-1), row.Encode())
	return first
}

// runActors lets actors take turns as pick says, until all are over.
func (r *rig) runActors(pick func(n int) int, actors ...*machinetest.Process) {
	for range 100_000 {
		var live []*machinetest.Process
		for _, a := range actors {
			if !a.Over() {
				live = append(live, a)
			}
		}
		if len(live) == 0 {
			return
		}
		a := live[pick(len(live))]
		a.Answer(pick(len(a.Pending)))
	}
	r.T.Fatal("no end")
}

func inOrder(int) int { return 0 }

// rowsOfStream is the stream's rows.
func (r *rig) rowsOfStream() (hs []plan.RefRow) {
	from, end := keys.RefRange(rigStream, 0)
	for _, row := range r.Rows(from, end) {
		h, err := plan.DecodeRefRow(row)
		if err != nil {
			r.T.Fatal(err)
		}
		hs = append(hs, h)
	}
	return hs
}

// choice is what a member reads: descriptor, watermark, rows.
func (r *rig) choice() plan.Candidates {
	c := plan.Candidates{Bucket: "b", ID: rigStream, Descriptor: r.Row(keys.Stream(rigStream)).Version}
	if row := r.Row(keys.Trim(rigStream)); row.Rev != 0 {
		c.Watermark, _ = format.DecodeNumber(row.Val)
	}
	for _, h := range r.rowsOfStream() {
		if h.Kind == format.SpanRow {
			c.Rows = append(c.Rows, h)
		} else if len(c.Rows) == 0 {
			c.Catalog = h
		}
	}
	return c
}

// output is what the next window settles.
func (r *rig) output() plan.Output {
	r.T.Helper()
	c := r.choice()
	w, err := plan.ChooseWindow(&r.Dials, &r.Stores, &c)
	if err != nil || w.Action != plan.RewriteRows {
		r.T.Fatalf("%v: %v", w.Action, err)
	}
	return w.Output
}

// rewrite is an actor that rewrites one output.
func (r *rig) rewrite(name string, o plan.Output) (*machinetest.Process, *Rewrite, *core.Verdict) {
	m := &Rewrite{}
	lease := r.Row(keys.ChainLease("star", 4)).Version
	a, v := r.StartJob(name, func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, &o, lease) })
	return a, m, v
}

// settle settles everything, with attempts anew until nothing is left.
func (r *rig) settle() {
	r.T.Helper()
	for range 50 {
		c := r.choice()
		w, err := plan.ChooseWindow(&r.Dials, &r.Stores, &c)
		if err != nil {
			r.T.Fatal(err)
		}
		if w.Action == plan.NoRows {
			return
		}
		a, m, v := r.rewrite(fmt.Sprintf("again%d", len(r.Procs)), w.Output)
		r.runActors(inOrder, a)
		if *v == core.Broken {
			r.T.Fatalf("broken: %v", m.Fault)
		}
	}
	r.T.Fatal("it does not converge")
}

// checkCatalog checks that the catalog covers [0, end) and no span row is left.
func (r *rig) checkCatalog(end uint64) {
	r.T.Helper()
	next := uint64(0)
	for _, h := range r.rowsOfStream() {
		if h.Kind != format.CatalogRow || h.First != next {
			r.T.Fatalf("row %+v after %d", h, next)
		}
		next = h.End
	}
	if next != end {
		r.T.Fatalf("settled to %d of %d", next, end)
	}
}
