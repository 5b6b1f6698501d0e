package trials

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// trial is a copy of the world, and what is done to it.
type trial struct {
	sim    *sim.Sim
	world  *world.World
	env    core.Env
	now    core.Ms
	random *rand.Rand
	stream uint64
	places []checks.Place // of the stream; at least one
	steps  []string       // what was done, for the message of a violation

	longFooters bool

	notes  []core.Note       // that the machines have counted
	before func(op *core.Op) // is called before an operation lands; may be nil

	// Of one run of a machine. Requests count from 1.
	duty      string         // the queue, if it is an auditor
	changes   []world.Change // of the last request
	failAt    int
	failsNext bool // a request fails soon after the first bad answer of a store
	garbleAt  int  // the first read from this request on brings damaged bytes, and so do the next of the same object
	garbled   []core.Obj
	unheard   bool      // the request that failed is a write, and has landed
	failed    []core.Op // that got no definite answer
}

func (t *trial) oneIn(n int) bool { return t.random.IntN(n) == 0 }

func pick[T any](t *trial, from []T) T { return from[t.random.IntN(len(from))] }

func (t *trial) note(step string) { t.steps = append(t.steps, step) }

// wrong reports a violation.
func (t *trial) wrong(what string) {
	t.sim.BreakLaw(law.Acked, "on a copy of the cluster, %s (%s)", what, strings.Join(t.steps, "; "))
}

func (t *trial) home() *world.Bucket { return t.world.Bucket(t.env.Stores.Home(core.Standard)) }

func (t *trial) row(key string) core.Row {
	r, _ := t.world.Meta.Lookup(key)
	return r
}

func (t *trial) rows(prefix string) []core.Row {
	return checks.Rows(&t.world.Meta, prefix, prefix+"\xff")
}

func (t *trial) apply(op core.Op) { t.world.Apply(&op, world.When{}) }

func (t *trial) put(key, val string) { t.apply(core.Txn(core.Put(key, val))) }

func (t *trial) dropRows(prefix string) {
	for _, r := range t.rows(prefix) {
		t.apply(core.Txn(core.Del(r.Key)))
	}
}

// tighten gives some trials the shortest pages, other widths, long footers, or a watermark inside a chunk.
func (t *trial) tighten() {
	d := &t.env.Dials
	if t.oneIn(3) {
		d.ScanPage = 1
	}
	if t.oneIn(2) {
		d.FootersAbreast, d.ProbeWidth, d.DeleteBatch = 1+t.random.IntN(4), 1+t.random.IntN(4), 1+t.random.IntN(4)
		t.note(fmt.Sprintf("FootersAbreast is %d, ProbeWidth %d, DeleteBatch %d", d.FootersAbreast, d.ProbeWidth, d.DeleteBatch))
	}
	t.longFooters = t.oneIn(4)
	if t.longFooters {
		t.note("no footer fits into the read of a tail")
	}
	if t.oneIn(4) {
		chunk := pick(t, t.places[0].Chunks)
		watermark := chunk.End() - 1
		t.note(fmt.Sprint("the watermark is ", watermark))
		t.put(keys.Trim(t.stream), format.EncodeNumber(watermark))
		t.places = checks.PlacesOf(t.world, &t.env.Stores, t.stream)
	}
}

// place draws a place, rather one with many chunks.
func (t *trial) place() checks.Place {
	a, b := pick(t, t.places), pick(t, t.places)
	if len(b.Chunks) > len(a.Chunks) {
		return b
	}
	return a
}

// markLost marks the entry of a settled place as lost.
func (t *trial) markLost(p *checks.Place) {
	t.note(p.Key + " is marked as lost")
	ref, _ := format.DecodeRef(t.row(p.Ref).Val)
	i := slices.IndexFunc(ref.Entries, func(e format.Entry) bool { return e.First == p.First })
	ref.Entries[i].Lost = true
	t.put(p.Ref, ref.Encode())
}

// harm draws the condition of each replica of an object. Damage hits its end, or some of the chunks.
func (t *trial) harm(key string, stores []core.Store, chunks []format.Chunk) {
	for _, store := range stores {
		b := t.world.Bucket(store)
		b.Restore(key)
		o, how := b.Lookup(key), ""
		switch n := t.random.IntN(10); {
		case o == nil || n < 2 || checks.IsFence(o):
			continue
		case n < 4:
			how = "lost"
			b.Lose(key)
		case n == 4:
			how = "truncated"
			b.Damage(key, o.Body.Slice(0, o.Size()/2*t.random.Int64N(2)))
		case n == 5 || len(chunks) == 0:
			how = "damaged near its end"
			b.Damage(key, o.Body.Flipped(max(0, o.Size()-format.TrailerSize-1)))
		default:
			body, hit := t.flipSome(o.Body, chunks)
			how = fmt.Sprint("damaged at the records ", hit)
			b.Damage(key, body)
		}
		t.note(fmt.Sprintf("%s/%s is %s", store, key, how))
	}
}

// flipSome damages the first chunk, the last or another, and at times many more.
func (t *trial) flipSome(body world.Body, chunks []format.Chunk) (_ world.Body, hit []uint64) {
	one, many := pick(t, []int{0, len(chunks) - 1, t.random.IntN(len(chunks))}), t.oneIn(2)
	for i, c := range chunks {
		if c.Len > 0 && (i == one || many && t.oneIn(2)) {
			body, hit = body.Flipped(c.Off+(c.Len-1)*t.random.Int64N(2)), append(hit, c.First)
		}
	}
	return body, hit
}

