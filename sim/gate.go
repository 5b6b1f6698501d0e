package sim

import "nova/core"

// GateBranch is the first branch of a process that belongs to its Gate, and not to its machine.
const GateBranch core.Branch = 0xff00

// Gate stands between the machine of a process and the stores, as package backup asks of a host. It
// is the process's root: it steps the machine, and machines of its own in the branches from
// GateBranch on. Only the machine's effects pass Admit and Withholds.
type Gate interface {
	core.Machine
	Survivor
	// Admit may amend an operation, and reports whether it is sent. If not, its reply is Unknown.
	Admit(op *core.Op) bool
	// Withholds reports whether the machine must not see a reply yet. The gate then gets a turn
	// without an event, and calls Release later.
	Withholds(e *Effect, r *core.Reply) bool
	// Role says what the gate does in one of its branches.
	Role(branch core.Branch) string
}

// refusalDelay is after how long an operation that a gate does not admit is answered.
const refusalDelay = 60

// OfGate reports whether a gate has sent the effect for itself.
func (e *Effect) OfGate() bool { return e.Path.Branch(0) >= GateBranch }

// Release ends the withholding of a reply, which the gate may have replaced.
func (s *Sim) Release(e *Effect, r core.Reply) { s.answer(e, r) }

// passesGate reports whether the gate of an effect's process, if there is one, lets the effect go.
func (s *Sim) passesGate(e *Effect) bool {
	if e.Proc.gate == nil || e.OfGate() || e.Proc.gate.Admit(&e.Op) {
		return true
	}
	e.stage = stageWithheld
	s.CallAfter(refusalDelay, func() { s.answer(e, core.Reply{Outcome: core.Unknown}) })
	return false
}

// isWithheld offers a reply to the gate of its process, and reports whether the gate keeps it.
func (s *Sim) isWithheld(e *Effect) bool {
	p := e.Proc
	if p.gate == nil || e.OfGate() || !p.gate.Withholds(e, &e.reply) {
		return false
	}
	s.removeMovable(e)
	e.stage = stageWithheld
	p.exchange.Now = p.Clock()
	s.takeTurn(p, p.exchange.Start())
	return true
}
