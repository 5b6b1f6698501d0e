package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// slotsBeyond looks for the proof that a slot was committed: a slot at least one pipeline further,
// which a star writes only after it has committed the first, or a nearer slot whose format.Links say so.
//
// Standard stores are listed. An express store may be a directory bucket, whose listing walks the
// whole chain, so there only the nearer keys and the next Dials.FootersAbreast are read.
type slotsBeyond struct {
	calls     core.Group[lookBeyond]
	near      []core.Obj // the nearer replicas that may exist; immutable
	reads     core.Group[ReadSlot]
	lookedFar bool
	found     bool
	unsure    bool // a store that answered for the slot has not answered now
}

// lookBeyond is the listing of one store, or the read of one key.
type lookBeyond struct {
	call     core.Call
	doubtful []uint64 // slots whose objects seem empty or have the size of a fence, and are yet to be read; immutable
	damaged  uint8    // reads of the first; see core.DamagedReads
}

// look asks the stores that have answered for the slot, and reports whether all have been asked.
func (b *slotsBeyond) look(t core.Turn, e *core.Env, c *Chain, slot uint64, replicas []replica) bool {
	if !b.lookedFar {
		if !b.lookFar(t, e, c, slot, replicas) {
			return false
		}
		b.lookedFar = true
		if c.Const.Class == core.Express {
			b.near = nearReplicas(c, slot, replicas)
		}
	}
	return b.readNear(t, e, slot)
}

// nearReplicas returns the keys that are less than a pipeline beyond a slot, in the stores that have answered for it.
func nearReplicas(c *Chain, slot uint64, replicas []replica) (near []core.Obj) {
	for i := range c.replicas(slot+1, slot+uint64(c.Const.Pipeline)) {
		if obj, _ := c.replica(slot+1, i); replicas[i%len(replicas)].answers() {
			near = append(near, obj)
		}
	}
	return near
}

// readNear reads the links of the nearer slots, unless the proof is found. A damaged slot has none.
func (b *slotsBeyond) readNear(t core.Turn, e *core.Env, slot uint64) bool {
	if b.found && b.reads.Idle() {
		return true
	}
	return b.reads.Run(t, len(b.near), e.Dials.FootersAbreast, func(i int, read *ReadSlot, t core.Turn) bool {
		v := read.Step(t, e, []core.Store{b.near[i].Store}, b.near[i].Key, format.FooterWindow{})
		b.found = b.found || read.Footer.Links().Acked > slot
		b.unsure = b.unsure || v == core.Again
		return v != core.Working
	})
}

func (b *slotsBeyond) lookFar(t core.Turn, e *core.Env, c *Chain, slot uint64, replicas []replica) bool {
	from, n := slot+uint64(c.Const.Pipeline), len(replicas)
	if c.Const.Class == core.Express {
		n *= e.Dials.FootersAbreast
	}
	return b.calls.Run(t, n, max(e.Dials.FootersAbreast, len(replicas)), func(i int, m *lookBeyond, t core.Turn) bool {
		if !replicas[i%len(replicas)].answers() {
			return true
		}
		obj, later := c.replica(from, i)
		answered := true
		switch {
		case m.doubtful != nil:
		case c.Const.Class == core.Express:
			answered = b.read(t, m, c, obj, later)
		default:
			answered = b.list(t, m, c, obj.Store, slot)
		}
		return answered && b.compareFences(t, m, c, i%len(replicas))
	})
}

func (b *slotsBeyond) read(t core.Turn, m *lookBeyond, c *Chain, obj core.Obj, slot uint64) bool {
	r, answered := m.call.Await(t, core.ReadTail(obj, format.TrailerSize))
	switch {
	case !answered:
	case r.Outcome == core.OK:
		b.take(m, c, slot, r.Size)
	case r.Outcome == core.OutOfRange: // An object without bytes was written too.
		m.doubtful = []uint64{slot}
	case r.Outcome != core.Absent:
		b.unsure = true
	}
	return answered
}

// list lists the nearer keys and one more than a pipeline, because an earlier settler may have left fences first.
func (b *slotsBeyond) list(t core.Turn, m *lookBeyond, c *Chain, store core.Store, judged uint64) bool {
	r, answered := m.call.Await(t, core.List(store, keys.ChainPrefix(c.Star, c.Epoch), keys.Slot(c.Star, c.Epoch, judged), 2*int(c.Const.Pipeline)))
	if !answered {
		return false
	}
	b.unsure = b.unsure || r.Outcome != core.OK
	for _, item := range r.Items {
		switch _, _, slot, err := keys.ParseSlot(item.Key); {
		case err != nil:
		case slot < judged+uint64(c.Const.Pipeline):
			b.near = append(slices.Clip(b.near), core.Obj{Store: store, Key: item.Key})
		default:
			b.take(m, c, slot, item.Size)
		}
	}
	return true
}

// take judges an object at a slot's key by its size.
func (b *slotsBeyond) take(m *lookBeyond, c *Chain, slot uint64, size int64) {
	if size == int64(len(format.EncodeFence(c.Star, c.Epoch, slot))) {
		m.doubtful = append(slices.Clip(m.doubtful), slot)
	} else {
		b.found = true
	}
}

// compareFences reads the doubtful objects. One that is no fence is a small, truncated or emptied slot.
func (b *slotsBeyond) compareFences(t core.Turn, m *lookBeyond, c *Chain, store int) bool {
	for len(m.doubtful) > 0 {
		fence := format.EncodeFence(c.Star, c.Epoch, m.doubtful[0])
		r, answered := m.call.Await(t, core.ReadTail(c.Slot(store, m.doubtful[0]), int64(len(fence))))
		switch {
		case !answered:
			return false
		case r.Outcome == core.Absent || r.Val == fence:
		case r.Outcome != core.OK && !IsBad(r.Outcome):
			b.unsure = true
		case m.damaged+1 < core.DamagedReads:
			m.damaged++
			continue
		default:
			b.found = true
		}
		m.doubtful, m.damaged = m.doubtful[1:], 0
	}
	return true
}
