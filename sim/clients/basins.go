package clients

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
)

// basinName is the one bucket of a run that has a basin's row. Clients delete it and create it
// again. The row is written from outside, as the host does in production.
const basinName = "basin"

func lookupBasin(s *sim.Sim) (row core.Row, marked bool) {
	row, _ = s.World.Meta.Lookup(keys.Basin(basinName))
	basin, _ := format.DecodeBasin(row.Val)
	return row, basin.DeletedAt != 0
}

// enterBasin does what a host does before it creates a stream: it makes sure of the basin, and reads
// its row. It reports whether the basin takes streams.
func enterBasin(s *sim.Sim, spec *serve.Spec) bool {
	if row, _ := lookupBasin(s); row.Rev == 0 {
		writeAsHost(s, core.Put(keys.Basin(basinName), format.Basin{Birth: s.Now()}.Encode()))
	}
	row, marked := lookupBasin(s)
	spec.Basin = row.Version
	return row.Rev != 0 && !marked
}

// deleteBasinSometimes takes the place of some requests in runs that have a basin. While the basin
// is marked, more processes join its deletion.
func (w *Workload) deleteBasinSometimes(s *sim.Sim) bool {
	if !w.hasBasin {
		return false
	}
	odds := 48
	if _, marked := lookupBasin(s); marked {
		odds = 6
	}
	if !s.Tape().Chance(1, odds) {
		return false
	}
	s.CountRequest(sim.AskDeleteBasin)
	w.startVerb(s, &verb{kind: sim.AskDeleteBasin})
	return true
}

// markBasin marks the basin as deleted, which asks for the deletion of the streams that it has now.
func (w *Workload) markBasin(s *sim.Sim) {
	if row, marked := lookupBasin(s); row.Rev != 0 && !marked {
		writeAsHost(s, core.Put(row.Key, format.Basin{DeletedAt: s.Now()}.Encode()))
	}
	if _, marked := lookupBasin(s); !marked { // The metastore may be full.
		return
	}
	from, end := keys.BucketNamesRange(basinName)
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		name, _ := format.DecodeName(r.Val)
		if h, ok := s.Laws.(hearer); ok {
			h.Asked(law.Ask{Stream: name.ID, Delete: true})
		}
		if st := w.byID[name.ID]; st != nil {
			st.deleted = true
		}
		return true
	})
}
