package clients

import (
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
)

// usesDeleteOnEmpty holds in a quarter of the runs.
func usesDeleteOnEmpty(s *sim.Sim) bool { return s.Options.DeleteOnEmpty }

// drawDeleteOnEmpty draws a minimum age, often so short that the deletion races with the first append.
func drawDeleteOnEmpty(s *sim.Sim) core.Ms {
	if !usesDeleteOnEmpty(s) {
		return 0
	}
	return [...]core.Ms{0, 0, 1, 400, 2500, 6000}[s.Tape().Choose(6)]
}

// configureSometimes takes the place of some changes of policy. It changes a stream's class, its
// delete-on-empty, or both.
func (w *Workload) configureSometimes(s *sim.Sim, st *streamState) bool {
	if !usesDeleteOnEmpty(s) || s.Tape().Choose(2) == 0 {
		return false
	}
	change := [...]serve.Settings{serve.SetDeleteOnEmpty, serve.SetClass, serve.SetDeleteOnEmpty | serve.SetClass}[s.Tape().Choose(3)]
	spec := serve.Spec{Change: change, Class: core.Class(s.Tape().Choose(core.Classes)), DeleteOnEmpty: drawDeleteOnEmpty(s)}
	s.CountRequest(sim.AskPolicy)
	w.startVerb(s, &verb{kind: sim.AskPolicy, stream: st.id, spec: spec})
	return true
}

// abandonSometimes has chunks trim their whole stream, and makes some the last for a while. Most
// streams are first left to lose their marker, so that the trim must arm a new one.
func abandonSometimes(s *sim.Sim, st *streamState, c *checks.Chunk) {
	isMarker := func(r core.Row) bool {
		due, _ := keys.ParseDue(r.Key)
		return due.Stream == keys.EmptyOf(st.id)
	}
	if st.spec.DeleteOnEmpty == 0 || st.id%4 != 2 && slices.ContainsFunc(rowsUnder(s, "due/retention"), isMarker) {
		return
	}
	c.Terms.Orders = []serve.Order{{Record: c.Count - 1, Trim: math.MaxUint64}}
	if s.Tape().Choose(2) == 1 {
		st.restsUntil = s.Now() + 2*s.Dials.ReadGrace
	}
}

// pollHints does for the rest of the run what the hosts of stars do: it wakes them while hints exist.
// Meanwhile clients notice deletions, and append to the streams that are about to go.
func (w *Workload) pollHints(s *sim.Sim) {
	w.pollsHints = true
	hinted := false
	from, end := keys.EmptyHintsRange()
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		hinted = true
		id, _ := keys.ParseEmptyHint(r.Key)
		if st := w.byID[id]; st != nil && len(w.next) == 0 {
			w.next = append(w.next, func(s *sim.Sim) { w.raceDeletion(s, st, 3) })
		}
		return true
	})
	if hinted {
		w.askForExpiry(s)
	}
	for _, st := range w.streams {
		if !st.deleted && w.cluster.Serves() {
			alive, _ := checks.StreamState(&s.World.Meta, st.id)
			st.deleted = !alive
		}
	}
	s.CallAfter(s.Dials.GateRetry/2, func() { w.pollHints(s) })
}

// askForExpiry has each star make a pass over the hints.
func (w *Workload) askForExpiry(s *sim.Sim) {
	for _, a := range w.stars {
		if p := s.Running(a); p != nil && !p.Paused() {
			p.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbExpire, InUse: w.streamsInUse(s)}.Encode())
		}
	}
}

// repeatExpiry asks for a second pass while one is under way that began just before an auditor's hint.
func (w *Workload) repeatExpiry(e *sim.Effect) {
	from, _ := keys.EmptyHintsRange()
	putsHint := func(x core.Write) bool { return x.Verb == core.VPut && strings.HasPrefix(x.Version.Key, from) }
	if s := e.Proc.Sim; s.Options.Coincidences && s.Faulty() && slices.ContainsFunc(e.Op.Txn, putsHint) {
		for range 2 {
			s.CallAfter(0, func() { w.askForExpiry(s) })
		}
	}
}

// streamsInUse returns the streams that have a producer or a follower: some of all, while faults strike.
func (w *Workload) streamsInUse(s *sim.Sim) (ids []uint64) {
	for _, st := range w.streams {
		if s.Options.AllInputs && s.Faulty() && st.id%3 == 0 {
			ids = append(ids, st.id)
		}
	}
	slices.Sort(ids)
	return ids
}

// raceDeletion opens a stream several times at its leader, and at times appends to it.
func (w *Workload) raceDeletion(s *sim.Sim, st *streamState, times int) {
	if st.leader == nil || !st.leader.Alive() {
		return
	}
	s.CountRequest(sim.AskOpen)
	w.askStar(st.leader, serve.Request{Verb: serve.VerbOpen, Stream: st.id}, &request{stream: st})
	if s.Tape().Choose(4) == 3 {
		w.appendTo(s, st.leader, []*streamState{st})
	} else if times > 1 {
		w.next = append(w.next, func(s *sim.Sim) { w.raceDeletion(s, st, times-1) })
	}
}

// isEmpty reports whether every absorbed record of a stream is trimmed.
func isEmpty(s *sim.Sim, id uint64) bool {
	row, _ := s.World.Meta.Lookup(keys.Writer(id))
	writer, _ := format.DecodeWriter(row.Val)
	_, watermark := checks.StreamState(&s.World.Meta, id)
	return watermark >= writer.End
}
