package checks

import (
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// judgeMarkers hands the laws what one transaction made of markers, whole, with the time at
// which it was sent by the clock of its sender.
func (j *Judge) judgeMarkers(s *sim.Sim, cs []world.Change) {
	e := s.LandingEffect()
	if e == nil {
		return
	}
	j.writes = j.writes[:0]
	armed := false
	for i := range cs {
		c := &cs[i]
		if c.Kind != world.RowPut && c.Kind != world.RowDel || !isMarker(c.Key) || j.outputs.refused(s, e, c) {
			continue
		}
		w := law.RowWrite{Was: core.Row{Version: core.Version{Key: c.Key}, Val: c.Was}, Is: core.Row{Version: core.Version{Key: c.Key}}}
		if !c.New {
			w.Was.Rev = 1 // which one does not matter: it stood
		}
		if c.Kind == world.RowPut {
			w.Is.Rev, w.Is.Val, armed = c.Rev, c.Val, true
		}
		j.writes = append(j.writes, w)
	}
	if armed {
		j.law.JudgeMarkers(e.SentByClock, j.writes)
	} else if len(j.writes) == 1 {
		if due, err := keys.ParseDue(j.writes[0].Was.Key); err == nil && due.Queue == keys.Reap {
			j.judgeStand(s, e, &due)
		}
	}
}

// isMarker reports whether a row is a marker, parked or not, or a schedule row.
func isMarker(key string) bool {
	return strings.HasPrefix(key, "due/") || strings.HasPrefix(key, "sched/") || strings.HasPrefix(key, "park/")
}
