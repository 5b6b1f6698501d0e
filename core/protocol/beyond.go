package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// slotsBeyond looks for the proof that a slot was committed: a slot at least one pipeline further.
// A star writes that one only after it has committed the first.
//
// Standard stores are listed. An express store may be a directory bucket, whose listing walks the
// whole chain, so there only the next Dials.FootersAbreast keys are read.
type slotsBeyond struct {
	calls  core.Group[core.Call]
	found  bool
	unsure bool // a store that answered for the slot has not answered now
}

// look asks the stores that have answered for the slot, and reports whether all have been asked.
func (b *slotsBeyond) look(t core.Turn, e *core.Env, c *Chain, slot uint64, replicas []replica) bool {
	from, n := slot+uint64(c.Const.Pipeline), len(replicas)
	if c.Const.Class == core.Express {
		n *= e.Dials.FootersAbreast
	}
	return b.calls.Run(t, n, max(e.Dials.FootersAbreast, len(replicas)), func(i int, call *core.Call, t core.Turn) bool {
		if !replicas[i%len(replicas)].answers() {
			return true
		}
		obj, later := c.replica(from, i)
		if c.Const.Class == core.Express {
			return b.read(t, call, c, obj, later)
		}
		return b.list(t, call, c, obj.Store, from)
	})
}

func (b *slotsBeyond) read(t core.Turn, call *core.Call, c *Chain, obj core.Obj, slot uint64) bool {
	r, answered := call.Await(t, core.ReadTail(obj, format.TrailerSize))
	switch {
	case !answered:
	case r.Outcome == core.OK:
		b.found = b.found || c.isNoFence(slot, r.Size)
	case r.Outcome == core.OutOfRange: // The object has lost its bytes, but it was written.
		b.found = true
	case r.Outcome != core.Absent:
		b.unsure = true
	}
	return answered
}

// list lists one key more than a pipeline, because an earlier settler may have left fences first.
func (b *slotsBeyond) list(t core.Turn, call *core.Call, c *Chain, store core.Store, from uint64) bool {
	r, answered := call.Await(t, core.List(store, keys.ChainPrefix(c.Star, c.Epoch), keys.Slot(c.Star, c.Epoch, from-1), int(c.Const.Pipeline)+1))
	if !answered {
		return false
	}
	b.unsure = b.unsure || r.Outcome != core.OK
	for _, item := range r.Items {
		_, _, slot, err := keys.ParseSlot(item.Key)
		b.found = b.found || err == nil && c.isNoFence(slot, item.Size)
	}
	return true
}

// isNoFence reports whether an object at a slot's key has another size than its fence. A slot that
// has the size of a fence by chance only proves nothing.
func (c *Chain) isNoFence(slot uint64, size int64) bool {
	return size != int64(len(format.EncodeFence(c.Star, c.Epoch, slot)))
}
