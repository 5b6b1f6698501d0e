package sim

import "nova/core"

// Other faults end before progress is judged, so code that starves while every request is slow would pass. In some
// runs the stores or the metastore therefore stay slow until the work has drained. That leaves no FaultRecord, and so
// excuses nothing.

// drawSlowness makes one run in sixteen stay slow, among those that keep their metastore. A request takes a tenth or a
// fifteenth of Dials.Service: seconds in production. At a third, the larger jobs of a run outlast their leases.
func (s *Sim) drawSlowness() {
	o, d := &s.Options, &s.Dials
	losesMetastore := s.Restores || (o.LosesMetastore && keepsBackups(s.choose))
	if losesMetastore || d.ScanPage < 3 || s.choose("stays slow", 16) > 0 { // With shorter pages, no backup would meet its deadline.
		return
	}
	latencies := [...][2]core.Ms{{d.Service / 10, 0}, {0, d.Service / 15}, {d.Service / 10, d.Service / 30}}
	drawn := latencies[s.choose("what stays slow", len(latencies))]
	o.StoreLatency, o.MetastoreLatency = drawn[0], drawn[1]
}

// lastingLatency returns how long an operation takes at least.
func (s *Sim) lastingLatency(op *core.Op) core.Ms {
	switch {
	case !s.draining:
		return 0
	case op.IsStore():
		return s.Options.StoreLatency
	}
	return s.Options.MetastoreLatency
}

func (s *Sim) staysSlow() bool { return s.Options.StoreLatency+s.Options.MetastoreLatency > 0 }

// slowdown is by how much a run that stays slow may take longer to drain.
func (s *Sim) slowdown() core.Ms {
	if s.staysSlow() {
		return 4
	}
	return 1
}
