package sim

import (
	"strconv"

	"nova/core"
	"nova/core/guard"
	"nova/core/law"
	"nova/faults"
	"nova/faults/boundaries"
	"nova/sim/world"
)

// Proc is a process: one start of an actor.
type Proc struct {
	Sim   *Sim
	Actor Actor
	Env   core.Env
	Skew  core.Ms // how far the process's clock is ahead of the true time

	// A process has two names. Both begin with the actor's.
	Name string // "star-0#7": no other process of the run has the number
	ID   string // "star-0/2": the actor's second start; records use this name, for the number depends on all other starts

	root     core.Machine // nil: the process has ended
	gate     Gate         // steps root; nil: there is none
	guard    *guard.Guard // nil: the process has sent no effect of an auditor
	resumed  bool         // in the middle of its life
	exchange core.Exchange
	queues   map[string]*requestQueue // by name
	inFlight []*Effect                // sent, and no reply delivered yet
	ended    bool
	trouble  trouble
	failure  failure

	lastSteps []uint32 // that its gate's machines passed in its last turn, if anybody watches

	settledSources map[core.Path]int // that each rewrite has read: see followMerge; never ranged over

	session      string // under which the metastore keeps the process's leased rows; "": none now
	sessionCount int    // sessions that the process has had

	paused           bool
	pauses           int       // how often the process was paused
	heldReplies      []*Effect // their replies are delivered when the pause ends
	hostKeepsSession bool      // the session is renewed during the pause
	flakyUntil       core.Ms   // the process's network is bad until then

	damagedReads map[slotRead]int // see sparesRead
	sightings    []sighting       // of its machine, in order

	ChooserNote any // kept for Choices; the engine does not look at it
}

// StartProcess starts a new process of an actor. The process takes its first turn at once.
func (s *Sim) StartProcess(a Actor) *Proc {
	p := &Proc{Sim: s, Actor: a, queues: map[string]*requestQueue{}}
	s.nameProcess(p)
	p.Env = core.Env{Dials: s.Dials, Stores: s.Stores, Process: p.Name, Generation: 1}
	if off, yes := s.Choices.ClockSkew(p); yes {
		p.Skew = off
		switch {
		case off == tenYears:
			s.countFault(faults.Ahead)
		case off != 0:
			s.countFault(faults.Skew)
		}
		s.recordOfProcess(ClockSkew, p, Forever)
		s.Logf(p, "skew", "%d ms", p.Skew)
	}
	s.clocks.AddProcess(p.Skew, &s.Dials)
	s.processes = append(s.processes, p)
	s.running[a.Name()] = p
	s.keepAlive(p)
	p.root = a.NewMachine(p)
	if _, isolated := a.(Isolated); s.NewGate != nil && !isolated {
		p.gate = s.NewGate(p, s.behindGate(p.root))
	}
	s.Logf(p, "start", "")
	p.exchange.Now = p.Clock()
	if s.namesSteps() {
		p.exchange.Number = boundaries.StepNumber
	}
	s.takeTurn(p, p.exchange.Start())
	return p
}

// nameProcess gives a new process its two names.
func (s *Sim) nameProcess(p *Proc) {
	name := p.Actor.Name()
	s.startsByActor[name]++
	s.starts++
	p.ID = name + "/" + strconv.Itoa(s.startsByActor[name])
	p.Name = name + "#" + strconv.Itoa(s.Choices.ProcessNumber(p, s.starts))
}

// takeTurn steps the process's machine, and puts the effects that the machine sends in flight.
func (s *Sim) takeTurn(p *Proc, t core.Turn) {
	root := p.root
	if p.gate != nil {
		root = p.gate
	}
	s.beginTurn(p)
	done := root.Step(t)
	s.endTurn()
	s.Count.Turns++
	if !p.exchange.Consumed() {
		s.BreakLaw(law.Contract, "%s: the machine did not take the reply at %s: it has dropped the part of itself that asked", p.Name, p.exchange.Event.Path)
		return
	}
	for i := range p.exchange.Notes {
		s.countNote(p, &p.exchange.Notes[i])
	}
	for i := range p.exchange.Effects {
		s.addEffect(p, &p.exchange.Effects[i], p.stepOf(i))
	}
	if done {
		if len(p.inFlight) > 0 {
			s.BreakLaw(law.Contract, "%s ended with %s in flight at %s", p.Name, &p.inFlight[0].Op, p.inFlight[0].Path)
		}
		s.endProcess(p, false)
	}
}

// endProcess ends a process: its machine has finished, or it was cut.
func (s *Sim) endProcess(p *Proc, cut bool) {
	p.ended = true
	s.Choices.ProcessEnded(p)
	for len(p.inFlight) > 0 {
		s.endEffect(p.inFlight[len(p.inFlight)-1])
	}
	p.heldReplies, p.root = nil, nil
	if s.running[p.Actor.Name()] == p {
		delete(s.running, p.Actor.Name())
	}
	for i, q := range s.processes {
		if q == p {
			s.processes = append(s.processes[:i], s.processes[i+1:]...)
			break
		}
	}
	if !cut && p.session != "" { // A process that ends by itself gives its session back.
		s.World.Revoke(p.session)
		s.judgeChanges(nil)
	}
	if m, ok := p.Actor.(EndListener); ok {
		m.ProcessEnded(p, cut)
	}
}

