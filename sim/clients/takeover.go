package clients

import (
	"slices"

	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
)

// A star that has lost its session may not know, and still answer. Clients put it to the test:
// they open its streams elsewhere, append there, and then ask the former star where the stream
// ends.

// turnAway has a client open a stream elsewhere whose star has lost its session: the star may not
// know. It reports whether there was such a stream.
func (w *Workload) turnAway(s *sim.Sim) bool {
	for _, a := range w.stars {
		p := s.Running(a)
		if p == nil {
			continue
		}
		if _, registered := s.World.Meta.Lookup(keys.Star(a.name)); registered || s.Tape().Choose(4) == 3 {
			continue
		}
		q := w.star(s)
		if i := slices.IndexFunc(w.streams, func(st *streamState) bool { return st.leader == p && !st.deleted }); i >= 0 && q != nil && q != p {
			s.CountRequest(sim.AskOpen)
			w.askStar(q, serve.Request{Verb: serve.VerbOpen, Stream: w.streams[i].id}, &request{stream: w.streams[i]})
			return true
		}
	}
	return false
}

// noteTakeover notes that a star leads a stream which another star led before. If that one lives,
// a client appends to the stream next.
func (w *Workload) noteTakeover(st *streamState) {
	if st.overtaken = st.former != nil && st.former.Alive(); !st.overtaken {
		return
	}
	w.next = append(w.next, func(s *sim.Sim) {
		if p := st.leader; p != nil && p.Alive() && !st.deleted && !st.appendsStopped {
			w.appendTo(s, p, []*streamState{st})
		}
	})
}

// askFormer asks the star that led a stream before where the stream ends.
func (w *Workload) askFormer(s *sim.Sim, st *streamState) {
	if p := st.former; p != nil && p.Alive() {
		s.CountRequest(sim.AskTail)
		w.askTail(s, p, st)
	}
}
