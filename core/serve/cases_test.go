package serve

import (
	"fmt"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
)

// pausePut pauses a process just before it delivers its next slot PUT.
func (w *world) pausePut(p *proc) {
	w.Fault = func(q *proc, op *core.Op) machinetest.Fault {
		if q == p && op.Kind == core.KCreate {
			p.Paused = true
			return machinetest.Stalled
		}
		return machinetest.NoFault
	}
	w.Until("a put is held", func() bool { return p.Paused })
	w.Fault = nil
}

// C1, G5: a writer is paused before its PUT; its chain is settled; the PUT goes
// through afterwards. It is not acknowledged, and nothing of it stays.
//
// Spec G5: A settled chain's writer is a zombie: every slot of the pipeline is fenced, and the fences
// stay for a request lifetime after the cut
// Spec G17: Late replicas and late fences: slots and garbage are deleted only after their requests
// have expired. What lands even later is swept
// Spec C1: A writer is paused before its slot PUT; the chain is settled and trimmed past that
// slot; the PUT goes through. It must not be acknowledged, and the slot that came back must not
// stay.
func TestZombieWriter(t *testing.T) {
	for _, late := range []core.Ms{1000, 60_000, 600_000, 3_600_000} {
		w := newWorld(t, 3, "a", "b")
		c := newClient(w)
		p := w.star("p1", "s1")
		x := w.create("x")
		c.mustOpen(p, x)
		c.await(p, c.append(p, x))
		held := c.append(p, x, x)
		w.pausePut(p)
		w.expire("p1")
		q := w.star("p2", "s2")
		if a := c.mustOpen(q, x); a.Tail.Next == 0 {
			t.Fatalf("the open settled too little: next is %d", a.Tail.Next)
		}
		c.await(q, c.append(q, x))
		w.auditor("aud")
		w.RunFor(late)
		p.Paused = false
		a := c.await(p, held)
		if a.Outcome == Acked && a.Acks[0].Reason == None {
			t.Fatalf("%d ms late: acknowledged %+v", late, a)
		}
		c.await(q, c.close(q))
		if a := c.await(p, c.close(p)); a.Outcome != Closed {
			t.Fatalf("the zombie does not close: %+v", a)
		}
		w.RunFor(20 * 60_000)
		w.settled()
		c.verify()
	}
}

// The store admits a PUT in time, and finishes it only after the chain's fences have gone.
//
// Spec C1.
func TestASlotThatLandsAfterItsFenceIsNotAcknowledged(t *testing.T) {
	w := newWorld(t, 3, "a")
	c, p, x := newClient(w), w.star("p1", "s1"), w.create("x")
	c.mustOpen(p, x)
	held := c.append(p, x)
	w.pausePut(p)
	w.expire("p1")
	w.auditor("aud")
	w.settled()
	var slot core.Obj
	for i := range p.Pending {
		if op := &p.Pending[i].Op; op.Kind == core.KCreate {
			slot, op.Until = op.Obj(), w.Now+60_000
		}
	}
	if w.Object(slot) != "" {
		t.Fatal("the fence is still there")
	}
	w.Tolerated = append(w.Tolerated, "the slot is above its cut") // until the sweep for late writes
	p.Paused = false
	w.Until("the slot lands", func() bool { return w.Object(slot) != "" })
	if a := c.await(p, held); a.Outcome == Acked && a.Acks[0].Reason == None {
		t.Errorf("acknowledged %+v", a)
	}
}

// G16: a store of three is away. The star goes on without it, and loses nothing.
//
// Spec G16: A replicated slot is half there: write-all, read-any, fence-any. After a store fails,
// `--min-replicas` copies suffice
func TestStoreAway(t *testing.T) {
	w := newWorld(t, 5, "a", "b", "c")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	w.Bucket("b").Down = true
	for range 9 {
		c.append(p, x)
	}
	if a := c.await(p, c.append(p, x)); a.Outcome != Acked || a.Acks[0].Reason != None {
		t.Fatalf("append with a store away: %+v", a)
	}
	ks := w.Keys("chain/s1/")
	con, err := format.DecodeChainConst(w.Row(ks[3]).Val)
	if err != nil || len(con.Stores) != 2 || con.Stores[0] != "a" || con.Stores[1] != "c" {
		t.Fatalf("the second epoch is on %v: %v", con.Stores, err)
	}
	c.await(p, c.close(p))
	w.auditor("aud")
	w.RunFor(10 * 60_000)
	w.Bucket("b").Down = false
	w.settled()
	c.verify()
	if len(c.acked) != 11 {
		t.Fatalf("%d of 11 appends were acknowledged", len(c.acked))
	}
}

