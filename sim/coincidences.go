package sim

import (
	"nova/core"
	"nova/faults"
	"nova/faults/boundaries"
)

// Many mistakes show only if a second event falls into a state that a process soon leaves. Chance
// seldom hits such a state, so a run with Options.Coincidences aims at it. A state is a crash point,
// and whether the process has come there after a failure. The more seldom the run has seen a state,
// the more likely it is aimed at:
//
//   - The effect is held up, and meanwhile a client makes a request about its stream or its star.
//   - After a failure, the effect may meet a second fault instead.

// RequestAimer is what Clients implement that can aim a request at an effect.
type RequestAimer interface {
	// AimAt makes the next request one about the subject of an effect, and reports whether there is one.
	AimAt(e *Effect) bool
	// MakeAimedRequest makes that request, if one is due.
	MakeAimedRequest(s *Sim)
}

// statePasses counts how often a run has passed a crash point: as usual, and after a failure.
type statePasses struct{ usual, afterFailure int32 }

// failure is the last failed effect of a process.
type failure struct {
	path core.Path
	left int // effects of the same lane for which it still counts
}

// failureLasts is for how many effects a machine counts as recovering from a failure.
const failureLasts = 3

// noteFailure is called as a reply is delivered.
func (p *Proc) noteFailure(e *Effect) {
	if out := e.reply.Outcome; e.AnswerDamaged() || out != core.OK && out != core.Absent {
		p.failure = failure{e.Path, failureLasts}
	}
}

// recovers reports whether an effect is one of the first that a lane sends after a failure.
func (p *Proc) recovers(e *Effect) bool {
	f := &p.failure
	if f.left == 0 || f.path.Branch(0) != e.Path.Branch(0) || f.path.Len() > 2 && f.path.Branch(1) != e.Path.Branch(1) {
		return false
	}
	f.left--
	return true
}

// isAimedAt counts a pass of a state, and draws whether an event is aimed at it. A run aims at each
// state about once in three runs, however often it passes it.
func (s *Sim) isAimedAt(passes *int32) bool {
	*passes++
	return s.tape.Chance(int(s.Count.Effects), 3*int(*passes)*s.Effects)
}

// coincide is called as an effect is sent. It returns for how long the effect is held up.
func (s *Sim) coincide(e *Effect) core.Ms {
	if !s.Options.Coincidences || !s.faulty || e.crashPoint < 0 {
		return 0
	}
	if s.statePasses == nil {
		s.statePasses = make([]statePasses, len(boundaries.CrashPoints()))
	}
	passes, recovers := &s.statePasses[e.crashPoint].usual, e.Proc.recovers(e)
	if recovers {
		passes = &s.statePasses[e.crashPoint].afterFailure
	}
	if !s.isAimedAt(passes) || (!deletesObjects(e) && s.sparesInLull()) {
		return 0
	}
	if recovers && s.tape.Chance(2, 3) {
		e.meetsFault = true
		return 0
	}
	if c, ok := s.clients.(RequestAimer); !ok || !c.AimAt(e) {
		return 0
	}
	s.CountSituation(RequestAimed)
	return s.Dials.Service >> s.tape.Between(1, 4)
}

// coincidingFault draws the fault for an effect that is to meet one, of the kinds that the plan has.
func (s *Sim) coincidingFault(e *Effect) faults.Kind {
	if !e.meetsFault {
		return faults.None
	}
	e.meetsFault = false
	kinds := faultsOfReads
	if e.Op.Mutates() {
		kinds = faultsOfWrites
	}
	first := s.tape.Choose(len(kinds))
	for i := range kinds {
		if k := kinds[(first+i)%len(kinds)]; s.Plan.Has(k) {
			s.CountSituation(FaultAimed)
			return k
		}
	}
	return faults.None
}
