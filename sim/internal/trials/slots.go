package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// addChain moves the stream to a new chain without slots.
func (t *trial) addChain() *protocol.Chain {
	class := core.Class(t.random.IntN(core.Classes))
	c := &protocol.Chain{Star: "trial", Epoch: 1 << 20}
	stores := t.env.Stores.ByClass[class]
	c.Const = format.ChainConst{Class: class, Pipeline: uint32(t.env.Dials.Pipeline), Stores: stores[:1+t.random.IntN(len(stores))]}
	t.note("the chain is " + sim.Describe(c.Const))
	t.put(keys.ChainConst(c.Star, c.Epoch), c.Const.Encode())
	t.put(keys.ChainHead(c.Star, c.Epoch), format.ChainHead{State: format.ChainOpen}.Encode())
	t.put(keys.Writer(t.stream), format.Writer{Star: c.Star, Epoch: c.Epoch}.Encode())
	return c
}

// addSlot writes a slot, whose only record has the slot's number, to some stores.
func (t *trial) addSlot(c *protocol.Chain, slot uint64, stores ...core.Store) {
	t.addSlotAfter(c, slot, 0, stores...)
}

// addSlotAfter is addSlot for a star that has acknowledged the slots below a number.
func (t *trial) addSlotAfter(c *protocol.Chain, slot, acked uint64, stores ...core.Store) {
	chunk := format.Chunk{Stream: t.stream, First: slot, Count: 1, Len: 1, CRC: format.CRC([]byte("x"))}
	tail, _ := format.EncodeSlotTail(1, []format.Chunk{chunk}, format.Links{Acked: acked}, 0)
	for _, store := range stores {
		t.world.PutObject(store, keys.Slot(c.Star, c.Epoch, slot), world.Literal("x"+tail), 0)
	}
}

// addMarker arms the marker of a first batch, as a star does that begins to absorb it.
func (t *trial) addMarker(c *protocol.Chain, slots uint64) {
	t.note(fmt.Sprintf("a batch marker lists %d slots", slots))
	marker := format.BatchMarker{Class: c.Const.Class}
	for slot := range slots {
		marker.Slots = append(marker.Slots, format.BatchSlot{Slot: slot, Footer: format.FooterWindow{Off: 1, Len: format.FooterSize(1)}})
	}
	t.put(keys.DueDenorm(keys.ShardOfChain(c.Star, c.Epoch, t.env.Dials.Shards), c.Star, c.Epoch, 0), marker.Encode())
}

func (t *trial) addFence(c *protocol.Chain, slot uint64, store core.Store) {
	t.note(fmt.Sprintf("%s has a fence at %d", store, slot))
	t.world.PutObject(store, keys.Slot(c.Star, c.Epoch, slot), world.Literal(format.EncodeFence(c.Star, c.Epoch, slot)), 0)
}

// fate holds that a settlement gives a slot up only if no store that answers has it or proves it
// committed, and adopts none without cause.
func (t *trial) fate() {
	slot := pick(t, []uint64{0, 1, 5, 0xff}) // After the last, a key differs in two digits.
	c := t.addChain()
	stores, key, pipeline := c.Const.Stores, keys.Slot(c.Star, c.Epoch, slot), uint64(c.Const.Pipeline)
	var evidence, damaged []core.Store
	hasFence := false
	for _, store := range stores {
		beyond := t.random.Uint64N(min(pipeline+1, uint64(t.env.Dials.FootersAbreast)))
		for i := range beyond * t.random.Uint64N(2) {
			t.addFence(c, slot+pipeline+i, store)
		}
		switch n := t.random.IntN(10); {
		case n < 3:
			at := slot + [...]uint64{0, pipeline - 1, pipeline + beyond}[n]
			acked := min(at, slot+t.random.Uint64N(2))
			t.note(fmt.Sprintf("%s has slot %d, written after %d were acknowledged", store, at, acked))
			if t.addSlotAfter(c, at, acked, store); at == slot || at >= slot+pipeline || acked > slot {
				evidence = append(evidence, store)
			}
			if n == 2 && t.oneIn(2) {
				size := pick(t, []int{0, len(format.EncodeFence(c.Star, c.Epoch, at))})
				t.note(fmt.Sprintf("it has %d bytes", size))
				t.world.PutObject(store, keys.Slot(c.Star, c.Epoch, at), world.Literal(strings.Repeat("x", size)), 0)
			}
		case n == 3:
			t.addFence(c, slot, store)
			hasFence = true
		case n == 4:
			t.note(string(store) + " has damaged bytes")
			t.world.PutObject(store, key, world.Literal("damaged"), 0)
			damaged = append(damaged, store)
		}
	}
	t.retireSome(stores)
	t.disturb(stores, 5*len(stores))
	t.garbleAt = t.random.IntN(5 * len(stores))
	var judge protocol.JudgeSlot
	t.finish(func(turn core.Turn) bool { return judge.Step(turn, &t.env, c, slot, turn.Now) })

	inUse := func(s core.Store) bool { return !t.world.Bucket(s).Retired }
	answered := func(s core.Store) bool {
		return inUse(s) && !slices.ContainsFunc(t.failed, func(op core.Op) bool { return op.Store == s && op.Key == key })
	}
	shows := func(s core.Store) bool { // Beside a fence, a replica that seems damaged is not read again.
		return answered(s) && (!hasFence || !slices.Contains(t.garbled, core.Obj{Store: s, Key: key}))
	}
	fenced := func(s core.Store) bool {
		o := t.world.Bucket(s).Lookup(key)
		return o != nil && checks.IsFence(o)
	}
	switch dead := judge.Fate == protocol.FateDead; {
	case dead && slices.ContainsFunc(evidence, shows), dead && !hasFence && slices.ContainsFunc(damaged, answered):
		t.wrong(key + " is given up, and may be committed")
	case dead && !slices.ContainsFunc(stores, fenced) && slices.ContainsFunc(stores, inUse):
		t.wrong(key + " is given up without a fence")
	case judge.Fate == protocol.FateAdopt && evidence == nil, judge.Fate == protocol.FateTorn && damaged == nil:
		t.wrong(key + " is adopted, and was never written")
	case judge.Fate == protocol.FateUnknown && t.failed == nil:
		t.wrong(key + " stays undecided without cause")
	}
}

