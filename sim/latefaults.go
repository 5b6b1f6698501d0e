package sim

import (
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/faults"
)

// Duties wait for age caps, graces and backups, and busy clients use up Config.Effects long before those have
// passed. Two options therefore bring faults to the duties:
//
//   - Options.Lull ends the faulty phase with a period of few requests, in which time passes at little cost.
//     Deletes then meet live clients and every kind of fault.
//   - Options.LateCuts crashes auditors at the rows of the crash table while work drains.

// lullEffects bounds the cost of a lull.
const lullEffects = 8000

// runLull continues the faulty phase until shortly after a reap has deleted an object, or should have.
func (s *Sim) runLull() {
	d := &s.Dials
	end := s.now + max(d.AgeCap[0], d.AgeCap[1]) + 12*d.ReadGrace
	s.Effects, s.inLull = int(s.Count.Effects)+lullEffects, true
	s.runFaulty(func() bool { return s.now >= end || s.Count.Met(ReapUnderFaults) > 0 })
	end = min(end, s.now+d.RequestLife)
	s.runFaulty(func() bool { return s.now >= end })
	s.inLull = false
}

// needsLull is false for a run that has reaped under faults already, or cannot.
func (s *Sim) needsLull() bool {
	return s.Options.Lull && !s.Options.ProductionDials && !s.Plan.Quiet() && s.Count.acked > 0 && s.Count.Met(ReapUnderFaults) == 0
}

// InLull reports whether clients should make few requests, so that time passes.
func (s *Sim) InLull() bool { return s.inLull }

// sparesInLull draws whether a fault is left out. At the usual rates of faults, few rewrites and
// backups would finish, and deletes wait for both.
func (s *Sim) sparesInLull() bool { return s.inLull && !s.tape.Chance(1, 32) }

// lullFault draws a fault of the plan for a write or delete of a duty that deletes objects.
func (s *Sim) lullFault(e *Effect) faults.Kind {
	if !s.inLull || !e.Op.Mutates() || !deletesObjects(e) || !s.tape.Chance(1, 8) {
		return faults.None
	}
	kinds := [...]faults.Kind{faults.LostReply, faults.Late, faults.Slow, faults.Pause, faults.Jump}
	if k := kinds[s.tape.Choose(len(kinds))]; s.Plan.Has(k) {
		return k
	}
	return faults.None
}

func deletesObjects(e *Effect) bool {
	role := e.Proc.Role(e.Path)
	return role == keys.Reap.String() || role == keys.TrimCheck.String() || role == keys.Orphan.String()
}

// countReap is called as an effect lands. A reap's own note would miss each delete whose reply never arrives.
func (s *Sim) countReap(e *Effect) {
	if e.Op.Kind != core.KDelete || !s.drawsFaults() || s.Plan.Quiet() || e.Proc.Role(e.Path) != keys.Reap.String() {
		return
	}
	if b := s.World.Bucket(e.Op.Store); b != nil && !b.Down && b.Lookup(e.Op.Key) != nil {
		s.CountSituation(ReapUnderFaults)
	}
}

// mayCut reports whether a process may crash now at a row of the crash table, or at an aim. While work drains,
// each row causes at most two crashes and each aim one, so the run still ends without faults.
func (s *Sim) mayCut(p *Proc) bool {
	_, isAuditor := p.Actor.(Auditor)
	return s.drawsFaults() || (s.draining && s.Options.LateCuts && isAuditor)
}

// hasLateCuts is false for a plan without crashes, so that it stays one.
func (s *Sim) hasLateCuts() bool {
	cuts := []faults.Kind{faults.CutBefore, faults.CutAfter, faults.CutSilent, faults.CutMark}
	return s.Options.LateCuts && (s.Plan.Tour != 0 || slices.ContainsFunc(cuts, s.Plan.Has))
}