// One store is lost, and the other fails for a moment. A chain in the lost store alone could never be settled.
func TestNoChainBeginsInALostStoreAlone(t *testing.T) {
	for _, since := range []core.Ms{0, 10 * 60_000} { // The star remembers the loss, or has forgotten it.
		w := newWorld(t, 5, "a", "b")
		c := newClient(w)
		p := w.star("p1", "s1")
		x := w.create("x")
		c.mustOpen(p, x)
		w.Bucket("b").Down = true
		c.await(p, c.append(p, x))
		w.RunFor(since)
		w.Bucket("a").Down = true
		c.await(p, c.append(p, x))
		w.Bucket("a").Down = false
		c.mustOpen(p, x)
		id := c.append(p, x)
		w.RunFor(10 * 60_000)
		if a, _ := answerTo(p, id); a.Outcome != Acked || len(a.Acks) != 1 || a.Acks[0].Reason != None {
			t.Errorf("%d ms after the loss, an append gets %+v", since, a)
		}
	}
}

// Every store is away, for a while: appends wait, and nothing is lost.
func TestEveryStoreAway(t *testing.T) {
	w := newWorld(t, 5, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	w.Bucket("a").Down = true
	id := c.append(p, x)
	w.RunFor(10 * 60_000)
	if a, ok := answerTo(p, id); ok {
		t.Fatalf("answered %+v with no store", a)
	}
	w.Bucket("a").Down = false
	if a := c.await(p, id); a.Outcome != Acked || a.Acks[0] != (Ack{}) {
		t.Fatalf("append: %+v", a)
	}
	c.await(p, c.close(p))
	w.auditor("aud")
	w.settled()
	c.verify()
}

// G19: a stream's tail lies in an epoch that two crashes have left behind.
//
// Spec ST5: A star settles a chain that keeps it from opening a stream, if that chain's star is gone
// or is being taken over; the duty settles those that nobody else does
// Spec G19: An open first settles the epoch that the stream's writer record names, even if that star
// has begun others since
// Spec OR3.
func TestOpenAfterTwoCrashes(t *testing.T) {
	w := newWorld(t, 9, "a")
	c := newClient(w)
	x, y := w.create("x"), w.create("y")
	var next uint64
	for i := range 4 {
		p := w.star(fmt.Sprint("p", i), "s1")
		if i%2 == 0 { // between, the star comes back and leads another stream only
			a := c.mustOpen(p, x)
			if a.Tail.Next != next {
				t.Fatalf("crash %d: next is %d, not %d", i, a.Tail.Next, next)
			}
			k := c.await(p, c.append(p, x))
			next = k.Acks[0].First + uint64(c.sent[k.ID].chunks[0].Count)
		} else {
			c.mustOpen(p, y)
			c.await(p, c.append(p, y))
		}
		p.Crash()
		w.expire(p.Env.Process)
	}
	w.auditor("aud")
	w.settled()
	c.verify()
}

// C19: an append after the tombstone is refused, never acknowledged; the other
// streams of its slot are not held up.
//
// Spec C19: A writer commits after the tombstone. It is never acknowledged: the client is told that
// the stream is not found, to ask again if the name has or gets a new stream and its session has
// appended nothing, or, while etcd is full, that the append is undecided.
// Spec F10, G6, F16.
func TestAppendAfterTombstone(t *testing.T) {
	w := newWorld(t, 11, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x, y := w.create("x"), w.create("y")
	c.mustOpen(p, x)
	c.mustOpen(p, y)
	c.await(p, c.append(p, x, y))
	var d Delete
	if v := once(w, "del", func(t core.Turn, e *core.Env) core.Verdict { return d.Step(t, e, x) }); v != core.Done || d.Reason != None {
		t.Fatalf("delete: %s, %s", v, d.Reason)
	}
	left := map[string]int{keys.Notices: 1, keys.Stream(x): 1} // The first read of each gets no answer.
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if op.Kind == core.KGet && left[op.Key] > 0 {
			left[op.Key]--
			return machinetest.Dropped
		}
		return machinetest.NoFault
	}
	a := c.await(p, c.append(p, x, y))
	if a.Outcome != Acked || a.Acks[0].Reason != Deleted || a.Acks[1].Reason != None {
		t.Fatalf("append: %+v", a)
	}
	if a := c.await(p, c.open(p, x)); a.Outcome != Failed || a.Reason != Deleted {
		t.Fatalf("open: %+v", a)
	}
	c.await(p, c.close(p))
	c.verify(x)
	if n := w.noted(core.NoteAbsorbDropped); n == 0 {
		t.Error("nothing of the deleted stream was dropped")
	}
}

// A stream has one leader; who holds it goes on holding it.
func TestOneLeader(t *testing.T) {
	w := newWorld(t, 13, "a")
	c := newClient(w)
	x := w.create("x")
	p, q := w.star("p1", "s1"), w.star("p2", "s2")
	c.mustOpen(p, x)
	if a := c.await(q, c.open(q, x)); a.Outcome != Failed || a.Reason != Held {
		t.Fatalf("a second open: %+v", a)
	}
	if a := c.await(q, c.append(q, x)); a.Acks[0].Reason != NotOpen {
		t.Fatalf("append without a lead: %+v", a)
	}
	if a := c.await(q, c.open(q, x+77)); a.Reason != NoStream {
		t.Fatalf("open of nothing: %+v", a)
	}
	k := c.await(p, c.append(p, x))
	if a := c.mustOpen(p, x); a.Tail.Next != k.Acks[0].First+uint64(c.sent[k.ID].chunks[0].Count) {
		t.Fatalf("a second open by the leader: %+v", a)
	}
	c.await(p, c.close(p))
	if a := c.mustOpen(q, x); a.Tail.Next == 0 {
		t.Fatalf("handed over: %+v", a)
	}
}

// A key of an earlier session is waited for, never overwritten.
func TestRegistrationWaits(t *testing.T) {
	w := newWorld(t, 15, "a")
	p := w.star("p1", "s1")
	w.Until("p1 is registered", func() bool { return w.registered("s1") == "p1" })
	w.star("p2", "s1")
	w.RunFor(60_000)
	if w.registered("s1") != "p1" {
		t.Fatal("the registration was overwritten")
	}
	p.Crash()
	w.expire("p1")
	w.Until("p2 is registered", func() bool { return w.registered("s1") == "p2" })
}

// A star that nobody asks for anything loses its registration. Its host notices.
func TestAnIdleStarRegistersAnew(t *testing.T) {
	w := newWorld(t, 16, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	w.DeleteRow(keys.Star("s1"))
	w.RunFor(1000)
	p.Queue = append(p.Queue, Request{Verb: VerbRenew}.Encode())
	w.Until("it is registered again", func() bool { return w.registered("s1") == "p1" })
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	c.await(p, c.close(p))
	w.Until("the star is done", func() bool { return p.Done })
	c.verify()
}

// G20: record times do not decrease, and are not ahead of the star's clock.
//
// Spec G20: The star caps the record times by which retention goes at its own clock plus the skew
func TestRecordTimesAreClamped(t *testing.T) {
	for _, c := range []struct{ limit, last, oldest, newest, o, n core.Ms }{
		{100, 0, 10, 20, 10, 20},
		{100, 50, 10, 20, 50, 50},
		{100, 50, 10, 70, 50, 70},
		{100, 50, 900, 20, 100, 100},
		{100, 50, 60, 1 << 50, 60, 100},
		{100, 1 << 50, 60, 70, 100, 100},
		{100, 0, 30, 20, 30, 30},
	} {
		if o, n := clamp(c.limit, c.last, c.oldest, c.newest); o != c.o || n != c.n {
			t.Errorf("%+v: %d, %d", c, o, n)
		}
	}
}

// batchOf is the committed slots of a chain from its checkpoint on.
func (w *world) batchOf(star string, epoch uint64, n int) (protocol.Chain, []protocol.SlotFooter) {
	con, err := format.DecodeChainConst(w.Row(keys.ChainConst(star, epoch)).Val)
	if err != nil {
		w.Failf("%v", err)
	}
	h, _ := format.DecodeChainHead(w.Row(keys.ChainHead(star, epoch)).Val)
	c := protocol.Chain{Star: star, Epoch: epoch, Const: con}
	var slots []protocol.SlotFooter
	for k := h.Checkpoint; len(slots) < n; k++ {
		at := c.Slot(0, k)
		body, ok := w.Object(at), w.HasObject(at)
		if !ok {
			break
		}
		tail, err := format.ParseTail(body, int64(len(body)))
		if err != nil {
			w.Failf("%v", err)
		}
		slots = append(slots, protocol.SlotFooter{Slot: k, Window: tail.Window, Footer: tail.Footer})
	}
	return c, slots
}

// G14 and G15: absorbers of one chain race with batches of different length,
// and any of them may be cut anywhere. Every slot below the checkpoint owes its
// rewrite to a standing marker, and every record stands once.
//
// Spec R53: The checkpoint never passes a slot that has no batch marker yet
// Spec R54: An absorbed slot counts as not yet rewritten exactly as long as its batch marker exists
// Spec ST17: Refs into the chain's slots arm batch markers exactly as a live absorb would
// Spec G15: An absorb compares the chain's head and the writer record, and adds only records beyond
// the stream's end
// Spec SR1: Each absorbed batch gets one batch marker, whether a running star, a closing star or a
// settler absorbs it
// Spec G14.
func TestAbsorbersRace(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(150) {
		w := newWorld(t, seed, "a")
		w.Dials.StreamsPerTxn, w.Dials.SpansPerRow, w.Dials.SizeTrigger = 2, 2+int(seed%3), 300
		w.Dials.AbsorbEvery = 1 << 40 // the star itself does not
		c := newClient(w)
		var ids []uint64
		p := (*proc)(nil)
		for i := range 3 {
			ids = append(ids, w.create(fmt.Sprint(i)))
		}
		p = w.star("p1", "s1")
		for _, id := range ids {
			c.mustOpen(p, id)
		}
		for i := range 6 {
			c.await(p, c.append(p, ids[i%3], ids[(i+1)%3], ids[i%3]))
		}
		c.hear()
		p.Crash()
		absorber := func(name string, n int) *proc {
			chain, slots := w.batchOf("s1", 1, n)
			var a protocol.Absorb
			v := core.Working
			return w.Start(name, func(t core.Turn, e *core.Env) bool {
				if len(slots) > 0 && v == core.Working {
					v = a.Step(t, e, &protocol.Batch{Chain: &chain, Slots: slots})
				}
				if v == core.Broken {
					w.Failf("broken")
				}
				return v != core.Working || len(slots) == 0
			})
		}
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			return []machinetest.Fault{machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.ReplyLost, machinetest.Dropped, machinetest.CrashAfter}[w.Rand.IntN(10)]
		}
		x, y := absorber("x", 1+int(seed%3)), absorber("y", 2+int(seed%5))
		for !x.Over() || !y.Over() {
			if !w.Step() {
				break
			}
		}
		w.Fault = nil
		w.DropDelayed()
		w.expire("p1")
		w.auditor("aud")
		w.settled()
		c.verify()
	}
}

// The checkpoint goes nowhere without the marker as it was armed (G14).
//
// Spec G14: Until the checkpoint covers a batch marker, eras skip it and absorbs merge into it by
// compare. The checkpoint compares it too
// Spec R53, R54.
func TestCheckpointComparesTheMarker(t *testing.T) {
	w := newWorld(t, 21, "a")
	w.Dials.AbsorbEvery = 1 << 40
	c := newClient(w)
	p := w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	p.Crash()
	chain, slots := w.batchOf("s1", 1, 9)
	hit := false
	w.Fault = func(p *proc, op *core.Op) machinetest.Fault {
		if op.Kind == core.KTxn && !hit {
			for _, ws := range op.Txn {
				if ws.Version.Key == keys.ChainHead("s1", 1) && ws.Verb == core.VPut { // just before: an era resolves the marker
					hit = true
					for _, k := range append(w.Keys("due/denorm/"), w.Keys("sched/denorm/")...) {
						w.DeleteRow(k)
					}
				}
			}
		}
		return machinetest.NoFault
	}
	var a protocol.Absorb
	if v := once(w, "x", func(t core.Turn, e *core.Env) core.Verdict {
		return a.Step(t, e, &protocol.Batch{Chain: &chain, Slots: slots})
	}); v != core.Done || !hit {
		t.Fatalf("absorb: %s, %v", v, hit)
	}
	c.verify()
}

// C35: a batch that names hundreds of streams, and one whose chunks make more rows than a
// transaction holds, stay within etcd's limits (core.CheckTxn, at every send).
//
// Spec C35: A batch with 500 streams; a stream with 100,000 rows deleted. Transactions stay inside 128
// compares, 128 writes and 1.5 MB, and a cut between any two of them converges.
// Spec G9.
func TestWideAndDeepBatches(t *testing.T) {
	tier.Long(t)
	w := newWorld(t, 23, "a")
	c := newClient(w)
	p := w.star("p1", "s1")
	var ids []uint64
	for i := range 500 {
		ids = append(ids, w.createFor(Leader{}, fmt.Sprint("n", i)))
	}
	for _, id := range ids {
		c.open(p, id)
	}
	w.Until("all are open", func() bool { return w.noted(core.NoteOpened) == 500 })
	c.append(p, ids...)
	c.append(p, ids...)
	deep := make([]uint64, 2000)
	for i := range deep {
		deep[i] = ids[7]
	}
	w.Dials.SpansPerRow = 8
	p.Env.Dials.SpansPerRow = 8
	c.await(p, c.append(p, deep...))
	c.await(p, c.close(p))
	c.verify()
	if n := len(w.Keys(fmt.Sprintf("ref/%016x/", ids[7]))); n < 200 {
		t.Fatalf("the deep stream has %d rows", n)
	}
}

// What is gone from every replica below the cut is said, and nothing is absorbed
// over it; what is torn in one replica only is read from the next.
func TestSettleOverLostSlots(t *testing.T) {
	for _, x := range []struct {
		name string
		harm func(w *world, slot [2]core.Obj)
		want core.Verdict
	}{
		{"gone here", func(w *world, o [2]core.Obj) { w.DeleteObject(o[0]) }, core.Done},
		{"torn here", func(w *world, o [2]core.Obj) { w.PutObject(o[0], "torn") }, core.Done},
		{"empty there", func(w *world, o [2]core.Obj) { w.PutObject(o[1], "") }, core.Done},
		{"gone", func(w *world, o [2]core.Obj) { w.DeleteObject(o[0]); w.DeleteObject(o[1]) }, core.Broken},
		{"torn", func(w *world, o [2]core.Obj) { w.PutObject(o[0], "torn"); w.PutObject(o[1], "") }, core.Broken},
		{"away", func(w *world, o [2]core.Obj) { w.Bucket("a").Down, w.Bucket("b").Down = true, true }, core.Again},
	} {
		t.Run(x.name, func(t *testing.T) {
			w := newWorld(t, 1, "a", "b")
			w.Dials.AbsorbEvery = 1 << 40
			c := newClient(w)
			p := w.star("p1", "s1")
			id := w.create("x")
			c.mustOpen(p, id)
			for range 6 {
				c.await(p, c.append(p, id))
			}
			p.Crash()
			w.expire("p1")
			w.DropDelayed()
			// The cut is published; then harm is done to a slot below it.
			var first, s protocol.Settlement
			cutter, _ := w.StartJob("first", func(t core.Turn, e *core.Env) core.Verdict { return first.Step(t, e, "s1", 1, true) })
			w.Until("the cut is published", func() bool {
				h, _ := format.DecodeChainHead(w.Row(keys.ChainHead("s1", 1)).Val)
				return h.State == format.ChainCut
			})
			cutter.Crash()
			w.expire("first")
			if x.harm != nil {
				x.harm(w, [2]core.Obj{{Store: "a", Key: keys.Slot("s1", 1, 2)}, {Store: "b", Key: keys.Slot("s1", 1, 2)}})
			}
			v := once(w, "settler", func(t core.Turn, e *core.Env) core.Verdict { return s.Step(t, e, "s1", 1, true) })
			if v != x.want || (v == core.Broken) != (s.Why != "") {
				t.Fatalf("%s, %q; want %s", v, s.Why, x.want)
			}
			if len(w.Keys("lease/settle/")) > 0 {
				t.Fatal("the claim was left behind")
			}
			if v == core.Done {
				c.verify()
			} else if len(w.Keys("ref/")) > 0 {
				t.Fatalf("absorbed over what is lost: %v", w.Keys("ref/"))
			}
		})
	}
}

// Two settlers of one chain, one of which is paused anywhere and goes on after its
// session has gone: one cut, and every record once.
//
// Spec ST10: A settler takes the chain's claim. Another settler's claim leaves the marker standing
// until it is 30 seconds old, and is then taken over; each takeover doubles that time, up to 44
// minutes
// Spec G15, ST11.
func TestTwoSettlers(t *testing.T) {
	for k := range 120 {
		w := newWorld(t, uint64(k), "a", "b")
		w.Dials.AbsorbEvery, w.Dials.SettleBatch, w.Dials.Pipeline = 1<<40, 2, 2
		c := newClient(w)
		p := w.star("p1", "s1")
		x := w.create("x")
		c.mustOpen(p, x)
		for range 5 {
			c.append(p, x, x)
		}
		w.RunFor(core.Ms(k%7) * 3)
		p.Crash()
		w.expire("p1")
		settler := func(name string) (*proc, *core.Verdict) {
			v := core.Working
			var s protocol.Settlement
			return w.Start(name, func(t core.Turn, e *core.Env) bool {
				if v == core.Working {
					v = s.Step(t, e, "s1", 1, true)
				}
				return v != core.Working
			}), &v
		}
		q, v := settler("q1")
		n := 0
		w.Fault = func(p *proc, op *core.Op) machinetest.Fault {
			if p == q {
				if n++; n == k/2+1 {
					q.Paused = true
					return machinetest.Stalled
				}
			}
			return machinetest.NoFault
		}
		w.Until("paused or done", func() bool { return q.Done || q.Paused })
		w.Fault = nil
		w.expire("q1")
		r, u := settler("q2")
		w.Until("the second is done", func() bool { return r.Done })
		if *u != core.Done {
			t.Fatalf("paused at %d: the second ends %s", k/2, *u)
		}
		w.Now += core.Ms(k%3) * 100_000
		q.Paused = false
		w.Until("the first is done", func() bool { return q.Done })
		if *v == core.Broken {
			t.Fatalf("paused at %d: the first ends %s", k/2, *v)
		}
		w.auditor("aud")
		w.settled()
		c.verify()
		w.Until("the claim is given back", func() bool { return len(w.Keys("lease/settle/")) == 0 })
	}
}

// RT1: retention is armed once, in the transaction that writes a stream's first
// ref: at that ref's newest record time plus the policy. Later absorbs arm
// nothing, however the policy came, and every stream with refs and a policy has
// exactly one clock of that policy, whatever replies are lost.
//
// Spec RT1: A stream with an age limit gets its retention marker with its first ref, due when that
// ref's last record expires, or is nearly 400 days old
// Spec RT14.
func TestRetentionIsArmedAtTheBirthCommit(t *testing.T) {
	for seed := range uint64(60) {
		w := newWorld(t, seed, "a")
		w.Dials.PlanTTL = 1
		made := func(name string, age core.Ms) (id uint64) {
			var c Create
			if v := once(w, "create "+name, creating(&c, Spec{Bucket: "b", Name: name, MaxAge: age})); v != core.Done || c.Reason != None {
				t.Fatalf("create: %s %s", v, c.Reason)
			}
			return c.ID
		}
		aged, late, never := made("aged", 5_000_000), made("late", 0), made("never", 0)
		if n := len(w.Keys("due/retention/")); n != 0 {
			t.Fatalf("an empty stream has %d clocks", n)
		}
		c, p := newClient(w), w.star("p1", "s1")
		for _, id := range []uint64{aged, late, never} {
			c.mustOpen(p, id)
		}
		first := map[uint64]bool{} // whether the transaction that first wrote a ref of it armed it
		w.AfterWrite = func(*core.Op) {
			for _, id := range []uint64{aged, late} {
				refs := len(w.Keys(fmt.Sprintf("ref/%016x/", id)))
				d, err := format.DecodeStream(w.Row(keys.Stream(id)).Val)
				if err != nil {
					w.Failf("descriptor: %v", err)
				}
				clocks := 0
				for _, k := range w.Keys("due/retention/") {
					m, err := format.DecodeRetentionMarker(w.Row(k).Val)
					if due, err2 := keys.ParseDue(k); err != nil || err2 != nil {
						w.Failf("%s: %v %v", k, err, err2)
					} else if due.Stream == id && m.Policy == d.Policy {
						clocks++
					}
				}
				if want := min(1, refs) * int(min(1, d.MaxAge)); clocks != want {
					w.Failf("seed %d: stream %d has %d rows, a policy of %d and %d clocks", seed, id, refs, d.MaxAge, clocks)
				}
				first[id] = first[id] || refs > 0
			}
		}
		lossy := w.Rand.IntN(2) == 0
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			if lossy && op.Kind == core.KTxn {
				return []machinetest.Fault{machinetest.NoFault, machinetest.NoFault, machinetest.ReplyLost, machinetest.Dropped}[w.Rand.IntN(4)]
			}
			return machinetest.NoFault
		}
		at := w.Now
		c.append(p, aged, late, never)
		var pol SetPolicy
		v := core.Working
		w.Start("policy", func(t core.Turn, e *core.Env) bool { // races the birth commit
			if v == core.Working || v == core.Again {
				v = pol.Step(t, e, late, 7_000_000, format.Timestamps{})
			}
			return v != core.Working
		})
		for range 4 {
			w.Now += 3000
			c.append(p, aged, late)
		}
		c.await(p, c.close(p))
		w.Until("the policy is set", func() bool { return v != core.Working })
		if v == core.Done && pol.Reason != None {
			t.Fatalf("policy: %s", pol.Reason)
		}
		if !first[aged] || !first[late] {
			t.Fatal("nothing was absorbed")
		}
		for _, k := range w.Keys("due/retention/") {
			due, _ := keys.ParseDue(k)
			if due.Stream == aged && (due.At < at+5_000_000 || due.At > w.Now+5_000_000) {
				t.Errorf("seed %d: armed at %d, appended at %d", seed, due.At, at)
			}
		}
	}
}