// findEnd returns the end of the stream, and false if the search gives none.
func (t *trial) findEnd(known *serve.KnownFooters) (uint64, bool) {
	var find serve.FindEnd
	v := t.run(func(turn core.Turn) core.Verdict { return find.Step(turn, &t.env, t.stream, *known) })
	*known = known.With(find.Footers, t.random.IntN(1000))
	return find.Tail.Next, v == core.Done && find.Reason == serve.None
}

// end holds that a search without the leader ends behind all slots that are provably committed, and
// before one that is not committed.
func (t *trial) end() {
	c := t.addChain()
	stores, end := c.Const.Stores, 1+t.random.Uint64N(8)
	t.note(fmt.Sprintf("%d slots are committed", end))
	for slot := range end {
		t.addSlot(c, slot, stores...)
	}
	for ahead := range uint64(c.Const.Pipeline) { // These are still being written.
		t.addSlot(c, end+ahead, stores[:t.random.IntN(len(stores)+int(min(ahead, 1)))]...)
	}
	proven := end - min(end, uint64(c.Const.Pipeline))
	if t.oneIn(3) {
		t.note("the chain is cut, and a slot lands late")
		t.put(keys.ChainHead(c.Star, c.Epoch), format.ChainHead{State: format.ChainCut, Cut: end}.Encode())
		t.addSlot(c, end, stores...)
		proven = end
	} else if t.oneIn(3) {
		listed := 1 + t.random.Uint64N(end)
		t.addMarker(c, listed)
		proven = max(proven, listed)
	}
	readable, harmed := true, proven > 0 && t.oneIn(2)
	if harmed {
		key := keys.Slot(c.Star, c.Epoch, t.random.Uint64N(proven))
		t.harm(key, stores, nil)
		_, readable = t.badCopies(key, stores)
	}
	retired := len(stores) > 1 && !harmed && t.oneIn(4)
	if retired {
		store := pick(t, stores)
		t.note(string(store) + " is retired")
		t.world.Bucket(store).Retired = true
	}
	if !harmed && !retired {
		t.overtake(c, end)
	}
	var known serve.KnownFooters
	for range 2 {
		t.disturb(stores, 4+int(end)*len(stores))
		if got, ok := t.findEnd(&known); ok && got != end || !ok && readable && !retired && t.failed == nil {
			t.wrong(fmt.Sprintf("stream %d is said to end at %d (answered: %t)", t.stream, got, ok))
		}
	}
}

// overtake changes a chain before one of the next requests. Its first slots are absorbed and deleted,
// or it is cut and a slot lands above the cut.
func (t *trial) overtake(c *protocol.Chain, end uint64) {
	left, key := t.random.IntN(10), keys.ChainHead(c.Star, c.Epoch)
	t.before = func(op *core.Op) {
		if left--; left != 0 {
			return
		}
		head, _ := format.DecodeChainHead(t.row(key).Val)
		if t.oneIn(2) {
			head.State, head.Cut = format.ChainCut, end
			t.addSlot(c, end, c.Const.Stores...)
		} else {
			head.Checkpoint = 1 + t.random.Uint64N(end)
			t.put(keys.Writer(t.stream), format.Writer{Star: c.Star, Epoch: c.Epoch, End: head.Checkpoint}.Encode())
		}
		for slot := range head.Checkpoint {
			for _, store := range c.Const.Stores {
				t.world.Bucket(store).Remove(keys.Slot(c.Star, c.Epoch, slot))
			}
		}
		t.note(fmt.Sprintf("the head becomes %s before %s", sim.Describe(head), op))
		t.put(key, head.Encode())
	}
}

// stalled lets machines begin in an earlier world of the run and end in the present one, as after a
// long pause. What has gone by right meanwhile is no damage, and makes no stream shorter.
func (t *trial) stalled(earlier *world.World) {
	if earlier == nil || t.sim.Count.RequestsOf(sim.AskAccept) > 0 { // An accepted loss may shorten a stream.
		return
	}
	present := t.world
	most, _ := t.findEnd(new(serve.KnownFooters))
	t.world = earlier
	least, _ := t.findEnd(new(serve.KnownFooters))
	stall := func(within int) {
		left := 1 + t.random.IntN(within)
		t.world = earlier
		t.before = func(op *core.Op) {
			if left--; t.world == earlier && (left < 0 || op.Mutates()) {
				t.note("it stalls before " + op.String())
				t.world = present
			}
		}
	}
	stall(8)
	if got, ok := t.findEnd(new(serve.KnownFooters)); !ok || got < least || got > most {
		t.wrong(fmt.Sprintf("stream %d grows from %d to %d, and is said to end at %d (answered: %t)", t.stream, least, most, got, ok))
	}
	p := pick(t, checks.PlacesOf(earlier, &t.env.Stores, t.stream))
	var check duty.RecordCheck
	stall(6)
	t.run(func(turn core.Turn) core.Verdict {
		return check.Step(turn, &t.env, duty.Suspect{Stream: t.stream, Record: p.First})
	})
	if check.Recorded {
		t.wrong(p.Key + " is recorded as damaged, and was deleted by right")
	}
}
