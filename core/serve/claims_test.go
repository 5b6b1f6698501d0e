package serve

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// count counts, from now on, the effects of a kind whose first key has a prefix.
func (w *world) count(kind core.Kind, prefix string) *int {
	n := new(int)
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		key := op.Key
		if len(op.Txn) > 0 {
			key = op.Txn[0].Version.Key
		}
		if op.Kind == kind && strings.HasPrefix(key, prefix) {
			*n++
		}
		return machinetest.NoFault
	}
	return n
}

func (c *client) request(p *proc, r Request) Answer {
	r.ID = c.next()
	p.Queue = append(p.Queue, r.Encode())
	return c.await(p, r.ID)
}

// leading starts a star that has opened n streams, and absorbs only full batches.
func leading(t *testing.T, n int) (w *world, c *client, p *proc, star *Star, ids []uint64) {
	w, star = newWorld(t, 1), &Star{Name: "s1"}
	w.Dials.AbsorbEvery = 1 << 40
	for i := range n {
		ids = append(ids, w.create(fmt.Sprint("x", i)))
	}
	c = newClient(w)
	p = w.Start("p1", func(t core.Turn, e *core.Env) bool { return star.Step(t, e) })
	for _, id := range ids {
		c.mustOpen(p, id)
	}
	return w, c, p, star, ids
}

func TestOnlyChangedDescriptorsAreRead(t *testing.T) {
	w, c, p, _, ids := leading(t, 10)
	reads := w.count(core.KGet, "stream/")
	c.await(p, c.append(p, ids...))
	if a := c.request(p, Request{Verb: VerbTail, Stream: ids[0]}); a.Outcome != Tailed || *reads != 0 || len(w.Keys("lease/")) > 0 {
		t.Fatalf("%+v after %d reads of descriptors, with leases %v", a, *reads, w.Keys("lease/"))
	}
	for _, id := range ids[:2] {
		var d Delete
		once(w, "deleter", func(t core.Turn, e *core.Env) core.Verdict { return d.Step(t, e, id) })
	}
	*reads = 0
	tail, a := c.request(p, Request{Verb: VerbTail, Stream: ids[0]}), c.await(p, c.append(p, ids[1:]...))
	if tail.Reason != Deleted || a.Acks[0].Reason != Deleted || a.Acks[1].Reason != None || *reads != 2 {
		t.Fatalf("%+v and %+v after %d reads of descriptors", tail, a, *reads)
	}
}

func TestARollClaimsOnlyWhatIsUsed(t *testing.T) {
	w, c, p, _, ids := leading(t, 100)
	claims := w.count(core.KTxn, "stream/")
	p.Queue = append(p.Queue, Request{Verb: VerbRenew}.Encode())
	c.await(p, c.append(p, ids[:80]...))
	if c.hear(); *claims != 2 || len(c.acked) != 80 {
		t.Fatalf("%d transactions for %d acknowledged chunks, want 2 for 80", *claims, len(c.acked))
	}
}

func TestASessionGoesOnOverARoll(t *testing.T) {
	w, c, p, _, ids := leading(t, 1)
	c.await(p, c.appendOn(p, Terms{Session: 7}, ids...))
	p.Queue = append(p.Queue, Request{Verb: VerbRenew}.Encode())
	w.Until("the star has rolled", func() bool { return w.noted(core.NoteMinted) == 2 })
	if a := c.await(p, c.appendOn(p, Terms{Session: 7, Follows: true}, ids...)); a.Acks[0].Reason != None {
		t.Fatalf("%+v", a)
	}
}

func TestIdleStreamsLeaveMemoryOnceAbsorbed(t *testing.T) {
	w, c, p, star, ids := leading(t, 3)
	p.Env.Dials.KeptStreams = 0
	for range w.Dials.SettleBatch {
		c.await(p, c.append(p, ids[0]))
	}
	w.Until("the batch is absorbed", func() bool { return len(star.absorber.backlog) == 0 })
	c.await(p, c.append(p, ids[1]))
	w.Now += 2 * w.Dials.StreamIdle
	c.request(p, Request{Verb: VerbTail, Stream: ids[1]})
	if left := star.streams.all(); len(left) != 1 || left[0].id != ids[1] {
		t.Fatalf("in memory: %+v; want only the stream that is not absorbed", left)
	}
	c.await(p, c.append(p, ids...))
	c.await(p, c.close(p))
	if c.verify(); len(c.acked) != w.Dials.SettleBatch+4 {
		t.Fatalf("%d chunks are acknowledged", len(c.acked))
	}
}

