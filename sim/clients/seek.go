package clients

import (
	"math"

	"nova/sim"
)

// seek asks where a read by time begins: mostly at or beside a timestamp of some chunk.
func (w *Workload) seek(s *sim.Sim, st *streamState) {
	at := uint64(0)
	if chunks := w.ledger.Acked(st.id); len(chunks) > 0 {
		at = chunks[s.Tape().Choose(len(chunks))].Terms.LastTimestamp
	}
	s.CountRequest(sim.AskSeek)
	w.startVerb(s, &verb{kind: sim.AskSeek, stream: st.id, to: orEdge(s, 2, at, at+1, at+1, max(at, 1)-1, 0, math.MaxUint64)})
}