// The marker follows the first ref's newest record time, not the clock.
//
// Spec RT1.
func TestRetentionFollowsRecordTime(t *testing.T) {
	const day = 86_400_000
	for _, maxAge := range []core.Ms{1000, 10_000 * day} {
		w := newWorld(t, 1, "a")
		var cr Create
		once(w, "create", creating(&cr, Spec{Bucket: "b", Name: "n", MaxAge: maxAge}))
		c, p := newClient(w), w.star("p1", "s1")
		c.mustOpen(p, cr.ID)
		old := w.Now - 400_000
		w.Now = old // the records say so
		c.append(p, cr.ID)
		w.Now = old + 400_000
		c.await(p, c.close(p))
		ks := w.Keys("due/retention/")
		want := keys.DueRetention(keys.ShardOfStream(cr.ID, w.Dials.Shards), old+min(maxAge, 400*day-4*w.Dials.Skew), cr.ID)
		if len(ks) != 1 || ks[0] != want {
			t.Errorf("armed %v, want %s", ks, want)
		}
	}
}

// ST16: opens of a star that wait for one dead epoch share one walk of it: one
// claim, none lost, and every one of them is opened.
//
// Spec ST16 (decision 0040): A star's opens share one settlement of a chain, and so do an auditor's
// markers
func TestOpensShareOneWalk(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, seed, "a")
		c := newClient(w)
		p := w.star("p1", "s1")
		var ids []uint64
		for i := range 6 {
			ids = append(ids, w.create(fmt.Sprint("x", i)))
			c.mustOpen(p, ids[i])
		}
		for range 5 {
			c.await(p, c.append(p, ids...))
		}
		p.Crash()
		w.expire("p1")
		before := w.noted(core.NoteClaimed)
		q := w.star("p2", "s2")
		var opens []uint64
		for _, id := range ids {
			opens = append(opens, c.open(q, id))
		}
		for _, o := range opens {
			if a := c.await(q, o); a.Outcome != Opened {
				w.Failf("seed %d: open: %+v", seed, a)
			}
		}
		if n := w.noted(core.NoteClaimed) - before; n != 1 || w.noted(core.NoteClaimLost) != 0 {
			t.Errorf("seed %d: %d claims, %d lost", seed, n, w.noted(core.NoteClaimLost))
		}
	}
}