func TestOnlyTheLongestIdleStreamsLeaveAFullMemory(t *testing.T) {
	w, c, p, star, ids := leading(t, 4)
	p.Env.Dials.KeptStreams = 3
	for _, i := range []int{2, 0, 3, 1} {
		w.Now++
		c.await(p, c.append(p, ids[i]))
	}
	for range w.Dials.SettleBatch - len(ids) {
		c.await(p, c.append(p, ids[1]))
	}
	w.Until("the batch is absorbed", func() bool { return len(star.absorber.backlog) == 0 })
	w.Now += 2 * w.Dials.StreamIdle
	c.request(p, Request{Verb: VerbTail, Stream: ids[1]})
	if star.streams.count() != 3 || star.streams.find(ids[2]) != nil {
		t.Fatalf("in memory: %+v; want all but stream %d", star.streams.all(), ids[2])
	}
}

func TestWithoutStreamIdleNoStreamLeavesMemory(t *testing.T) {
	w, c, p, star, ids := leading(t, 3)
	p.Env.Dials.StreamIdle, p.Env.Dials.KeptStreams = 100*w.Dials.StreamIdle, 0
	for range w.Dials.SettleBatch {
		c.await(p, c.append(p, ids...))
	}
	w.Until("the batch is absorbed", func() bool { return len(star.absorber.backlog) == 0 })
	w.Now += 2 * w.Dials.StreamIdle
	c.request(p, Request{Verb: VerbTail, Stream: ids[0]})
	if left := star.streams.all(); len(left) != len(ids) {
		t.Fatalf("in memory: %+v; want all %d streams", left, len(ids))
	}
}

// Spec ST5.
func TestATakeOverReadsEachSlotOnce(t *testing.T) {
	const slots = 20
	w, c, p, _, ids := leading(t, 100)
	for i := range slots {
		c.await(p, c.append(p, ids[5*i:5*i+5]...))
	}
	p.Crash()
	q := w.star("p2", "s2")
	if a := c.request(q, Request{Verb: VerbTakeOver, Stream: ids[0], Epoch: 77}); a.Reason != Held {
		t.Fatalf("a takeover of another epoch: %+v", a)
	}
	reads := w.count(core.KReadTail, keys.Slot("s1", 1, slots-1))
	if a := c.request(q, Request{Verb: VerbTakeOver, Stream: ids[0], Epoch: 1}); a.Outcome != Opened || *reads != 1 {
		t.Fatalf("%+v after %d reads of the last slot", a, *reads)
	}
	c.verify()
}

// Spec G6, TD13.
func TestCreateMany(t *testing.T) {
	for _, how := range []machinetest.Fault{machinetest.NoFault, machinetest.ReplyLost, machinetest.Dropped} {
		w := newWorld(t, 1)
		taken := w.create("taken")
		specs := []Spec{{Bucket: "b", Name: "taken"}, {Bucket: "b"}}
		for len(specs) < MaxCreates {
			specs = append(specs, Spec{Bucket: "b", Name: fmt.Sprint(len(specs))})
		}
		txns := 0
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			if op.Kind == core.KTxn {
				if txns++; txns == 1 {
					return how
				}
			}
			return machinetest.NoFault
		}
		var m CreateMany
		p := w.Start("creator", func(t core.Turn, e *core.Env) bool { return m.Step(t, e, specs, 0) })
		w.Until("the streams are created", func() bool { return p.Done })
		got := m.Results.All()
		failed := slices.ContainsFunc(got[2:], func(c Created) bool { return c.Verdict != core.Done || c.Reason != None })
		if failed || got[0].Reason != NameTaken || got[0].ID != taken || got[1].Reason != BadName || len(w.Keys("stream/")) != MaxCreates-1 || how != machinetest.Dropped && txns != 1 {
			t.Errorf("fate %d: %+v in %d transactions", how, got, txns)
		}
		if id := w.createLed(1)[0]; id <= got[len(got)-1].ID {
			t.Errorf("fate %d: the next stream gets id %d after %+v", how, id, got)
		}
	}
}

func TestTableOfManyPages(t *testing.T) {
	var table openStreams
	const n = 10 * pageStreams
	ids := rand.New(rand.NewPCG(1, 2)).Perm(n)
	for _, id := range ids {
		table.set(openStream{id: uint64(id)})
	}
	stays := func(id int) bool { return id > n/2 && id%3 == 0 }
	for _, id := range ids {
		if !stays(id) {
			table.drop(uint64(id))
		}
	}
	for _, id := range ids {
		if found := table.find(uint64(id)) != nil; found != stays(id) {
			t.Fatalf("stream %d is found: %t", id, found)
		}
	}
}
