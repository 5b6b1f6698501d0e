package sim

import (
	"fmt"

	"nova/core"
	"nova/core/guard"
	"nova/core/law"
)

// Auditor is an actor whose processes may run duties. The guard judges their mutations, as in
// production, but refuses none. Its first objection fails the run only if no invariant is violated by
// the end. So the invariants stay an independent judge, and a run is the same with and without the guard.
type Auditor interface {
	// AuditorPath returns the path that an effect has in a duty.Auditor, or false if it is of none.
	AuditorPath(at core.Path) (core.Path, bool)
}

// objection is the guard's first in a run.
type objection struct {
	breach law.Breach
	effect *Effect
	reason string
}

// protected is the invariant that each rule of the guard protects most directly.
var protected = [...]law.Law{
	guard.Compared: law.Watched, guard.Armed: law.Watched, guard.Conserved: law.Acked, guard.Backed: law.Bytes,
	guard.Announced: law.Watched, guard.Dead: law.Reader, guard.Witnessed: law.Reader, guard.Discharged: law.Watched,
	guard.SlotDead: law.Reader, guard.Cursor: law.Cursors, guard.Spared: law.Acked,
}

// StopAtObjection lets the guard's first objection end the run, as soon as that mutation changes the
// world. It is for scenes whose world is known too little for the invariants.
func (s *Sim) StopAtObjection() { s.stopsAtObjection = true }

// guardOf returns the guard that judges an effect, or nil.
func (s *Sim) guardOf(e *Effect) (*guard.Guard, core.Path) {
	p := e.Proc
	a, audits := p.Actor.(Auditor)
	if !audits || s.NoGuard || s.NoLaws || e.OfGate() {
		return nil, e.Path
	}
	at, audits := a.AuditorPath(e.Path)
	if !audits {
		return nil, at
	}
	if p.guard == nil {
		p.guard = guard.New(&p.Env, guard.Options{Midway: p.resumed})
	}
	return p.guard, at
}

func (s *Sim) guardSent(e *Effect) {
	if g, at := s.guardOf(e); g != nil {
		s.noteObjection(g.Sent(e.SentByClock, at, &e.Op), e)
	}
}

func (s *Sim) guardReplied(e *Effect) {
	if g, at := s.guardOf(e); g != nil {
		s.noteObjection(g.Replied(at, &e.reply), e)
	}
}

// GuardTurn shows a guard the turn that an auditor outside the run's processes has just taken.
func (s *Sim) GuardTurn(g *guard.Guard, x *core.Exchange) {
	if s.NoGuard {
		return
	}
	s.noteObjection(g.Replied(x.Event.Path, &x.Event.Reply), nil)
	for i := range x.Effects {
		s.noteObjection(g.Sent(x.Now, x.Effects[i].Path, &x.Effects[i].Op), nil)
	}
}

func (s *Sim) noteObjection(o *guard.Objection, e *Effect) {
	if o == nil || o.Stale || s.objection != nil || s.breach != nil {
		return
	}
	where := "on a copy of the cluster"
	if e != nil {
		where = "in " + e.Proc.Name
	}
	what := fmt.Sprintf("the guard objects to the %s (%s, at %d ms)", o, where, s.now-s.began)
	s.objection = &objection{law.Breach{Law: protected[o.Rule], What: printable(what)}, e, printable(o.String())}
	switch {
	case e == nil && s.trial != nil:
		s.trial.objected = &o.Effect
	case e == nil || s.Watch == nil:
	case e.told != nil:
		e.told.Objection = s.objection.reason
	default: // It may never land.
		event := s.effectEvent(e, "objection", s.objection.reason)
		event.Line, event.Objection = 0, s.objection.reason
		s.tellWatcher(event)
	}
}

// failForObjection makes an objection the breach of a run that has no other.
func (s *Sim) failForObjection() {
	if o := s.objection; o != nil {
		s.BreakLaw(o.breach.Law, "%s", o.breach.What)
	}
}