// R58: a star absorbs and never trims: it deletes nothing, and moves no trim
// cursor.
//
// Spec R58: Auditors trim absorbed slots; stars never delete them
func TestTheAbsorbNeverTrims(t *testing.T) {
	w := newWorld(t, 3, "a", "b")
	c := newClient(w)
	x := w.create("x")
	w.Fault = func(p *proc, op *core.Op) machinetest.Fault {
		if op.Kind == core.KDelete || op.Kind == core.KAbort {
			w.Failf("%s sends %s", p.Env.Process, op)
		}
		for i := range op.Txn {
			x := op.Txn[i]
			if x.Verb != core.VIf && x.Version.Key == keys.ChainTrim("s1", 1) && w.Row(x.Version.Key).Rev != 0 {
				w.Failf("%s moves the trim cursors: %s", p.Env.Process, op)
			}
		}
		return machinetest.NoFault
	}
	p := w.star("p1", "s1")
	c.mustOpen(p, x)
	for range 100 {
		c.await(p, c.append(p, x))
	}
	c.await(p, c.close(p))
	h, err := format.DecodeChainHead(w.Row(keys.ChainHead("s1", 1)).Val)
	if err != nil || h.Checkpoint < 90 {
		t.Fatalf("absorbed to %d, %v", h.Checkpoint, err)
	}
	for slot := range h.Checkpoint {
		for _, store := range []core.Store{"a", "b"} {
			if !w.HasObject(core.Obj{Store: store, Key: keys.Slot("s1", 1, slot)}) {
				t.Fatalf("slot %d is gone from %s", slot, store)
			}
		}
	}
}

