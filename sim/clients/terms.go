package clients

import (
	"fmt"
	"math"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
)

// terms draws what a client says of a chunk beside its records. Mostly that is nothing: such a
// client takes the place and the time that its star gives it.
func (w *Workload) terms(s *sim.Sim, st *streamState, count uint32) (x serve.Terms) {
	t := s.Tape()
	if t.Choose(4) > 0 {
		if w.profile.sessions {
			x.Session, x.Follows = 2+st.id, t.Choose(3) > 0
		}
		return x
	}
	if t.Choose(2) == 1 { // A timestamp of its own: from long ago, of now, or ahead.
		x.FirstTimestamp = uint64(s.Now()) >> t.Choose(3) << t.Choose(2)
		x.LastTimestamp = orEdge(s, 8, x.FirstTimestamp+uint64(t.Choose(3)), 0, x.FirstTimestamp-1)
		x.FirstTimestamp, x.LastTimestamp = orEdge(s, 8, x.FirstTimestamp, 0), orEdge(s, 256, x.LastTimestamp, math.MaxUint64)
	}
	if x.Session = [...]uint64{0, 1, math.MaxUint64}[t.Choose(3)]; w.profile.sessions {
		x.Session = 2 + st.id
	}
	x.Follows = x.Session > 0 && t.Choose(2) == 1
	if t.Choose(2) == 1 { // The client knows where the stream ended as it last heard of it.
		x.Condition.HasNext, x.Condition.Next = true, w.seqNumOrEdge(s, 4, st, w.ledger.End(st.id))
	}
	if t.Choose(4) == 3 {
		x.Condition.HasToken, x.Condition.Token = true, tokenOrEdge(s, st.token)
	}
	if s.Options.EpochConditions && !x.Condition.HasNext && t.Choose(2) == 1 { // As a producer among others sends it.
		row, _ := s.World.Meta.Lookup(keys.Writer(st.id))
		writer, _ := format.DecodeWriter(row.Val) // Without one, any epoch will do.
		x.Condition.Epoch = writer.Epoch
	}
	// Any record can be a command, and several of one chunk.
	for next := uint32(0); next < count && t.Chance(1+len(x.Orders), 4); next++ {
		next = orEdge(s, 2, next, count-1, next+(count-next)/2)
		if t.Choose(2) == 1 {
			st.token = tokenOrEdge(s, fmt.Sprintf("t%d", t.Choose(3)))
			x.Orders = append(x.Orders, serve.Order{Record: next, Fences: true, Token: st.token})
		} else {
			x.Orders = append(x.Orders, serve.Order{Record: next, Trim: w.trimTarget(s, st)})
		}
		if len(x.Orders) == 3 {
			break
		}
	}
	return x
}

// trimTarget draws the first record that a trim by a command keeps. It may lie behind the
// command itself.
func (w *Workload) trimTarget(s *sim.Sim, st *streamState) uint64 {
	if w.profile.keeps {
		return intoOldestObject(s, st)
	}
	end := w.ledger.End(st.id)
	return w.seqNumOrEdge(s, 4, st, 1+end/2+uint64(s.Tape().Choose(int(min(end/2, 1<<30))+8)))
}

// intoOldestObject draws a record of a stream's oldest settled object, or its end; 0 if there is none.
func intoOldestObject(s *sim.Sim, st *streamState) (seqNum uint64) {
	from, end := keys.RefRange(st.id, 0)
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		if ref, _ := format.DecodeRef(r.Val); len(ref.Entries) > 0 {
			e := &ref.Entries[0]
			seqNum = orEdge(s, 8, e.First+uint64(s.Tape().Choose(int(min(e.Count, 1<<30)))), e.End())
		}
		return false
	})
	return seqNum
}
