package serve

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// next is the condition that the first record gets a sequence number.
func next(n uint64) Terms { return Terms{Condition: Condition{HasNext: true, Next: n}} }

// under is the condition that the stream has a fencing token.
func under(token string) Terms { return Terms{Condition: Condition{HasToken: true, Token: token}} }

// fence orders a new fencing token by the first record.
func fence(token string) Terms { return Terms{Orders: []Order{{Fences: true, Token: token}}} }

// ledStream is a world with a star that leads a stream.
func ledStream(t *testing.T, seed uint64) (w *world, c *client, p *proc, x uint64) {
	w = newWorld(t, seed, "a")
	c = newClient(w)
	p = w.star("p1", "s1")
	x = w.create("x")
	c.mustOpen(p, x)
	return w, c, p, x
}

// Of appends that expect the same sequence number, one wins.
func TestOneOfManyIsFirst(t *testing.T) {
	for seed := range uint64(20) {
		w, c, p, x := ledStream(t, seed)
		var ids []uint64
		for range 8 {
			ids = append(ids, c.appendOn(p, next(0), x))
		}
		won := 0
		for i, id := range ids {
			switch a := c.await(p, id); {
			case a.Acks[0].Reason == None && a.Acks[0].First == 0:
				won++
			case i == 0 || a.Acks[0].Reason != Moved || a.Acks[0].First != uint64(c.sent[ids[0]].chunks[0].Count):
				w.Failf("append %d: %+v", i, a)
			}
		}
		if won != 1 {
			w.Failf("%d appends are at 0", won)
		}
		c.await(p, c.close(p))
		c.verify()
	}
}

// A refusal that tells of records on their way waits until these are in. Otherwise a client
// could hear of records that are lost afterwards.
func TestARefusalWaitsForWhatItTellsOf(t *testing.T) {
	w, c, p, x := ledStream(t, 1)
	hold := true
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if hold && op.Kind == core.KCreate {
			return machinetest.Stalled
		}
		return machinetest.NoFault
	}
	first := c.append(p, x)
	refused := c.appendOn(p, next(0), x)
	for range 200 {
		w.Step()
	}
	if _, answered := answerTo(p, refused); answered {
		t.Fatal("a client was told of a record that may yet be lost")
	}
	hold = false
	if a := c.await(p, refused); a.Acks[0].Reason != Moved {
		t.Fatalf("%+v", a)
	}
	if _, answered := answerTo(p, first); !answered {
		t.Error("the refusal overtook the append that it tells of")
	}
}

// Where the epoch is given up, what was refused is submitted again: it may fit now.
func TestARefusalIsSubmittedAgain(t *testing.T) {
	w := newWorld(t, 1, "a", "b")
	c := newClient(w)
	p := w.star("p1", "s1")
	x, y := w.create("x"), w.create("y")
	c.mustOpen(p, x)
	c.mustOpen(p, y)
	w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
		if op.Kind == core.KCreate && strings.HasSuffix(op.Key, "/0000000000000000") && w.noted(core.NoteMinted) < 2 {
			return machinetest.Dropped
		}
		return machinetest.NoFault
	}
	c.append(p, x)
	refused := c.appendOn(p, next(9), x)
	other := c.append(p, y)
	if a := c.await(p, refused); a.Acks[0].Reason != Moved || w.noted(core.NoteMinted) < 2 {
		w.Failf("%+v after %d epochs", a, w.noted(core.NoteMinted))
	}
	c.await(p, other)
	c.await(p, c.close(p))
	c.verify()
}

