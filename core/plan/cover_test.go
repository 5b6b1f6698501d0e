package plan

import (
	"errors"
	"testing"

	"nova/core"
	"nova/core/format"
)

// standing is the footer of an object with some of the output's candidates.
func standing(cs []format.Chunk) (format.Footer, format.FooterWindow) {
	var off int64
	cs = append([]format.Chunk(nil), cs...)
	for i := range cs {
		cs[i].Off, off = off, off+cs[i].Len
	}
	tail, w := format.EncodeTail(format.SettledObject, off, cs)
	return format.Footer(tail[:w.Len]), w
}

// Spec R16: A publish that loses the race replaces nothing: it reads the winner's trailer and footer and
// commits what they describe, but only if that covers its first refs
// Spec R18: If the winning upload ends inside a span row, or inside the first object that it replaces,
// nothing is committed and the job reports corruption
func TestCover(t *testing.T) {
	d, l := dials(), newLane(0)
	tail := l.catalogRow(10, 10, 10)               // 0..9
	a, b := l.spanRow(4, 10, 10), l.spanRow(4, 10) // 9..15, 15..18
	w := choose(t, &d, l.choice(5, tail, a, b))    // the first chunk is dead
	reads := l.reads(&w.Output)
	lay, err := LayOut(&w.Output, "std", reads)
	if err != nil {
		t.Fatal(err)
	}
	if lay.DeadChunks != 1 || lay.BaseChunks != 3 || lay.LiveFrom() != 3 {
		t.Fatalf("%+v", lay)
	}
	all := lay.Chunks
	other := append([]format.Chunk(nil), all...)
	other[4].CRC++
	more := append(append([]format.Chunk(nil), all...), l.chunk(3, 5))
	for _, c := range []struct {
		why   string
		cs    []format.Chunk
		rows  int
		match Match
	}{
		{"itself", all[1:], 2, MatchCovers},
		{"an older watermark's", all, 2, MatchCovers},
		{"a newer watermark's", all[2:], 0, MatchOther},
		{"one row", all[1:5], 1, MatchCovers},
		{"GC of the tail", all[1:3], 0, MatchCovers},
		{"half the tail", all[1:2], 0, MatchMidRow},
		{"half a row", all[1:4], 0, MatchMidRow},
		{"more rows", more[1:], 0, MatchOther},
		{"other bytes", other[1:], 0, MatchForeign},
		{"other bytes beyond a longer one", append(append([]format.Chunk(nil), other...), more[6])[1:], 0, MatchForeign},
		{"nothing", nil, 0, MatchForeign},
		{"later records", more[6:], 0, MatchForeign},
	} {
		f, w2 := standing(c.cs)
		rows, m := lay.Compare(f)
		if rows != c.rows || m != c.match {
			t.Errorf("%s: %v, %d rows; want %v, %d", c.why, m, rows, c.match, c.rows)
		}
		if err := CheckConserved(&w.Output, reads, rows, f, w2); m == MatchCovers && err != nil {
			t.Errorf("%s: %v", c.why, err)
		}
	}
}

