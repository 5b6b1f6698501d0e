package serve

import (
	"testing"

	"nova/core"
)

// The life of a star: create, open, append, absorb, close, settle.
//
// Spec ST2: A star's orderly end arms its chain's settle marker
// Spec OR3: A slot has no intent, because storing it commits it
func TestLife(t *testing.T) {
	w := newWorld(t, 1, "a", "b", "c")
	w.AfterWrite = func(op *core.Op) {
		if intents := w.Keys("due/orphan/"); len(intents) > 0 {
			t.Fatalf("after %s there are intents: %v", op, intents)
		}
	}
	c := newClient(w)
	p := w.star("p1", "s1")
	x, y := w.create("x"), w.create("y")
	if len(w.Keys("writer/")) != 2 {
		t.Fatal("the streams are not claimed at their creation")
	}
	if a := c.mustOpen(p, x); a.Tail.Next != 0 {
		t.Fatalf("a new stream begins at %d", a.Tail.Next)
	}
	c.mustOpen(p, y)
	for range 20 {
		c.append(p, x, y)
		c.append(p, x, x)
	}
	if a := c.await(p, c.append(p, y)); a.Outcome != Acked || a.Acks[0].Reason != None {
		t.Fatalf("append: %+v", a)
	}
	if a := c.await(p, c.close(p)); a.Outcome != Closed {
		t.Fatalf("close: %+v", a)
	}
	w.Until("the star is done", func() bool { return p.Done })
	c.verify()
	if len(c.acked) != 81 {
		t.Fatalf("%d chunks acknowledged", len(c.acked))
	}
	if ks := append(w.Keys("star/"), w.Keys("lease/")...); len(ks) > 0 {
		t.Fatalf("left behind: %v", ks)
	}
	w.auditor("aud")
	w.settled()
	c.verify()
	if n := w.noted(core.NoteAcked); n == 0 {
		t.Fatal("nothing was counted")
	}
}

func TestAClosingStarWaitsForSpace(t *testing.T) {
	w := newWorld(t, 1)
	c, p := newClient(w), w.star("p1", "s1")
	c.mustOpen(p, w.create("x"))
	tries, full := w.count(core.KTxn, "star/"), w.Now
	w.Meta.SetNoSpace(true)
	closing := c.close(p)
	w.Until("the star has tried five times to go", func() bool { return *tries == 5 })
	if waited := w.Now - full; waited < 4*p.Env.Dials.BackoffFirst {
		t.Errorf("five tries took %d ms", waited)
	}
	w.Meta.SetNoSpace(false)
	if a := c.await(p, closing); a.Outcome != Closed {
		t.Errorf("close: %+v", a)
	}
}