// Running returns the living process of an actor, or nil.
func (s *Sim) Running(a Actor) *Proc { return s.running[a.Name()] }

// Clock returns the time by the process's own clock.
func (p *Proc) Clock() core.Ms { return p.Sim.now + p.Skew }

// Alive reports whether the process runs: it was not cut and has not ended.
func (p *Proc) Alive() bool { return !p.ended }

// Paused reports whether the process is paused.
func (p *Proc) Paused() bool { return p.paused }

// Pauses returns how often the process was paused.
func (p *Proc) Pauses() int { return p.pauses }

// InFlight returns the effects whose replies the process has not seen yet. The caller must not
// change the list.
func (p *Proc) InFlight() []*Effect { return p.inFlight }

// requestQueue is one queue of requests to a process.
type requestQueue struct {
	requests []string
	takers   []*Effect // takes that wait for a request
}

func (p *Proc) queue(name string) *requestQueue {
	q := p.queues[name]
	if q == nil {
		q = &requestQueue{}
		p.queues[name] = q
	}
	return q
}

// PushRequest puts a request into one of the process's queues.
func (p *Proc) PushRequest(queue, request string) {
	q := p.queue(queue)
	if len(q.takers) == 0 {
		q.requests = append(q.requests, request)
		return
	}
	e := q.takers[0]
	q.takers = append(q.takers[:0:0], q.takers[1:]...)
	p.Sim.answer(e, core.Reply{Val: request})
}

// Actor is a star, an auditor or a client of a run. Each start of an actor is a new process: after
// a process was cut, its actor may start another.
type Actor interface {
	// Name returns the actor's name: "star-0". The names of its processes begin with it.
	Name() string
	// NewMachine returns the root machine of a new process.
	NewMachine(p *Proc) core.Machine
}

// An actor may have these methods besides.
type (
	// AnswerListener hears each answer that a process of the actor gives to a client (core.Give).
	AnswerListener interface {
		Gave(p *Proc, queue, answer string)
	}
	// FetchListener hears what a process of the actor fetches. The body has the fetched bytes if
	// the outcome is OK.
	FetchListener interface {
		Fetched(p *Proc, op *core.Op, out core.Outcome, body world.Body)
	}
	// EndListener hears that a process of the actor has ended: it was cut, or its machine has
	// finished.
	EndListener interface {
		ProcessEnded(p *Proc, cut bool)
	}
	// RestartDecider says whether the actor may start again after its process was cut. Actors
	// without the method may.
	RestartDecider interface {
		MayRestart() bool
	}
	// RoleNamer says what a process of the actor is for: see Proc.Role.
	RoleNamer interface {
		Role(at core.Path) string
	}
	// FloorSource answers core.FloorQueue for an actor whose host keeps no backups.
	FloorSource interface {
		Floor(p *Proc) int64
	}
	// Timekeeper says how wrong the clocks of the actor's processes may be. Without the method,
	// they are off by no more than the skew that the dials allow.
	Timekeeper interface {
		Timekeeping() Timekeeping
	}
)

// Role returns what the process is for at a path of its root machine: a duty, by the name of its
// queue ("gc"), or "star", "create" and so on; "" if the actor does not say. A boundary and a role
// are a crash point (package boundaries).
func (p *Proc) Role(at core.Path) string {
	if p.gate != nil && at.Branch(0) >= GateBranch {
		return p.gate.Role(at.Branch(0))
	}
	if a, ok := p.Actor.(RoleNamer); ok {
		return a.Role(at)
	}
	return ""
}

// Timekeeping says how wrong the clocks of an actor's processes may be.
type Timekeeping struct {
	// HostChecksClock means that the host compares the clock with those of the stores, and sends
	// no write while they disagree. So the clock may jump by hours.
	HostChecksClock bool
	// OnlyDatesMarkers means that the process uses its clock for nothing but the time of a marker.
	// So the clock may be years ahead.
	OnlyDatesMarkers bool
}

func (p *Proc) timekeeping() (k Timekeeping) {
	if a, ok := p.Actor.(Timekeeper); ok {
		k = a.Timekeeping()
	}
	return k
}

// BeginIn lets a run begin at another time than Epoch, in a world that is not empty. A scene calls
// BeginIn before it starts any actor.
func (s *Sim) BeginIn(now core.Ms, stores core.Stores, w *world.World) {
	s.now, s.began, s.Stores, s.World = now, now, stores, w
}

// ResumeProcess adds a process in the middle of its life, with its name, its machine and the
// effects that are in flight, none of which has landed. If the process is cut, its actor may start
// another from the beginning.
func (s *Sim) ResumeProcess(a Actor, name string, m core.Machine, inFlight []core.Effect) *Proc {
	p := &Proc{Sim: s, Actor: a, queues: map[string]*requestQueue{}}
	s.nameProcess(p)
	p.Name, p.resumed = name, true
	p.Env = core.Env{Dials: s.Dials, Stores: s.Stores, Process: name, Generation: 1}
	s.processes = append(s.processes, p)
	s.running[a.Name()] = p
	s.keepAlive(p)
	p.root = m
	s.Logf(p, "resume", "%d effects in flight", len(inFlight))
	p.exchange.Now = p.Clock()
	if s.namesSteps() {
		p.exchange.Number = boundaries.StepNumber
	}
	for i := range inFlight {
		s.addEffect(p, &inFlight[i], 0)
	}
	return p
}
