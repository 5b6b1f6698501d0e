package serve

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// A descriptor that does not decode may be a tombstone: nothing is acknowledged for it.
//
// Spec F16: An append is acknowledged only when its streams are known to be live: a tombstone that does
// not decode does not count as a live stream
func TestADamagedDescriptorAcknowledgesNothing(t *testing.T) {
	w := newWorld(t, 17, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	var d Delete
	if v := once(w, "del", func(t core.Turn, e *core.Env) core.Verdict { return d.Step(t, e, x) }); v != core.Done || d.Reason != None {
		t.Fatalf("delete: %s, %s", v, d.Reason)
	}
	tombstone := w.Row(keys.Stream(x))
	damaged := tombstone
	damaged.Val = "?"
	w.PutRow(keys.Stream(x), damaged.Val)
	if a := c.await(p, c.append(p, x)); a.Outcome == Acked && a.Acks[0].Reason == None {
		t.Fatalf("while the descriptor does not decode: %+v", a)
	}
	w.PutRow(keys.Stream(x), tombstone.Val)
	if a := c.await(p, c.append(p, x)); a.Outcome == Acked && a.Acks[0].Reason == None {
		t.Fatalf("once it is restored: %+v", a)
	}
}

// Record times and timestamps do not fall when another star opens the stream.
//
// Spec G20.
func TestTimesRiseOverAnOpen(t *testing.T) {
	w := newWorld(t, 5, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	c.await(p, c.close(p))
	q := w.star("p2", "s2")
	c.mustOpen(q, x)
	w.Now -= 5000 // the client's record is older than the last one
	id := c.append(q, x)
	w.Now += 5000
	c.await(q, id)
	c.await(q, c.close(q))
	last, chunks := core.Ms(0), 0
	for _, key := range w.Keys(strings.TrimSuffix(keys.Ref(x, 0), "0000000000000000")) {
		ref, err := format.DecodeRef(w.Row(key).Val)
		if err != nil {
			t.Fatal(err)
		}
		for i := range ref.Spans {
			chunk := &ref.Spans[i].Chunk
			if chunk.Oldest < last {
				t.Errorf("records from %d on are of %d, and the one before them of %d", chunk.First, chunk.Oldest, last)
			}
			last, chunks = chunk.Newest, chunks+1
		}
	}
	if chunks != 2 {
		t.Errorf("%d chunks in refs, want 2", chunks)
	}
}

// Who cannot read where a stream ends, and of when its last record is, does not open the stream.
func TestADamagedWriterRecordOpensNothing(t *testing.T) {
	w := newWorld(t, 6, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	c.await(p, c.close(p))
	writer := w.Row(keys.Writer(x))
	damaged := writer
	damaged.Val = "?"
	w.PutRow(keys.Writer(x), damaged.Val)
	q := w.star("p2", "s2")
	if a := c.await(q, c.open(q, x)); a.Outcome != Failed || a.Reason != Damaged {
		t.Errorf("while the writer record does not decode: %+v", a)
	}
	w.PutRow(keys.Writer(x), writer.Val)
	c.mustOpen(q, x)
}

func (w *world) goneFor(star string) {
	w.PutRow(keys.Decommission(star), format.Decommission{Phase: format.DecommissionDraining, Since: w.Now, Stores: w.Stores.ByClass[0]}.Encode())
}

// A star that was decommissioned does not register again: it refuses what it is
// asked, with the reason, until it is closed.
//
// Spec ND1.
func TestADecommissionedStarRefuses(t *testing.T) {
	w := newWorld(t, 1)
	c := newClient(w)
	x := w.create("x")
	w.goneFor("s1")
	p := w.star("p1", "s1")
	early := c.open(p, x)
	if a := c.await(p, early); a.Outcome != Failed || a.Reason != Gone {
		t.Fatalf("an open: %+v", a)
	}
	if a := c.await(p, c.append(p, x)); a.Outcome != Acked || a.Acks[0].Reason != NotOpen {
		t.Fatalf("an append: %+v", a)
	}
	if a := c.await(p, c.open(p, x)); a.Outcome != Failed || a.Reason != Gone {
		t.Fatalf("another open: %+v", a)
	}
	if ks := append(w.Keys("star/"), w.Keys("mint/")...); len(ks) > 0 || w.noted(core.NoteStarRefused) != 1 {
		t.Fatalf("it left %v", ks)
	}
	if a := c.await(p, c.close(p)); a.Outcome != Closed {
		t.Fatalf("a close: %+v", a)
	}
	w.Until("it is done", func() bool { return p.Done })
}

// A star that serves, loses its registration, and is decommissioned before it has
// noticed: it mints nothing, and what it could not absorb is undecided.
func TestAStarIsDecommissionedUnderItself(t *testing.T) {
	w := newWorld(t, 2)
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	epoch := w.Row(keys.CounterEpoch).Val
	w.DeleteRow(keys.Star("s1"))
	w.goneFor("s1")
	w.auditor("aud") // settles the chain of a dead star
	w.RunFor(2 * w.Dials.LiveHeadProbe)
	c.append(p, x) // it learns that its chain is cut
	w.Until("it refuses", func() bool { return w.noted(core.NoteStarRefused) > 0 })
	if a := c.await(p, c.open(p, x)); a.Outcome != Failed || a.Reason != Gone {
		t.Fatalf("an open: %+v", a)
	}
	if w.Row(keys.CounterEpoch).Val != epoch || len(w.Keys("star/")) > 0 {
		t.Fatalf("it minted, or registered: %v", w.Keys("star/"))
	}
	c.await(p, c.close(p))
	w.Until("it is done", func() bool { return p.Done })
}

// The mint compares the record itself, beside the registration.
func TestMintComparesTheRecord(t *testing.T) {
	w := newWorld(t, 3)
	w.PutRow(keys.Star("s1"), "p")
	reg := core.Version{Key: keys.Star("s1"), Rev: w.Meta.Rev()}
	w.goneFor("s1")
	var m Mint
	v := once(w, "p", func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, "s1", 0, reg, w.Stores.ByClass[0]) })
	if v == core.Done || len(w.Keys("chain/")) > 0 {
		t.Fatalf("%s: minted %v", v, w.Keys("chain/"))
	}
}
