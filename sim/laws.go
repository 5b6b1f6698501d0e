package sim

import (
	"fmt"

	"nova/core"
	"nova/core/law"
	"nova/sim/world"
)

// Laws judges a run while it goes on. Package checks has the laws of Nova.
type Laws interface {
	// EffectSent judges a process that has just sent an effect.
	EffectSent(s *Sim, e *Effect)
	// WorldChanged judges changes of the world, before anything else happens. The op has made them.
	// It is nil if a session has ended and its rows are gone, or if a scene has changed the world.
	WorldChanged(s *Sim, op *core.Op, cs []world.Change)
	// SetStill begins or ends the still phase, in which no row may be written but a clock's.
	SetStill(on bool)
}

// Lawless are laws that nothing breaks.
type Lawless struct{}

func (Lawless) EffectSent(*Sim, *Effect) {}

func (Lawless) WorldChanged(*Sim, *core.Op, []world.Change) {}

func (Lawless) SetStill(bool) {}

// judgeChanges lets the laws judge what has just changed in the world. The op has changed it, or is
// nil.
func (s *Sim) judgeChanges(op *core.Op) {
	if len(s.World.Changes) == 0 {
		return
	}
	s.Count.Changes += int64(len(s.World.Changes))
	s.tellChanges(op)
	s.Laws.WorldChanged(s, op, s.World.Changes)
	s.World.Changes = s.World.Changes[:0]
}

// LandingEffect returns the effect whose changes the laws judge now, or nil if no effect has made
// them.
func (s *Sim) LandingEffect() *Effect { return s.landing }

// BreakLaw says that a law is broken. The first breach ends the run.
func (s *Sim) BreakLaw(l law.Law, format string, args ...any) {
	if s.breach == nil {
		s.breach = &law.Breach{Law: l, What: printable(fmt.Sprintf(format, args...))}
		s.logProcesses()
		s.Logf(nil, "BREACH", "%s", s.breach)
	}
}

// FoundBreach returns the breach that ended the run, or nil.
func (s *Sim) FoundBreach() *law.Breach { return s.breach }

// ReplyListener is what Laws implement that hear each reply before its process does.
type ReplyListener interface {
	ReplyDelivered(e *Effect, r *core.Reply)
}

// NoteListener is what Laws implement that hear each note that a machine counts.
type NoteListener interface {
	NoteCounted(p *Proc, n *core.Note)
}

// Intervene performs a write that no process has sent, and lets the laws judge it.
func (s *Sim) Intervene(op core.Op) {
	r := s.World.Apply(&op, world.When{Now: s.now, Admitted: s.now})
	s.Logf(nil, "outside", "%s -> %s", &op, &r)
	s.judgeChanges(nil)
}
