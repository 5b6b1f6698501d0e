package restores

import (
	"slices"
	"strconv"

	"nova/core"
	"nova/core/backup"
	"nova/core/law"
	"nova/sim"
)

// Branches of a process beside those of its machine.
const (
	branchSweep core.Branch = 0xff00 + iota
	branchKeeper
	branchCheck
	branchFlush // and one for each further flush
)

// refusalDelay is after how long an operation that the gate does not admit is answered.
const refusalDelay = 60

// host is the root of a process. It does for its machine what package backup asks of a host, with
// one exception: it goes on after it has found a later generation, like a process that has not
// noticed yet.
type host struct {
	actor   *actor
	proc    *sim.Proc
	machine stepper
	started bool
	done    bool

	inner core.Exchange  // with the machine
	outer *core.Exchange // with the simulator
	sent  map[core.Path]sent
	held  []held
	// untrusted replies came after the confirmation ran out. They wait for the next one.
	untrusted []core.Event

	gate         backup.Gate
	flushes      [2]flush
	keeper       backup.Keeper
	check        backup.Check
	checks       int // that have ended
	failedChecks int
	rest         core.Call
	restFor      core.Ms // 0: a check runs
}

// sent is an operation of the machine that is in flight.
type sent struct {
	op       core.Op
	admitted bool
}

// held is a reply that waits for the log to reach a revision.
type held struct {
	core.Event
	rev int64
}

type flush struct {
	backup.Flush
	running   bool
	confirmed core.Ms
}

func (h *host) Step(t core.Turn) bool {
	h.outer = t.Exchange
	if branch, _ := t.Addressed(); !t.Consumed() && branch < branchKeeper {
		event := t.Event
		t = h.outer.Start() // takes the event
		h.receive(event, true)
	}
	failed := h.failedChecks
	checking := h.stepCheck(t.Branch(branchCheck))
	waiting := h.untrusted
	h.untrusted = nil
	for _, event := range waiting {
		h.receive(event, h.failedChecks == failed)
	}
	if !h.started && h.gate.Confirmed() != 0 {
		h.started = true
		h.stepMachine(h.inner.Start())
	}
	if h.started && h.actor.role == roleAuditor {
		before := len(h.outer.Effects)
		h.keeper.Step(t.Branch(branchKeeper), &h.proc.Env)
		h.actor.scene.delayBackups(h.outer.Effects[before:])
	}
	for moved := true; moved; {
		moved = false
		for i := range h.flushes {
			moved = h.stepFlush(t.Branch(branchFlush+core.Branch(i)), &h.flushes[i]) || moved
		}
	}
	return h.done && !checking && !slices.ContainsFunc(h.flushes[:], func(f flush) bool { return f.running })
}

// stepMachine gives the machine a turn, and passes its effects through the gate.
func (h *host) stepMachine(t core.Turn) {
	env, out := &h.proc.Env, h.outer
	h.inner.Now, h.inner.Number = out.Now, out.Number
	if h.done = h.machine(t, env); !h.inner.Consumed() {
		h.proc.Sim.BreakLaw(law.Contract, "%s did not take the reply at %s", h.proc.Name, h.inner.Event.Path)
	}
	out.Notes = append(out.Notes, h.inner.Notes...)
	for i, effect := range h.inner.Effects {
		admitted := h.gate.Admit(&env.Dials, out.Now, &effect.Op)
		h.sent[effect.Path] = sent{effect.Op, admitted}
		if effect.Op.Kind == core.KTake && effect.Op.Key == core.FloorQueue { // An older listing could only be lower.
			floor := h.actor.scene.backups(h.proc.Sim.World).Floor(env.Generation)
			h.proc.PushRequest(core.FloorQueue, strconv.FormatInt(floor, 10))
		}
		if out.Number != nil {
			if out.Steps = append(out.Steps, 0); admitted {
				out.Steps[len(out.Steps)-1] = h.inner.Steps[i]
			}
		}
		if !admitted {
			effect.Op = core.Wait(out.Now + refusalDelay)
		}
		out.Effects = append(out.Effects, effect)
	}
}

func (h *host) receive(event core.Event, mayWait bool) {
	s := h.sent[event.Path]
	trusted := h.gate.Trusts(&h.proc.Env.Dials, h.outer.Now, &s.op)
	if s.admitted && !trusted && mayWait {
		h.untrusted = append(h.untrusted, event)
		return
	}
	delete(h.sent, event.Path)
	if !s.admitted || !trusted {
		event.Reply = core.Reply{Outcome: core.Unknown}
	}
	if rev := h.gate.Holds(&s.op, &event.Reply); rev != 0 {
		h.held = append(h.held, held{event, rev})
		return
	}
	h.stepMachine(h.inner.Deliver(event.Path, event.Reply))
}

// stepFlush begins a flush if a reply needs one, and delivers the replies that the flush decides.
// It reports whether another may have to begin.
func (h *host) stepFlush(t core.Turn, f *flush) (moved bool) {
	if !f.running {
		if !slices.ContainsFunc(h.held, h.needsFlush) {
			return false
		}
		*f = flush{h.gate.BeginFlush(), true, h.gate.Confirmed()}
	}
	f.running = !f.Step(t, &h.proc.Env, f.confirmed)
	if h.gate.Divide(&f.Flush); f.running && !f.Logged {
		return false
	}
	h.gate.EndFlush(&f.Flush)
	waiting := h.held
	h.held = nil
	for _, reply := range waiting {
		if !h.gate.Logged(reply.rev) {
			if reply.rev > f.Covers {
				h.held = append(h.held, reply)
				continue
			}
			reply.Reply = core.Reply{Outcome: core.Unknown}
		}
		h.stepMachine(h.inner.Deliver(reply.Path, reply.Reply))
		moved = true
	}
	return moved || !f.running
}

func (h *host) needsFlush(reply held) bool {
	return !slices.ContainsFunc(h.flushes[:], func(f flush) bool { return f.running && f.Covers >= reply.rev })
}

// stepCheck asks one standard store after the other, and reports whether an effect is in flight.
func (h *host) stepCheck(t core.Turn) bool {
	env := &h.proc.Env
	stores := env.Stores.ByClass[core.Standard]
	for {
		if h.restFor > 0 {
			if h.done && !h.rest.Sent() {
				return false
			}
			if _, over := h.rest.Await(t, core.Wait(t.Now+h.restFor)); !over || h.done {
				return !over
			}
			h.restFor = 0
		}
		depth := backup.CheckGeneration
		if h.checks%16 == 0 && h.actor.restarts {
			depth = backup.CheckRows
		}
		v := h.check.Step(t, env, stores[h.checks%len(stores)], depth)
		h.gate.Confirm(h.check.Confirmed, t.Now)
		if v == core.Working {
			return true
		}
		if finding := h.check.Finding; finding == backup.SetBack || finding == backup.Superseded && h.actor.fleet.old == nil {
			h.proc.Sim.BreakLaw(law.Drains, "%s refuses a sound metastore: %s", h.proc.Name, finding)
		}
		if h.restFor = min(env.Dials.Confirm, env.Dials.Admission/2); v != core.Done {
			h.restFor = refusalDelay
		}
		if h.check.Confirmed == 0 {
			h.failedChecks++
		}
		h.check, h.checks = backup.Check{}, h.checks+1
	}
}