// TestConserve: the second check alone finds each kind of difference between inputs and
// output.
//
// Spec R12: A rewrite changes no byte or checksum of a chunk, and writes a new footer
// Spec C8.
func TestConserve(t *testing.T) {
	d, l := dials(), newLane(0)
	tail := l.catalogRow(10, 10)
	a, b := l.spanRow(4, 10, 10), l.spanRow(4, 10)
	w := choose(t, &d, l.choice(0, tail, a, b))
	o, reads := &w.Output, l.reads(&w.Output)
	lay, err := LayOut(o, "std", reads)
	if err != nil {
		t.Fatal(err)
	}
	good := lay.Footer.Chunks()
	check := func(why string, rows int, w format.FooterWindow, change func([]format.Chunk) []format.Chunk) {
		t.Helper()
		f := format.EncodeFooter(change(append([]format.Chunk(nil), good...)))
		if err := CheckConserved(o, reads, rows, f, w); !errors.Is(err, ErrContradiction) {
			t.Errorf("%s: %v", why, err)
		}
	}
	same := func(cs []format.Chunk) []format.Chunk { return cs }
	if err := CheckConserved(o, reads, 2, lay.Footer, lay.Window); err != nil {
		t.Error(err)
	}
	check("fewer rows claimed", 1, lay.Window, same)
	check("window elsewhere", 2, format.FooterWindow{Off: lay.Window.Off + 1, Len: lay.Window.Len}, same)
	set := func(f func(c *format.Chunk)) func([]format.Chunk) []format.Chunk {
		return func(cs []format.Chunk) []format.Chunk { f(&cs[3]); return cs }
	}
	check("stream", 2, lay.Window, set(func(c *format.Chunk) { c.Stream++ }))
	check("count", 2, lay.Window, set(func(c *format.Chunk) { c.Count++ }))
	check("checksum", 2, lay.Window, set(func(c *format.Chunk) { c.CRC++ }))
	check("length", 2, lay.Window, set(func(c *format.Chunk) { c.Len++ }))
	check("offset", 2, lay.Window, set(func(c *format.Chunk) { c.Off++ }))
	check("times", 2, lay.Window, set(func(c *format.Chunk) { c.Newest++ }))
	check("a hole", 2, lay.Window, func(cs []format.Chunk) []format.Chunk { return append(cs[:2], cs[3:]...) })
	check("the head missing", 2, lay.Window, func(cs []format.Chunk) []format.Chunk { return cs[1:] })
	check("the end missing", 2, lay.Window, func(cs []format.Chunk) []format.Chunk { return cs[:4] })
	check("empty", 2, lay.Window, func(cs []format.Chunk) []format.Chunk { return nil })
	check("a swap", 2, lay.Window, func(cs []format.Chunk) []format.Chunk { cs[2], cs[3] = cs[3], cs[2]; return cs })

	o.Chunks = o.Chunks[:len(o.Chunks)-1] // What is left still agrees with the sources, and has no hole.
	if _, err := LayOut(o, "std", reads); !errors.Is(err, ErrContradiction) {
		t.Errorf("the layout of a plan that has lost its last chunk: %v", err)
	}
}

func TestLayRefuses(t *testing.T) {
	d, l := dials(), newLane(0)
	tail := l.catalogRow(10, 10)
	a := l.spanRow(4, 10, 10)
	w := choose(t, &d, l.choice(0, tail, a))
	refuse := func(why string, change func(o *Output, reads []SourceRead) []SourceRead) {
		t.Helper()
		o := w.Output
		o.Catalog.Entries = append([]format.Entry(nil), o.Catalog.Entries...)
		reads := change(&o, l.reads(&o))
		if _, err := LayOut(&o, "std", reads); !errors.Is(err, ErrContradiction) {
			t.Errorf("%s: %v", why, err)
		}
	}
	edit := func(r *SourceRead, f func(cs []format.Chunk) []format.Chunk) {
		r.Footer = format.EncodeFooter(f(r.Footer.Chunks()))
	}
	refuse("a footer missing", func(o *Output, r []SourceRead) []SourceRead { return r[1:] })
	refuse("another checksum in the slot", func(o *Output, r []SourceRead) []SourceRead {
		edit(&r[1], func(cs []format.Chunk) []format.Chunk { cs[1].CRC++; return cs })
		return r
	})
	refuse("the chunk is not in the slot", func(o *Output, r []SourceRead) []SourceRead {
		edit(&r[2], func(cs []format.Chunk) []format.Chunk { return cs[:1] })
		return r
	})
	refuse("another stream in the tail object", func(o *Output, r []SourceRead) []SourceRead {
		edit(&r[0], func(cs []format.Chunk) []format.Chunk { cs[0].Stream++; return cs })
		return r
	})
	refuse("a shorter tail object", func(o *Output, r []SourceRead) []SourceRead {
		edit(&r[0], func(cs []format.Chunk) []format.Chunk { return cs[:1] })
		return r
	})
	refuse("a tail object without its head", func(o *Output, r []SourceRead) []SourceRead {
		edit(&r[0], func(cs []format.Chunk) []format.Chunk { return cs[1:] })
		return r
	})
	gc := GCOutput(&stores, "b", id, core.Version{}, tail.End, tail, 0)
	if _, err := LayOut(&gc, "std", l.reads(&gc)); !errors.Is(err, ErrEmpty) {
		t.Errorf("a GC of what is dead: %v", err)
	}
	gc = GCOutput(&stores, "b", id, core.Version{}, tail.End-1, tail, 0)
	if lay, err := LayOut(&gc, "std", l.reads(&gc)); err != nil || lay.DeadChunks != 1 || lay.LiveFrom() != 3 {
		t.Errorf("a GC of what is half dead: %+v, %v", lay, err)
	}
}
