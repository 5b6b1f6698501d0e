package explore

import (
	"fmt"
	"unsafe"

	"nova/core"
	"nova/core/admin"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plain"
	"nova/core/serve"
)

// Actor is a role in a small world. One process at a time plays it: a machine with a clock.
type Actor struct {
	Name       string
	Skew       core.Ms // how far the actor's clock is ahead of the true time
	NoRestart  bool    // no process follows one that was cut
	HasSession bool    // each process has a session of its own

	layout     *plain.Plan
	newMachine func() unsafe.Pointer
	step       func(m unsafe.Pointer, t core.Turn, e *core.Env) (done bool)
	violation  func(m unsafe.Pointer) string
	violates   law.Law // the invariant of violation
	// host, if not nil, answers an effect within the turn that sends it, or later within any turn.
	host      func(m unsafe.Pointer, op *core.Op) (val string, answered bool)
	queue     keys.Queue // of an auditor: ripe markers in this queue end its waits
	isAuditor bool
}

// newActor makes an actor of a machine with the state M.
func newActor[M any](name string, step func(m *M, t core.Turn, e *core.Env) (done bool)) Actor {
	return Actor{
		Name:       name,
		layout:     plain.For[M](),
		newMachine: func() unsafe.Pointer { return unsafe.Pointer(new(M)) },
		step:       func(m unsafe.Pointer, t core.Turn, e *core.Env) bool { return step((*M)(m), t, e) },
	}
}

// withViolation adds a check of the machine's state after each turn. A text that violation
// returns is a breach of law 4. Readers need it.
func withViolation[M any](a Actor, violation func(m *M) string) Actor {
	a.violates = law.Reader
	a.violation = func(m unsafe.Pointer) string { return violation((*M)(m)) }
	return a
}

// auditor makes an auditor that drains one queue for ever. Ripe markers in the queue end its
// waits.
func auditor[M any](name string, w duty.Work[M]) Actor {
	a := newActor(name, func(d *duty.Drain[M], t core.Turn, e *core.Env) bool {
		d.Step(t, e, w.Queue, w.Run)
		d.SkipRest() // A rest would multiply the instants, and hide the earliest run of a duty.
		return false
	})
	a.queue, a.isAuditor = w.Queue, true
	a.HasSession = w.Queue == keys.Denorm || w.Queue == keys.Settle
	return a
}

// deleteClient makes a client that deletes a stream.
func deleteClient(id uint64) Actor {
	a := newActor("deleter", func(m *serve.Delete, t core.Turn, e *core.Env) bool { return m.Step(t, e, id) != core.Working })
	a.NoRestart = true
	return a
}

// trimClient makes a client that trims a stream.
func trimClient(id, to uint64) Actor {
	a := newActor("client", func(m *serve.Trim, t core.Turn, e *core.Env) bool { return m.Step(t, e, id, to) != core.Working })
	a.NoRestart = true
	return a
}

// operator makes an operator who decommissions a star.
func operator(star string) Actor {
	return newActor("operator", func(m *admin.Decommission, t core.Turn, e *core.Env) bool {
		return m.Step(t, e, &admin.Order{Star: star, Wait: true}) != core.Working
	})
}

// readMachine is a reader that makes a plan, and fetches at any later time by the plan.
type readMachine struct {
	plan      serve.ReadPlan
	fetch     serve.Fetch
	planned   bool
	violation string
}

func (m *readMachine) step(t core.Turn, e *core.Env, id uint64) bool {
	if !m.planned {
		switch m.plan.Step(t, e, id, 0, 100) {
		case core.Working:
			return false
		case core.Again:
			return true
		}
		switch m.planned = true; m.plan.Reason {
		case serve.None:
		case serve.Missing, serve.Damaged:
			m.violation = fmt.Sprintf("the plan found a hole that no trim explains: reason %d", m.plan.Reason)
			return true
		default:
			return true
		}
	}
	if !m.fetch.Step(t, e, m.plan.Extents, m.plan.Until, 0) {
		return false
	}
	// A fetch that has taken longer than the time in service is given up, so its result
	// does not count.
	if givenUp := t.Now > m.plan.Until+e.Dials.Service; !givenUp && (m.fetch.Reason == serve.Missing || m.fetch.Reason == serve.Damaged) {
		m.violation = fmt.Sprintf("extent %d of a plan that is still valid is missing: reason %d", m.fetch.Failed, m.fetch.Reason)
	}
	return true
}

// readClient makes a client that reads a stream from its beginning.
func readClient(id uint64) Actor {
	a := newActor("reader", func(m *readMachine, t core.Turn, e *core.Env) bool { return m.step(t, e, id) })
	a = withViolation(a, func(m *readMachine) string { return m.violation })
	a.NoRestart = true
	return a
}