// Where more fits now than the pipeline has places for, the rest waits, and keeps its order.
func TestMoreIsSubmittedAgainThanThePipelineHolds(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, seed, "a", "b")
		c := newClient(w)
		p := w.star("p1", "s1")
		x, y := w.create("x"), w.createFor(Leader{}, "y")
		c.mustOpen(p, x)
		open := false
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			switch {
			case op.Kind != core.KCreate || w.noted(core.NoteMinted) > 1:
				return machinetest.NoFault
			case open:
				return machinetest.Dropped // until the star gives up the epoch
			}
			return machinetest.Stalled
		}
		c.append(p, x)
		var refused []uint64
		for range 3 * w.Dials.Pipeline { // The star does not lead y yet.
			refused = append(refused, c.append(p, y))
		}
		c.mustOpen(p, y)
		open = true
		after, end := c.append(p, y), uint64(0)
		for i, id := range append(refused, after) {
			a := c.await(p, id)
			if a.Outcome != Acked || a.Acks[0].Reason != None || a.Acks[0].First != end {
				w.Failf("seed %d: append %d, which begins at %d: %+v", seed, i, end, a)
			}
			end += uint64(c.sent[id].chunks[0].Count)
		}
		c.await(p, c.close(p))
		c.verify()
	}
}

// Once a chunk of a session is refused, those after it are not taken, though they would fit.
//
// Spec W3.
func TestASessionStopsAtARefusal(t *testing.T) {
	w, c, p, x := ledStream(t, 1)
	y := w.create("y")
	c.mustOpen(p, y)
	id := c.append(p, x, x, x, y, x)
	r := c.sent[id]
	for i, terms := range []Terms{{Session: 5}, next(7), {Session: 5}, {Session: 5}, {Session: 6}} {
		terms.Session = max(terms.Session, 5)
		r.chunks[i].Terms = terms
	}
	p.Queue[len(p.Queue)-1] = Request{Verb: VerbAppend, ID: id, Chunks: r.chunks}.Encode()
	a := c.await(p, id)
	for i, want := range []Reason{None, Moved, Behind, Behind, None} {
		if a.Acks[i].Reason != want {
			t.Errorf("chunk %d: %s, want %s", i, a.Acks[i].Reason, want)
		}
	}
	c.await(p, c.close(p))
	c.verify()
}

// A session may have more than one request on its way. What follows a refused chunk is refused,
// though the star may have taken an earlier one, and though its number would fit by now.
//
// Spec W3.
func TestWhatFollowsARefusalIsRefused(t *testing.T) {
	_, c, p, x := ledStream(t, 1)
	send := func(session uint64, follows bool, condition Terms) uint64 {
		condition.Session, condition.Follows = session, follows
		return c.appendOn(p, condition, x)
	}
	reason := func(id uint64) Reason { t.Helper(); return c.await(p, id).Acks[0].Reason }
	first := send(7, false, Terms{})
	second := send(7, true, Terms{})
	if reason(first) != None || reason(second) != None {
		t.Fatal("a session that is alone does not go on")
	}
	refused, behind := send(7, true, next(99)), send(7, true, Terms{})
	if reason(refused) != Moved || reason(behind) != Behind {
		t.Error("what follows a refusal is taken")
	}
	mine, others := send(7, false, Terms{}), send(8, false, Terms{})
	late := send(7, true, Terms{})
	if reason(mine) != None || reason(others) != None || reason(late) != Behind {
		t.Error("what does not follow its session any more is taken")
	}
	c.await(p, c.close(p))
	c.verify()
}

// A fencing token counts from the next append on, and goes with the stream to other stars. When
// both conditions fail, the token's refusal is told.
func TestFencingTokens(t *testing.T) {
	w, c, p, x := ledStream(t, 2)
	taken := func(p *proc, terms Terms) Ack {
		t.Helper()
		return c.await(p, c.appendOn(p, terms, x)).Acks[0]
	}
	if a := taken(p, under("wrong")); a.Reason != Fenced || a.Token != "" {
		t.Fatalf("a stream begins with the empty token: %+v", a)
	}
	both := fence("t1")
	both.Condition = under("").Condition
	if a := taken(p, both); a.Reason != None {
		t.Fatalf("%+v", a)
	}
	if a := taken(p, under("")); a.Reason != Fenced || a.Token != "t1" {
		t.Fatalf("%+v", a)
	}
	c.await(p, c.close(p))
	q := w.star("p2", "s2")
	c.mustOpen(q, x)
	wrong := under("")
	wrong.Condition.HasNext = true
	if a := taken(q, wrong); a.Reason != Fenced || a.Token != "t1" {
		t.Fatalf("after another star took over: %+v", a)
	}
	if a := taken(q, under("t1")); a.Reason != None {
		t.Fatalf("%+v", a)
	}
	if a := taken(q, Terms{}); a.Reason != None {
		t.Fatalf("an append that names no token: %+v", a)
	}
	c.await(q, c.close(q))
	c.verify()
}

