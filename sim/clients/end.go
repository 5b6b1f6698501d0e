package clients

import (
	"nova/core"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/internal/oracle"
)

// findingEnd is a client that finds the end of a stream without its leader.
type findingEnd struct {
	find  serve.FindEnd
	known serve.KnownFooters
	judge *oracle.End // nil: nothing is judged
}

// knownBytes bounds the footers that such clients share: those of a few slots.
const knownBytes = 1000

// findEnd mostly asks about the stream of the last append, whose slots are not absorbed yet.
func (w *Workload) findEnd(s *sim.Sim) {
	st := w.stream(s)
	if w.recent != nil && s.Tape().Chance(3, 4) {
		st = w.recent
	}
	s.CountRequest(sim.AskEnd)
	w.startVerb(s, &verb{kind: sim.AskEnd, stream: st.id})
}

// foundEnd judges the answer, and keeps its footers for later clients.
func (w *Workload) foundEnd(f *findingEnd, v core.Verdict) {
	f.judge.Found(&f.find, v)
	w.knownFooters = w.knownFooters.With(f.find.Footers, knownBytes)
}