// retireSome retires some stores, but not the home.
func (t *trial) retireSome(stores []core.Store) {
	odds := pick(t, []int{1, 3, 3, 64, 64, 64, 64, 64})
	for _, store := range stores {
		if b := t.world.Bucket(store); b != t.home() && t.oneIn(odds) {
			t.note(string(store) + " is retired")
			b.Retired = true
		}
	}
}

// disturb may take one of some stores down, or let one of the next machine's first requests fail.
func (t *trial) disturb(stores []core.Store, requests int) {
	for _, b := range t.world.Buckets() {
		b.Down = false
	}
	switch t.random.IntN(7) {
	case 0:
		store := pick(t, stores)
		t.note(string(store) + " is down")
		t.world.Bucket(store).Down = true
	case 1:
		t.failsNext = true
	case 2, 3:
		t.failAt = 1 + t.random.IntN(requests)
	}
}

// failedAt reports whether a store has failed to answer the last machine.
func (t *trial) failedAt(store core.Store) bool {
	return slices.ContainsFunc(t.failed, func(op core.Op) bool { return op.Store == store })
}

// mostRequests bounds the requests of one machine.
const mostRequests = 20_000

// run steps a machine until it ends, and answers its requests in any order.
func (t *trial) run(step func(core.Turn) core.Verdict) core.Verdict {
	t.failed, t.garbled, t.unheard = nil, nil, false
	t.now++
	x := t.sim.TrialExchange(t.now)
	var inFlight []core.Effect
	v := step(x.Start())
	t.sim.TrialTurn(&x, t.duty, nil)
	for n := 1; v == core.Working; n++ {
		if inFlight = append(inFlight, x.Effects...); n == mostRequests || len(inFlight) == 0 {
			t.wrong("a machine does not end")
			break
		}
		i := t.next(inFlight)
		e := inFlight[i]
		inFlight = slices.Delete(inFlight, i, i+1)
		t.changes = nil
		reply := t.answer(n, &e.Op)
		x.Now = t.now
		if reply.Outcome == core.Refused || reply.Outcome == core.Unknown && !reply.Retired() {
			t.failed = append(t.failed, e.Op)
		}
		v = step(x.Deliver(e.Path, reply))
		t.sim.TrialTurn(&x, t.duty, t.changes)
		t.notes = append(t.notes, x.Notes...)
	}
	t.failAt, t.garbleAt, t.failsNext, t.duty = 0, 0, false, ""
	return v
}

// next draws the request that is answered. Time passes only when all are waits.
func (t *trial) next(inFlight []core.Effect) (earliest int) {
	from := t.random.IntN(len(inFlight))
	for k := range inFlight {
		i := (from + k) % len(inFlight)
		if inFlight[i].Op.Kind != core.KWait {
			return i
		}
		if inFlight[i].Op.Until < inFlight[earliest].Op.Until {
			earliest = i
		}
	}
	return earliest
}

// finish is run for a machine without a verdict.
func (t *trial) finish(step func(core.Turn) bool) {
	t.run(func(turn core.Turn) core.Verdict {
		if step(turn) {
			return core.Done
		}
		return core.Working
	})
}

// mostGarbled is how many damaged answers in a row prove nothing.
const mostGarbled = 3

// garbles reports whether a read arrives damaged. Each copy of a backup's object does, if one does.
func (t *trial) garbles(n int, op *core.Op) bool {
	if t.garbled == nil {
		return t.garbleAt > 0 && n >= t.garbleAt
	}
	others := slices.DeleteFunc(slices.Clone(t.garbled), func(o core.Obj) bool { return o == op.Obj() })
	first := t.garbled[0]
	return len(t.garbled)-len(others) < mostGarbled && first.Key == op.Key && (first.Store == op.Store || !checks.HoldsRecords(op.Key))
}

func (t *trial) answer(n int, op *core.Op) core.Reply {
	if t.before != nil {
		t.before(op)
	}
	switch {
	case op.Kind == core.KWait:
		t.now = max(t.now, op.Until)
		return core.Reply{}
	case n == t.failAt && op.Mutates() && t.oneIn(2):
		t.note(op.String() + " loses its reply")
		t.unheard = true
		t.land(op)
		return core.Reply{Outcome: core.Unknown}
	case n == t.failAt:
		t.note(op.String() + " fails")
		return core.Reply{Outcome: pick(t, []core.Outcome{core.Unknown, core.Refused})}
	}
	reply := t.land(op)
	if t.failsNext && op.IsStore() && reply.Outcome != core.OK {
		t.failsNext, t.failAt = false, n+1+t.random.IntN(3)
	}
	if op.IsStore() && !op.Mutates() && reply.Outcome == core.OK && reply.Val != "" && t.garbles(n, op) {
		t.garbled = append(t.garbled, op.Obj())
		t.note(op.String() + " arrives damaged")
		reply.Val = reply.Val[:len(reply.Val)-1]
	}
	return reply
}

func (t *trial) land(op *core.Op) core.Reply {
	before := len(t.world.Changes)
	reply := t.world.Apply(op, world.When{Now: t.now, Admitted: t.now, Session: t.env.Process})
	t.changes = t.world.Changes[before:]
	if t.longFooters && op.Kind == core.KReadTail && op.Len >= format.TailRead && reply.Outcome == core.OK && checks.HoldsRecords(op.Key) {
		reply.Val = reply.Val[max(0, len(reply.Val)-format.TrailerSize):]
	}
	return reply
}

// hasReapCheck reports whether a settled object has a reap-check.
func (t *trial) hasReapCheck(object string) bool {
	return slices.ContainsFunc(t.rows("due/reap/"), func(r core.Row) bool {
		due, _ := keys.ParseDue(r.Key)
		return due.Object == object
	})
}