// A trim by a command acts as its record is absorbed, by whomever, and reaches at most to the
// record itself.
//
// Spec RT11: An explicit trim moves the watermark, and arms a retention marker (`Session.Trim` in a
// second transaction)
func TestTrimsByCommand(t *testing.T) {
	for seed := range uint64(10) {
		w, c, p, x := ledStream(t, seed)
		end := uint64(0)
		for range 5 {
			id := c.append(p, x)
			end = c.await(p, id).Acks[0].First + uint64(c.sent[id].chunks[0].Count)
		}
		for _, trim := range []uint64{2, 1, 1 << 50} {
			id := c.appendOn(p, Terms{Orders: []Order{{Trim: trim}}}, x)
			end = min(trim, c.await(p, id).Acks[0].First+1)
		}
		if seed%2 == 0 { // the star dies before it absorbs, and another star settles its chain
			p.Crash()
			w.expire("p1")
			p = w.star("p2", "s2")
			c.mustOpen(p, x)
		}
		c.await(p, c.close(p))
		if mark, err := format.DecodeNumber(w.Row(keys.Trim(x)).Val); err != nil || mark != end {
			w.Failf("seed %d: the watermark is %d, want %d: %v", seed, mark, end, err)
		}
		markers := w.Keys("due/retention/")
		if len(markers) == 0 {
			w.Failf("seed %d: the trims have armed nothing", seed)
		}
		if due, err := keys.ParseDue(markers[0]); err != nil || due.Stream != keys.TrimOf(x) {
			w.Failf("seed %d: %s is not the marker of a trim: %v", seed, markers[0], err)
		}
	}
}

// Timestamps are the client's, but never fall. Record times are the star's, whatever a client
// says: retention would delete a record of 1970 at once.
//
// Spec R81.
func TestTimestamps(t *testing.T) {
	w, c, p, x := ledStream(t, 3)
	for _, s := range []struct{ first, last, before, from, to uint64 }{
		{5, 9, 0, 5, 9}, {1, 2, 9, 9, 9}, {7, 12, 9, 9, 12},
	} {
		a := c.await(p, c.appendOn(p, Terms{FirstTimestamp: s.first, LastTimestamp: s.last}, x)).Acks[0]
		if a.Timestamp != s.before {
			t.Errorf("%+v: the record before is of %d", s, a.Timestamp)
		}
	}
	c.await(p, c.close(p))
	var got [][2]uint64
	for _, k := range w.Keys("ref/") {
		ref, err := format.DecodeRef(w.Row(k).Val)
		if err != nil {
			t.Fatal(err)
		}
		for i := range ref.Spans {
			chunk := &ref.Spans[i].Chunk
			got = append(got, [2]uint64{chunk.FirstTimestamp, chunk.LastTimestamp})
			if chunk.Oldest < 1_000_000 {
				t.Errorf("record times are of %d: a client chose them", chunk.Oldest)
			}
		}
	}
	if len(got) != 3 || got[0] != [2]uint64{5, 9} || got[1] != [2]uint64{9, 9} || got[2] != [2]uint64{9, 12} {
		t.Errorf("%v", got)
	}
}

