package sim

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/internal/failures"
)

// turn is what a story needs to know of the turn that a process is taking. It is kept only if anybody watches.
type turn struct {
	proc  *Proc  // nil: no turn is under way
	reply *Event // that the turn brings; nil: none
	next  *Event // the reply that the next turn brings

	// Of a process with a gate.
	toGate       bool     // the reply is for one of the gate's own machines
	inMachine    bool     // the gate is stepping the machine behind it
	machineSteps []uint32 // that this machine has passed
}

func (s *Sim) beginTurn(p *Proc) {
	if s.Watch == nil {
		return
	}
	toGate := p.exchange.Event.Path.Branch(0) >= GateBranch
	s.turn, s.latestTrial = turn{proc: p, reply: s.turn.next, toGate: toGate}, nil
}

// endTurn gives the reply's event the steps of the machines for which it was.
func (s *Sim) endTurn() {
	t, p := &s.turn, s.turn.proc
	if p == nil {
		return
	}
	steps := p.exchange.PassedSteps()
	own := steps
	switch {
	case p.gate == nil:
	case t.toGate: // A gate steps all its machines in each turn. Those that wait pass the same steps as before.
		own = slices.DeleteFunc(slices.Clone(steps), func(step uint32) bool {
			return slices.Contains(p.lastSteps, step) || slices.Contains(t.machineSteps, step)
		})
	default:
		own = t.machineSteps
	}
	if t.reply != nil {
		t.reply.Passed, t.reply.Reasons = stepNames(own), reasonsOf(&p.exchange)
	}
	p.lastSteps, t.proc = steps, nil
}

// behindGate returns what a gate steps in place of a process's machine.
func (s *Sim) behindGate(m core.Machine) core.Machine {
	if s.Watch == nil {
		return m
	}
	return watchedMachine{m, &s.turn}
}

// watchedMachine tells the steps of a machine from those of its gate.
type watchedMachine struct {
	machine core.Machine
	turn    *turn
}

func (m watchedMachine) Step(t core.Turn) bool {
	before := len(t.PassedSteps())
	defer func() { m.turn.machineSteps = append(m.turn.machineSteps, t.PassedSteps()[before:]...) }() // It may panic.
	m.turn.inMachine = true
	done := m.machine.Step(t)
	m.turn.inMachine = false
	return done
}

// failForPanic makes a panic the run's violation. Records keep the message, and it decides which failures are the
// same, so it has only the cause and the source line. The watcher gets the process and the callers.
func (s *Sim) failForPanic(cause any, callers []failures.Caller) {
	what := strings.Join(strings.Fields(fmt.Sprint("panic: ", cause)), " ")
	s.panicLine = callers[0].Line // Guarded is always among them.
	s.breach = &law.Breach{Law: law.Contract, What: what + " at " + s.panicLine}
	if s.Watch != nil {
		s.tellWatcher(s.panicEvent(what, callers))
	}
	s.Logf(nil, "BREACH", "%s", s.breach)
}

// panicEvent returns the event of a panic. It names a process only if a machine has panicked, and not if a judge or
// a model has. It has the path of the turn's reply if that was for this machine.
func (s *Sim) panicEvent(what string, callers []failures.Caller) *Event {
	e := &Event{What: "panic", Text: printable(what)}
	machines := 0
	for _, c := range callers {
		if c.Function == "sim.(*Sim).takeTurn" && s.turn.proc != nil {
			break // The rest is the same in every run.
		}
		if c.Function == "sim.watchedMachine.Step" { // It is there only because somebody watches.
			continue
		}
		if strings.HasSuffix(c.Function, ".Step") {
			machines++
		}
		e.Callers = append(e.Callers, c.Line+"  "+c.Function)
	}
	t, p := &s.turn, s.turn.proc
	inGate := p != nil && p.gate != nil && !t.inMachine
	if inGate {
		machines-- // A gate calls judges too.
	}
	switch {
	case s.latestTrial != nil && machines > 0:
		s.latestTrial.describePanic(e)
	case p != nil && (!inGate || machines > 0):
		e.Proc, e.Actor, e.Env = p.Name, p.Actor.Name(), &p.Env
		s.endTurn()
		if t.reply != nil && t.toGate == inGate {
			t.reply.Broke = true
			e.Path, e.Role = t.reply.Path, t.reply.Role
		} else if !inGate && p.gate != nil {
			e.Passed = stepNames(t.machineSteps)
		} else if !inGate {
			e.Passed = passedSteps(&p.exchange)
		}
	}
	return e
}

// describePanic names the trial's last machine in the event of its panic, and adds that machine's effects.
func (t *trial) describePanic(e *Event) {
	e.Proc, e.Role, e.Trial = fmt.Sprint("trial#", t.machines), t.duty, []*Event{}
	if x := t.exchange; x != nil {
		e.Passed = passedSteps(x)
		if answered := t.inFlight[x.Event.Path]; answered != nil {
			answered.What, answered.Reply = "land", new(x.Event.Reply)
		}
	}
	for _, effect := range t.events {
		if effect.Proc == e.Proc && effect.Reply != nil {
			e.Trial = append(e.Trial, effect)
		}
	}
}
