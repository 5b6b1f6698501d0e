package clients

import (
	"slices"

	"nova/sim"
	"nova/sim/checks"
)

// askInLull leaves out most requests of a lull, and sees to it that a reap has work. It reports false if an
// ordinary request is to be made.
func (w *Workload) askInLull(s *sim.Sim) bool {
	switch t := s.Tape(); {
	case !s.InLull() || t.Chance(1, 24):
		return false
	case !w.cluster.Serves() || w.replaceDead(s) || t.Chance(3, 4):
	case isAnythingParked(s) && t.Chance(1, 4):
		w.unparkSome(s)
	case rowsUnder(s, "due/reap") == nil:
		w.makeGarbage(s)
	}
	return true
}

// makeGarbage deletes a stream that has a settled object. If no rewrite is going to write one, it appends.
func (w *Workload) makeGarbage(s *sim.Sim) {
	rewritten := w.rewritten(s) // The orphan duty might delete its object before any reap.
	i := slices.IndexFunc(w.streams, func(st *streamState) bool {
		places := checks.PlacesOf(s.World, &s.Stores, st.id)
		return st != rewritten && places != nil && !places[0].InSlot()
	})
	if i >= 0 {
		w.deleteStream(s, w.streams[i])
	} else if rowsUnder(s, "ref") == nil {
		w.getRecordsIn(s)
	}
}