// ST1: a mint arms its chain's settle marker, and announces the star's unsettled
// epochs anew with an immediate ready time.
//
// Spec ST1: Whenever a star begins a chain, each of its last 32 unsettled chains gets a settle marker
// that is due at once
func TestMintAnnouncesOlderEpochs(t *testing.T) {
	w := newWorld(t, 2, "a")
	w.Dials.ScanPage = core.SpecDials().ScanPage
	for epoch := uint64(1); epoch <= 34; epoch++ {
		process := fmt.Sprint("p", epoch)
		p := w.star(process, "s1")
		w.Until("an epoch is minted", func() bool { return w.Row(keys.ChainHead("s1", epoch)).Rev != 0 })
		at := map[uint64][]core.Ms{}
		for _, k := range w.Keys("due/settle/") {
			d, err := keys.ParseDue(k)
			if err != nil || d.Star != "s1" {
				t.Fatalf("%s: %v", k, err)
			}
			at[d.Epoch] = append(at[d.Epoch], d.At)
		}
		if got := at[epoch]; len(got) != 1 || got[0] != w.Now+w.Dials.LiveHeadProbe {
			t.Errorf("the marker of epoch %d is ripe at %v, minted at %d", epoch, got, w.Now)
		}
		for old := range epoch - 1 {
			if isRecent := epoch-(old+1) <= 32; slices.Contains(at[old+1], w.Now) != isRecent {
				t.Errorf("epoch %d was announced at %v; epoch %d was minted at %d", old+1, at[old+1], epoch, w.Now)
			}
		}
		p.Crash()
		w.expire(process)
		w.Now += 1000
	}
}

// Spec ST1.
func TestAMintSkipsOnlySettledChains(t *testing.T) {
	var rows []core.Row
	for i, state := range []format.ChainState{format.ChainOpen, format.ChainSettled, format.ChainCut, format.ChainSwept} {
		rows = append(rows, core.Row{Version: core.Version{Key: keys.ChainHead("s1", uint64(i+1))}, Val: format.ChainHead{State: state}.Encode()})
	}
	if got := unsettled(rows); !slices.Equal(got, []uint64{1, 3, 4}) {
		t.Errorf("the epochs %v are announced", got)
	}
}

// Spec F10.
func TestARollAcknowledgesNothingOfADeletedStream(t *testing.T) {
	w := newWorld(t, 11, "a", "b")
	c, p := newClient(w), w.star("p1", "s1")
	x := w.create("x")
	c.mustOpen(p, x)
	c.await(p, c.append(p, x))
	var d Delete
	once(w, "del", func(t core.Turn, e *core.Env) core.Verdict { return d.Step(t, e, x) })
	w.Bucket("b").Down = true
	if a := c.await(p, c.append(p, x)); a.Outcome != Acked || a.Acks[0].Reason != Deleted {
		t.Fatalf("append: %+v", a)
	}
}
