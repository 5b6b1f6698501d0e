package machinetest

import (
	"math"
	"slices"

	"nova/core"
)

// Step is the method of a root machine. It returns true when the machine has finished.
type Step func(core.Turn, *core.Env) bool

// Process is a root machine and its effects in flight.
type Process struct {
	Env     core.Env
	Pending []core.Effect // oldest first
	Queue   []string      // what its Take effects get
	Given   []string      // what its Give effects have brought
	Notes   map[core.NoteKind]int64
	Replies int // how many it has got

	Skew   core.Ms // of its clock
	Paused bool    // Cluster.Step passes it over
	Done   bool
	Dead   bool

	cluster  *Cluster
	step     Step
	exchange core.Exchange
}

// Start starts a process with a session, and runs its first turn.
func (c *Cluster) Start(name string, step Step) *Process {
	p := &Process{Env: c.Env, Notes: map[core.NoteKind]int64{}, cluster: c, step: step}
	p.Env.Process = name
	c.Meta.Grant(name, math.MaxInt64)
	c.Procs = append(c.Procs, p)
	p.exchange.Now = c.Now
	p.turn(p.exchange.Start())
	return p
}

// StartJob starts a machine that ends with a verdict, which is Working until then.
func (c *Cluster) StartJob(name string, step func(core.Turn, *core.Env) core.Verdict) (*Process, *core.Verdict) {
	verdict := new(core.Verdict)
	return c.Start(name, func(t core.Turn, e *core.Env) bool {
		*verdict = step(t, e)
		return *verdict != core.Working
	}), verdict
}

// turn steps the machine, and checks the contracts of package core.
func (p *Process) turn(t core.Turn) {
	c, name := p.cluster, p.Env.Process
	p.Done = p.step(t, &p.Env)
	if !p.exchange.Consumed() {
		c.Failf("%s dropped the reply at %s", name, p.exchange.Event.Path)
	}
	for _, note := range p.exchange.Notes {
		p.Notes[note.Kind] += note.N
	}
	for _, e := range p.exchange.Effects {
		if slices.ContainsFunc(p.Pending, func(other core.Effect) bool { return other.Path == e.Path }) {
			c.Failf("%s has two effects at %s; the second is %s", name, e.Path, &e.Op)
		}
		p.Pending = append(p.Pending, e)
	}
	if p.Done && len(p.Pending) > 0 {
		c.Failf("%s has finished with %s in flight", name, &p.Pending[0].Op)
	}
}

// Over reports whether the process has finished or died.
func (p *Process) Over() bool { return p.Done || p.Dead }

// Fault is what goes wrong with one effect.
type Fault uint8

const (
	NoFault      Fault = iota
	CrashBefore        // the process dies, and the effect does not land
	CrashAfter         // the effect lands, and the process dies before the reply
	ReplyLost          // the effect lands, and the reply is Unknown
	Dropped            // the effect does not land, and the reply is Unknown
	Delayed            // the reply is Unknown, and the effect may land later
	CrashDelayed       // the process dies, and the effect may land later
	Stalled            // nothing happens: the effect stays in flight
)

func (f Fault) String() string {
	return [...]string{"no fault", "crash before", "crash after", "reply lost", "dropped", "delayed", "crash, delayed", "stalled"}[f]
}

// Answer performs effect i and delivers its reply, unless Cluster.Fault chooses a fault.
func (p *Process) Answer(i int) {
	fault := NoFault
	if p.cluster.Fault != nil {
		fault = p.cluster.Fault(p, &p.Pending[i].Op)
	}
	p.Inject(i, fault)
}

// Inject handles effect i with a fault.
func (p *Process) Inject(i int, fault Fault) {
	c, op := p.cluster, p.Pending[i].Op
	reply := core.Reply{Outcome: core.Unknown}
	switch fault {
	case Stalled:
		return
	case NoFault:
		reply = p.Perform(op)
	case CrashAfter, ReplyLost:
		p.Perform(op)
	case Delayed, CrashDelayed:
		p.delay(op)
	case CrashBefore, Dropped:
		c.log(event{c.Now, p.Env.Process, op, core.Unknown})
	}
	c.Now += c.Tick
	if fault == CrashBefore || fault == CrashAfter || fault == CrashDelayed {
		p.Pending = slices.Delete(p.Pending, i, i+1)
		p.Crash()
		return
	}
	p.Deliver(i, reply)
}

// Perform performs an operation for the process, and delivers nothing. A wait moves the clock.
func (p *Process) Perform(op core.Op) (reply core.Reply) {
	c := p.cluster
	if c.Deny != nil {
		if outcome, denied := c.Deny(p, &op); denied {
			c.log(event{c.Now, p.Env.Process, op, outcome})
			return core.Reply{Outcome: outcome}
		}
	}
	switch op.Kind {
	case core.KWait:
		c.Now = max(c.Now, op.Until-p.Skew)
	case core.KTake:
		reply.Val, p.Queue = p.Queue[0], p.Queue[1:]
	case core.KGive:
		p.Given = append(p.Given, op.Val)
	case core.KStage:
	default:
		reply = c.land(request{op, p.Env.Process, c.Now})
	}
	return reply
}

// Deliver gives effect i a reply, and runs the turn that follows.
func (p *Process) Deliver(i int, reply core.Reply) {
	path := p.Pending[i].Path
	p.Pending = slices.Concat(p.Pending[:i], p.Pending[i+1:]) // A caller may still hold the effect.
	p.Replies++
	p.exchange.Now = p.cluster.Now + p.Skew
	p.turn(p.exchange.Deliver(path, reply))
}

func (p *Process) delay(op core.Op) {
	c := p.cluster
	c.delayed = append(c.delayed, request{op, p.Env.Process, c.Now})
}

// Crash kills the process, but leaves its session. With Cluster.Rand, a random subset of the
// mutations in flight lands, now or later.
func (p *Process) Crash() {
	c := p.cluster
	for _, e := range p.Pending {
		if c.Rand == nil || !e.Op.Mutates() || c.Rand.IntN(2) == 0 {
			continue
		}
		p.delay(e.Op)
		if c.Rand.IntN(2) == 0 {
			c.landDelayed(len(c.delayed) - 1)
		}
	}
	p.Dead, p.Pending = true, nil
}

// Exit ends the process and its session. Nothing in flight lands.
func (p *Process) Exit() {
	p.Dead, p.Pending = true, nil
	p.LoseSession()
}

// LoseSession deletes the leased rows of the process. If it is alive, it gets a new session.
func (p *Process) LoseSession() {
	c := p.cluster
	c.Revoke(p.Env.Process)
	if !p.Dead {
		c.Meta.Grant(p.Env.Process, math.MaxInt64)
	}
	c.check()
}
