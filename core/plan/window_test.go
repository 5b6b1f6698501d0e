package plan

import (
	"errors"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

const id = uint64(7)

var stores = core.Stores{ByClass: [core.Classes][]core.Store{{"std"}, {"x1", "x2"}}}

// lane makes rows and footers of one stream on one chain.
type lane struct {
	next uint64
	slot uint64
	rev  int64
	foot map[core.Obj][]format.Chunk // by object
}

func newLane(first uint64) *lane {
	return &lane{next: first, rev: 100, foot: map[core.Obj][]format.Chunk{}}
}

func (l *lane) chunk(n uint32, size int64) format.Chunk {
	c := format.Chunk{Stream: id, First: l.next, Count: n, CRC: uint32(l.next)*31 + n, Len: size, Oldest: core.Ms(l.next), Newest: core.Ms(l.next) + 5}
	l.next += uint64(n)
	return c
}

// spanRow is a span row of one slot a chunk; other streams' chunks lie between.
func (l *lane) spanRow(epoch uint64, sizes ...int64) RefRow {
	row := format.Ref{Kind: format.SpanRow, First: l.next, Star: "star", Epoch: epoch, Class: core.Express, Stores: []core.Store{"x1", "std"}}
	for _, size := range sizes {
		c := l.chunk(3, size)
		other := format.Chunk{Stream: id + 1, First: c.First, Count: 1, Len: 10}
		c.Off = 10
		cs := []format.Chunk{other, c}
		for _, s := range row.Stores {
			l.foot[core.Obj{Store: s, Key: keys.Slot("star", epoch, l.slot)}] = cs
		}
		_, w := format.EncodeTail(format.SlotObject, 10+size, cs)
		row.Spans = append(row.Spans, format.Span{Slot: l.slot, Footer: w, Chunk: c})
		l.slot++
	}
	row.End = l.next
	l.rev++
	return RefRow{Version: core.Version{Key: keys.Ref(id, row.End-1), Rev: l.rev}, Ref: row}
}

// catalogRow is a catalog row with one object of these chunks.
func (l *lane) catalogRow(sizes ...int64) RefRow {
	e := format.Entry{Epoch: 1, First: l.next, LiveFrom: l.next, Generation: 1, CreatedRev: 50}
	cs, off := []format.Chunk(nil), int64(0)
	for _, size := range sizes {
		c := l.chunk(3, size)
		c.Off, off = off, off+size
		cs = append(cs, c)
	}
	tail, w := format.EncodeTail(format.SettledObject, off, cs)
	e.Count, e.Footer, e.Bytes = l.next-e.First, w, off+int64(len(tail))
	l.foot[core.Obj{Store: "std", Key: ObjectOf("b", id, &e).Key()}] = cs
	l.rev++
	row := format.Ref{Kind: format.CatalogRow, First: e.First, End: l.next, Entries: []format.Entry{e}}
	return RefRow{Version: core.Version{Key: keys.Ref(id, l.next-1), Rev: l.rev}, Ref: row}
}

func (l *lane) reads(o *Output) []SourceRead {
	reads := make([]SourceRead, len(o.Sources))
	for i := range reads {
		reads[i].Footer = format.EncodeFooter(l.foot[o.Sources[i].Replicas[0]])
	}
	return reads
}

func (l *lane) choice(watermark uint64, before RefRow, rows ...RefRow) Candidates {
	return Candidates{Bucket: "b", ID: id, Descriptor: core.Version{Key: keys.Stream(id), Rev: 9}, Watermark: watermark, Catalog: before, Rows: rows}
}

func dials() core.Dials {
	d := core.SpecDials()
	d.OutputCap = 1000
	return d
}

func choose(t testing.TB, d *core.Dials, c Candidates) Window {
	t.Helper()
	w, err := ChooseWindow(d, &stores, &c)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// Spec R5: An output asks for a source's footer at most once for each ref, however many chunks it takes
// from there, and the cache answers repeats
// Spec R6: A settle rewrite copies the records that the stream still has in the chain's slots, also
// those of later batches
// Spec R4, SR20.
func TestChooseFresh(t *testing.T) {
	d, l := dials(), newLane(0)
	a, b, c := l.spanRow(4, 300, 200), l.spanRow(4, 400), l.spanRow(4, 200)
	w := choose(t, &d, l.choice(0, RefRow{}, a, b, c))
	if w.Action != RewriteRows || len(w.Output.Rows) != 2 || w.Output.Revise {
		t.Fatalf("%v of %d rows", w.Action, len(w.Output.Rows))
	}
	want := keys.Settled{Bucket: "b", Stream: id, Epoch: 4}
	if diff := cmp.Diff(want, w.Output.Key); diff != "" {
		t.Error(diff)
	}
	if got := w.Output.Sources[0].Replicas; len(got) != 2 || got[0].Store != "std" {
		t.Errorf("sources at %v: the output's own store comes first", got)
	}
	w = choose(t, &d, l.choice(0, RefRow{}, l.spanRow(4, 5000), l.spanRow(4, 1)))
	if len(w.Output.Rows) != 1 {
		t.Errorf("a row over the cap goes alone: %d rows", len(w.Output.Rows))
	}
}

// Spec R8: No chunk is copied that lies wholly below the watermark as the rewrite has read it
func TestChooseWatermark(t *testing.T) {
	d, l := dials(), newLane(0)
	a, b, c := l.spanRow(4, 10), l.spanRow(4, 10, 10), l.spanRow(4, 10) // [0,3) [3,6)[6,9) [9,12)
	if w := choose(t, &d, l.choice(12, RefRow{}, a, b, c)); w.Action != RetireRows || len(w.Rows) != 3 {
		t.Errorf("all below: %v %d", w.Action, len(w.Rows))
	}
	if w := choose(t, &d, l.choice(6, RefRow{}, a, b, c)); w.Action != RetireRows || len(w.Rows) != 1 {
		t.Errorf("the first below: %v %d", w.Action, len(w.Rows))
	}
	w := choose(t, &d, l.choice(6, RefRow{}, b, c))
	if w.Action != RewriteRows || w.Output.Key.First != 6 || w.Output.Chunks[0].Source != -1 || len(w.Output.Sources) != 2 {
		t.Errorf("straddling: %v %+v", w.Action, w.Output)
	}
	if w := choose(t, &d, l.choice(7, RefRow{}, b, c)); w.Output.Key.First != 6 {
		t.Errorf("a chunk that straddles the watermark is kept: %+v", w.Output.Key)
	}
}

// Spec SR18.
func TestChooseTrigger(t *testing.T) {
	d, l := dials(), newLane(0)
	c := l.choice(0, RefRow{}, l.spanRow(4, 300), l.spanRow(4, 200))
	for trigger, want := range map[int64]Action{0: RewriteRows, 500: RewriteRows, 501: LeaveRows} {
		if c.Trigger = trigger; choose(t, &d, c).Action != want {
			t.Errorf("trigger %d: not %v", trigger, want)
		}
	}
	if w := choose(t, &d, l.choice(0, RefRow{})); w.Action != NoRows {
		t.Errorf("no row: %v", w.Action)
	}
}

func TestChooseStaysOnItsChain(t *testing.T) {
	d, l := dials(), newLane(0)
	a, b := l.spanRow(4, 10), l.spanRow(5, 10)
	if w := choose(t, &d, l.choice(0, RefRow{}, a, b)); len(w.Output.Rows) != 1 {
		t.Errorf("a window of two chains: %d rows", len(w.Output.Rows))
	}
	l.next += 2
	c := l.spanRow(4, 10)
	if w := choose(t, &d, l.choice(0, RefRow{}, a, c)); len(w.Output.Rows) != 1 {
		t.Errorf("a window over a gap: %d rows", len(w.Output.Rows))
	}
	if _, err := ChooseWindow(&d, &stores, &Candidates{Rows: []RefRow{l.catalogRow(10)}}); !errors.Is(err, ErrContradiction) {
		t.Errorf("a catalog row among the spans: %v", err)
	}
}

// Spec R29: A rewrite lands at another key than the object it replaces: nothing is overwritten in
// place
// Spec R30: Revision 0 is the bare derived key; a rewrite or tail-fill has the covered entries'
// maximum revision plus one
// Spec SR19: New records are merged with the stream's last settled objects if their sizes and ages
// allow, as a new revision within the size limit
func TestChooseTailFill(t *testing.T) {
	d, l := dials(), newLane(0)
	tail := l.catalogRow(100, 100)
	a, b := l.spanRow(4, 300), l.spanRow(4, 900)
	w := choose(t, &d, l.choice(0, tail, a, b))
	if o := &w.Output; !o.Revise || len(o.Rows) != 1 || o.Key.Revision != 1 || o.Key.First != 0 || o.Key.Epoch != 1 {
		t.Fatalf("%+v", o)
	}
	if w := choose(t, &d, l.choice(0, tail, b)); w.Output.Revise || w.Output.Catalog.Rev != 0 {
		t.Errorf("a row that does not touch: %+v", w.Output)
	}
	refuse := func(why string, change func(*format.Entry, *core.Dials)) {
		before := tail
		before.Entries = append([]format.Entry(nil), tail.Entries...)
		d := d
		change(&before.Entries[0], &d)
		if w := choose(t, &d, l.choice(0, before, a, b)); w.Output.Revise || w.Output.Catalog.Rev == 0 || w.Output.Key.First != a.First {
			t.Errorf("%s: %+v", why, w.Output.Key)
		}
	}
	refuse("lost", func(e *format.Entry, _ *core.Dials) { e.Lost = true })
	refuse("express", func(e *format.Entry, _ *core.Dials) { e.Class = core.Express })
	refuse("full", func(e *format.Entry, _ *core.Dials) { e.Bytes = 701 })
	refuse("chunks", func(_ *format.Entry, d *core.Dials) { d.OutputChunks = 2 })
	refuse("dead", func(e *format.Entry, _ *core.Dials) { e.LiveFrom = e.End() })
	if w := choose(t, &d, l.choice(tail.End, tail, a, b)); w.Output.Revise {
		t.Error("a tail below the watermark")
	}
	if w := choose(t, &d, l.choice(tail.End-1, tail, a, b)); !w.Output.Revise {
		t.Error("a tail that straddles the watermark")
	}
}

// TestSettleAny: whatever the rows, the tail and the watermark, committing
// window after window ends with every live record in the catalog, in rows that
// touch above the watermark, and no window breaks a contract.
func TestSettleAny(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := dials()
		d.OutputCap = rapid.Int64Range(50, 2000).Draw(t, "cap")
		d.OutputChunks = rapid.IntRange(2, 12).Draw(t, "chunks")
		d.EntriesPerRow = rapid.IntRange(1, 3).Draw(t, "entries")
		l := newLane(rapid.Uint64Range(0, 5).Draw(t, "first"))
		start := l.next
		before := RefRow{}
		if rapid.Bool().Draw(t, "tail") {
			before = l.catalogRow(rapid.SliceOfN(rapid.Int64Range(0, 400), 1, 4).Draw(t, "tail")...)
		}
		var rows []RefRow
		for range rapid.IntRange(1, 8).Draw(t, "rows") {
			rows = append(rows, l.spanRow(4, rapid.SliceOfN(rapid.Int64Range(0, 400), 1, 4).Draw(t, "spans")...))
		}
		watermark := rapid.Uint64Range(start, l.next).Draw(t, "watermark")
		live := before.End
		created := int64(500)
		for len(rows) > 0 {
			w, err := ChooseWindow(&d, &stores, &Candidates{Bucket: "b", ID: id, Descriptor: core.Version{Key: keys.Stream(id), Rev: 9}, Watermark: watermark, Catalog: before, Rows: rows})
			if err != nil {
				t.Fatal(err)
			}
			if w.Action == RetireRows {
				if end := w.Rows[len(w.Rows)-1].End; end > watermark {
					t.Fatalf("retired up to %d, above the watermark %d", end, watermark)
				}
				rows = rows[len(w.Rows):]
				continue
			}
			o := &w.Output
			reads := l.reads(o)
			lay, err := LayOut(o, "std", reads)
			if err != nil {
				t.Fatal(err)
			}
			if n := lay.Footer.Len(); n > max(d.OutputChunks, len(o.Rows[0].Spans)) {
				t.Fatalf("%d chunks, at most %d", n, d.OutputChunks)
			}
			body := []core.Piece{}
			for i := range lay.Body {
				body = append(body, lay.Body[i].Piece)
			}
			if core.BodySize(body) != lay.Size {
				t.Fatalf("%d bytes, not %d", core.BodySize(body), lay.Size)
			}
			if rows, m := lay.Compare(lay.Footer); m != MatchCovers || rows != len(o.Rows) {
				t.Fatalf("its own footer %v, %d of %d rows", m, rows, len(o.Rows))
			}
			created++
			du := DurableObject{Key: o.Key.WithIncarnation(keys.Incarnation{CreatedRev: created}), Footer: lay.Footer, Window: lay.Window, Size: lay.Size, Rows: len(o.Rows), LiveFrom: lay.LiveFrom()}
			ws := CommitWrites(&d, o, &du, core.Version{Key: "intent", Rev: created}, core.Version{Key: "lease", Rev: 1}, 1)
			if err := core.CheckTxn(ws); err != nil {
				t.Fatal(err)
			}
			var put core.Row
			for i := range ws {
				if ws[i].Verb == core.VPut && ws[i].Version.Key > "ref/" {
					put = core.Row{Version: core.Version{Key: ws[i].Version.Key, Rev: created}, Val: ws[i].Val}
				}
			}
			before, err = DecodeRefRow(put)
			if err != nil {
				t.Fatal(err)
			}
			e := before.Entries[len(before.Entries)-1]
			if e.LiveFrom > watermark && e.LiveFrom > o.Key.First || e.First > live && live > 0 && e.First > watermark {
				t.Fatalf("records are missing below %+v (live to %d, watermark %d)", e, live, watermark)
			}
			l.foot[core.Obj{Store: "std", Key: ObjectOf("b", id, &e).Key()}] = lay.Footer.Chunks()
			for i := range lay.Footer.Len() {
				c := lay.Footer.Chunk(i)
				if k := ObjectOf("b", id, &e); ChunkLives(&before.Ref, &k, &c) != (c.End() > e.LiveFrom) {
					t.Fatalf("chunk %+v of %+v", c, e)
				}
			}
			live, rows = e.End(), rows[len(o.Rows):]
		}
		if watermark < l.next && live != l.next {
			t.Fatalf("settled to %d of %d", live, l.next)
		}
	})
}
