package sim

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/faults/boundaries"
	"nova/internal/failures"
	"nova/sim/world"
)

// trial keeps the effects of machines that run on a copy of the world, for the story of a violation.
type trial struct {
	events   []*Event
	machines int
	inFlight map[core.Path]*Event
	objected *core.Effect // until its event is made

	// Of the last machine, once it has taken its first turn.
	exchange *core.Exchange
	duty     string
}

// BeginTrial says that a copy of the world is judged until end is called. A violation or an objection in
// that time is not blamed on the effect that happens to land in the run itself.
func (s *Sim) BeginTrial() (end func()) {
	if s.Watch == nil || s.trial != nil {
		return func() {}
	}
	breach, objection := s.breach, s.objection
	s.trial = &trial{}
	return func() {
		if s.breach != breach || s.objection != objection {
			s.brokenInTrial = s.breach != breach
			s.tellWatcher(&Event{What: "trial", Text: "fails on a copy of the cluster", Trial: s.trial.events})
		}
		s.trial = nil
		if !failures.IsPanicking() {
			s.latestTrial = nil
		}
	}
}

// TrialExchange returns the exchange of a new machine on a copy of the world.
func (s *Sim) TrialExchange(now core.Ms) core.Exchange {
	s.latestTrial = s.trial
	if s.trial == nil {
		return core.Exchange{Now: now}
	}
	s.trial.exchange, s.trial.duty = nil, ""
	s.trial.machines++
	s.trial.inFlight = map[core.Path]*Event{}
	return core.Exchange{Now: now, Number: boundaries.StepNumber}
}

// TrialTurn keeps the turn that such a machine has just taken, and the changes of the effect that was answered.
// The duty is the name of the machine's queue if it is an auditor, and else "".
func (s *Sim) TrialTurn(x *core.Exchange, duty string, changes []world.Change) {
	t := s.trial
	if t == nil {
		return
	}
	t.exchange, t.duty = x, duty
	if e := t.inFlight[x.Event.Path]; e != nil {
		delete(t.inFlight, x.Event.Path)
		e.What, e.Reply, e.Changes, e.Passed = "land", new(x.Event.Reply), slices.Clone(changes), passedSteps(x)
		e.Reasons = reasonsOf(x)
		s.markObjected(e)
	}
	for i, sent := range x.Effects {
		e := &Event{At: x.Now - s.began, Proc: fmt.Sprint("trial#", t.machines), What: "pending", Role: duty,
			Path: sent.Path.String(), Step: boundaries.StepName(x.Steps[i]), Op: &sent.Op}
		if duty != "" {
			e.Actor = "auditor"
		}
		t.events, t.inFlight[sent.Path] = append(t.events, e), e
		s.markObjected(e)
	}
}

func (s *Sim) markObjected(e *Event) {
	if o := s.trial.objected; o != nil && o.Path.String() == e.Path && o.Op.String() == e.Op.String() {
		e.Objection, s.trial.objected = s.objection.reason, nil
	}
}

// isBrokenInRun reports whether an invariant is violated in the run's own world.
func (s *Sim) isBrokenInRun() bool { return s.breach != nil && !s.brokenInTrial }