// A star tells where a stream ends once it is sure that it led the stream as it was asked. One
// that lost the stream without having noticed says so.
func TestNoStaleTail(t *testing.T) {
	for seed := range uint64(40) {
		w, c, p, x := ledStream(t, seed)
		id := c.append(p, x)
		end := c.await(p, id).Acks[0].First + uint64(c.sent[id].chunks[0].Count)
		ask := func(p *proc) Answer {
			id := c.next()
			p.Queue = append(p.Queue, Request{Verb: VerbTail, ID: id, Stream: x}.Encode())
			return c.await(p, id)
		}
		if a := ask(p); a.Outcome != Tailed || a.Tail.Next != end {
			w.Failf("seed %d: %+v, want %d", seed, a, end)
		}
		w.expire("p1") // the star does not know
		q := w.star("p2", "s2")
		c.mustOpen(q, x)
		id = c.append(q, x)
		end = c.await(q, id).Acks[0].First + uint64(c.sent[id].chunks[0].Count)
		if a := ask(p); a.Outcome == Tailed && a.Tail.Next != end {
			w.Failf("seed %d: the stream ends at %d, and its former star says %+v", seed, end, a)
		}
		if a := ask(q); a.Outcome != Tailed || a.Tail.Next != end {
			w.Failf("seed %d: %+v, want %d", seed, a, end)
		}
	}
}

func TestTailsThatComeTogetherShareOneRead(t *testing.T) {
	for seed := range uint64(10) {
		w, c, p, x := ledStream(t, seed)
		id := c.append(p, x)
		end := c.await(p, id).Acks[0].First + uint64(c.sent[id].chunks[0].Count)
		tails := []TailRequest{{c.next(), x}, {c.next(), x + 1}, {c.next(), x}}
		p.Queue = append(p.Queue, Request{Verb: VerbTails, Tails: tails}.Encode())
		reads := 0
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			if op.Kind == core.KGet && strings.HasSuffix(op.Key, keys.PartHead) {
				reads++
			}
			return machinetest.NoFault
		}
		first, last := c.await(p, tails[0].ID), c.await(p, tails[2].ID)
		if reads != 1 || first.Outcome != Tailed || first.Tail.Next != end || last.Tail != first.Tail {
			w.Failf("seed %d: %+v and %+v after %d reads, want %d", seed, first, last, reads, end)
		}
		if a := c.await(p, tails[1].ID); a.Outcome != Failed {
			w.Failf("seed %d: the tail of no stream: %+v", seed, a)
		}
	}
}

// A star refuses an append for where the stream ends. One that lost the stream without having noticed
// does not know that.
func TestNoStaleRefusal(t *testing.T) {
	for seed := range uint64(40) {
		w, c, p, x := ledStream(t, seed)
		c.await(p, c.append(p, x))
		w.expire("p1") // the star does not know
		q := w.star("p2", "s2")
		c.mustOpen(q, x)
		id := c.append(q, x)
		end := c.await(q, id).Acks[0].First + uint64(c.sent[id].chunks[0].Count)
		if a := c.await(p, c.appendOn(p, next(end), x)); a.Outcome == Acked && a.Acks[0].Reason == Moved {
			w.Failf("seed %d: the stream ends at %d, and its former star says %+v", seed, end, a)
		}
	}
}

// Whoever asks for a tail as the star closes, or is gone, has an answer.
func TestTailOfAStarThatEnds(t *testing.T) {
	w, c, p, x := ledStream(t, 4)
	ask := func() uint64 {
		id := c.next()
		p.Queue = append(p.Queue, Request{Verb: VerbTail, ID: id, Stream: x}.Encode())
		return id
	}
	before := ask()
	closed := c.close(p)
	if a := c.await(p, before); a.Outcome != Tailed {
		w.Failf("%+v", a)
	}
	c.await(p, closed)
	if !strings.HasPrefix(Reason(Behind).String(), "an earlier") {
		t.Error("reasons are told in words")
	}
}
