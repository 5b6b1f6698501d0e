package sim

import (
	"strings"

	"nova/core"
	"nova/core/keys"
)

// A straggler is a write that its store admitted as it was sent, and that lands after every
// request lifetime. Runs have stragglers by Options.Stragglers, if Dials.LateSweep is set.

// Straggles reports whether the effect is a straggler.
func (e *Effect) Straggles() bool { return e.straggles }

// mayStraggle reports whether an effect writes a slot, a fence or a settled object. Runs with restores
// leave the last out: a restore can lose its intent (docs/decisions/0120-stragglers.md).
func (s *Sim) mayStraggle(e *Effect) bool {
	op := &e.Op
	return s.Options.Stragglers && s.Dials.LateSweep > 0 && op.IsStore() && op.Until >= e.sentAt &&
		(strings.HasPrefix(op.Key, keys.SlotsPrefix) || !s.LosesMetastore() && strings.HasPrefix(op.Key, "data/"))
}

// drawStraggler makes a straggler of half of the writes, and returns in how many ms it lands, or 0.
// The longest time outlasts the life of an object.
func (s *Sim) drawStraggler(e *Effect) core.Ms {
	if !s.mayStraggle(e) || s.tape.Choose(2) == 0 {
		return 0
	}
	after := s.Dials.RequestLife + s.drawTimeBelow(int(s.Dials.RequestLife)<<s.tape.Between(2, 4))
	s.straggle(e, after)
	return after
}

func (s *Sim) straggle(e *Effect, after core.Ms) {
	e.straggles, e.received = true, s.World.Receive(&e.Op)
	s.recordOfEffect(Straggler, e, after)
	s.lastStraggler = max(s.lastStraggler, s.now+after)
}

// suspend stops a process in the middle of its writes, as a hypervisor does. They land and are
// answered when it resumes, after others have settled its chain and removed the fences.
func (s *Sim) suspend(p *Proc) {
	long := 2*s.Dials.RequestLife + s.drawTimeBelow(int(2*s.Dials.RequestLife))
	p.paused, p.hostKeepsSession = true, false
	p.pauses++
	s.recordOfProcess(Pause, p, long)
	s.Logf(p, "pause", "for %d ms", long)
	for _, e := range p.inFlight {
		if e.stage == stageSent && s.mayStraggle(e) {
			s.straggle(e, long)
			s.moveAfter(e, long)
		}
	}
	s.CallAfter(long, func() { s.continueProcess(p) })
}

// answerLateWrite answers a write of which a request lands later. A host hedges slots and fences,
// so another copy may land now and be answered. Or the host is suspended, and so does not time out.
func (s *Sim) answerLateWrite(e *Effect) {
	reply := core.Reply{Outcome: core.Unknown}
	if s.mayStraggle(e) && strings.HasPrefix(e.Op.Key, keys.SlotsPrefix) && s.tape.Choose(2) == 1 {
		if !e.Proc.paused && s.tape.Choose(2) == 1 {
			s.suspend(e.Proc)
			return
		}
		r := s.applyEffect(e, s.now)
		if s.logLanding("land", e, &r); r.Outcome != core.Refused {
			reply = r
		}
	}
	s.landLater(e)
	s.answer(e, reply)
}
