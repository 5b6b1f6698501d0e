package oracle

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
)

// End is a search for the end of a stream without its leader.
type End struct {
	Read
	least  uint64 // the model's tail at the request: every acknowledged record is below it
	proven uint64 // the records below it were in slots that the metastore proved committed
}

// FindsEnd notes that the call searches for the end of a stream.
func (c *Call) FindsEnd(id uint64) *End {
	q := &End{Read: Read{Call: *c, Stream: id}, least: c.stream(id).Tail().Next}
	for _, chunk := range slices.Backward(c.stream(id).chunks) {
		if chunk.slot.Slot < ProvenEnd(c.sim, chunk.slot.Star, chunk.slot.Epoch) && !c.inHole(chunk) {
			q.proven = chunk.stored.End()
			break
		}
	}
	return q
}

// ProvenEnd is the slot of a chain below which its rows prove every slot committed.
func ProvenEnd(s *sim.Sim, star string, epoch uint64) uint64 {
	row, _ := s.World.Meta.Lookup(keys.ChainHead(star, epoch))
	head := decoded(row.Val, format.DecodeChainHead)
	if head.State != format.ChainOpen {
		return head.Cut
	}
	shard := keys.ShardOfChain(star, epoch, s.Dials.Shards)
	row, _ = s.World.Meta.Lookup(keys.DueDenorm(shard, star, epoch, head.Checkpoint))
	return head.Checkpoint + uint64(len(decoded(row.Val, format.DecodeBatchMarker).Slots))
}

// Found judges the answer.
func (q *End) Found(m *serve.FindEnd, v core.Verdict) {
	q.sim.Count.LawChecks[law.Acked]++
	id, st := q.Stream, q.stream(q.Stream)
	switch {
	case v != core.Done:
		if v != core.Again || !q.chainChanged() {
			q.GaveUp(id, v)
		}
		return
	case m.Reason != serve.None:
		harmed := (m.Reason == serve.Missing || m.Reason == serve.Damaged) && q.metHarm(keys.SlotsPrefix)
		harmed = harmed || m.Reason == serve.Missing && q.hadOpenHole()
		if !harmed && !q.mayRefuse(id, m.Reason) {
			q.wrong(law.Reader, "a search for the end of stream %d fails without cause: %s", id, m.Reason)
		}
		return
	}
	next := m.Tail.Next
	state := st.StateAfter(st.Index(next))
	switch {
	case !q.wasLive(id):
		q.wrong(law.Acked, "stream %d is deleted, and is said to end at %d", id, next)
	case next < q.proven || next < q.least && !q.mayMiss(st.chunks[st.Index(next)]):
		q.wrong(law.Acked, "stream %d is said to end at %d, and had records up to %d before the request", id, next, q.least)
	case next != state.Next || m.Tail.Timestamp != state.Timestamp:
		q.wrong(law.Acked, "stream %d is said to end at %s; what is committed there ends at %d with timestamp %d", id, sim.Describe(m.Tail), state.Next, state.Timestamp)
	}
	for i := len(m.Extents) - 1; i >= 0; i-- {
		x := &m.Extents[i]
		if x.End() != next || !q.describesSlot(x, st.between(x.First, x.End())) {
			q.wrong(law.Acked, "the end of stream %d has, before %d, the extent %s, which the model has not", id, next, sim.Describe(x))
		}
		next = x.First
	}
	if absorbed := writer(q.row(keys.Writer(id)).Val).End; next > absorbed && !st.IsDeleted() {
		q.wrong(law.Acked, "the end of stream %d has no extent for the records [%d, %d), which are not absorbed", id, absorbed, next)
	}
}

// mayMiss reports whether the search has met a harmed slot of a chunk's chain, or the chunk's own slot
// was given up before it was absorbed.
func (q *End) mayMiss(c *chunk) bool {
	return q.inHole(c) || q.metHarm(keys.ChainPrefix(c.slot.Star, c.slot.Epoch))
}

// hadOpenHole reports whether the stream's absorbed records ended, during the call, at a chunk whose slot
// was given up. No ref marks that chunk as lost until a later one is absorbed.
func (q *End) hadOpenHole() bool {
	st := q.stream(q.Stream)
	return q.ever(keys.Writer(q.Stream), func(val string) bool {
		i := st.Index(writer(val).End)
		return i < len(st.chunks) && q.inHole(st.chunks[i])
	})
}

// describesSlot reports whether an extent is one chunk, at its place in its slot.
func (q *End) describesSlot(x *serve.Extent, cs []*chunk) bool {
	if x.Lost || !q.describes(x, cs) {
		return false
	}
	c := cs[0]
	return x.Off == c.stored.Off && x.At[0].Key == keys.Slot(c.slot.Star, c.slot.Epoch, c.slot.Slot)
}

// chainChanged reports whether the stream's writer record, or the head of its chain, changed during
// the call.
func (q *End) chainChanged() bool {
	changed := func(key string) bool {
		return q.ever(key, func(val string) bool { return val != q.row(key).Val })
	}
	w := writer(q.row(keys.Writer(q.Stream)).Val)
	return changed(keys.Writer(q.Stream)) || changed(keys.ChainHead(w.Star, w.Epoch))
}
