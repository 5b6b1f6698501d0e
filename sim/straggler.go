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
// leave the last out. With Options.LateCreates it holds for every create.
func (s *Sim) mayStraggle(e *Effect) bool {
	op := &e.Op
	switch {
	case !s.Options.Stragglers || s.Dials.LateSweep == 0 || !op.IsStore() || op.Until < e.sentAt:
		return false
	case s.Options.LateCreates && op.Kind == core.KCreate:
		return true
	}
	return strings.HasPrefix(op.Key, keys.SlotsPrefix) || !s.LosesMetastore() && strings.HasPrefix(op.Key, "data/")
}

// mayStall reports whether an effect creates an object of a backup, the change log or a restore, and may straggle.
func (s *Sim) mayStall(e *Effect) bool {
	return strings.HasPrefix(e.Op.Key, keys.OwnPrefix) && s.mayStraggle(e)
}

// stalls draws whether such a create straggles. Its key goes to every store, and one copy is enough. So
// the first request decides, and all later ones land with it, as in a cluster with one bucket.
func (d *tapeChoices) stalls(e *Effect) bool {
	if !d.mayStall(e) {
		return false
	}
	key := e.Op.Key
	if until, seen := d.stalledKeys[key]; seen {
		return until > d.now
	}
	d.stalledKeys[key] = 0
	if strings.HasPrefix(key, keys.PartsPrefix) || strings.HasPrefix(key, keys.LogsPrefix) { // These are many.
		return d.tape.Chance(1, 48)
	}
	return d.tape.Chance(1, 4)
}

// drawStraggler makes a straggler of half of the writes, and returns in how many ms it lands, or 0.
// The longest time outlasts the life of an object.
func (s *Sim) drawStraggler(e *Effect) core.Ms {
	if !s.mayStall(e) && (!s.mayStraggle(e) || s.tape.Choose(2) == 0) {
		return 0
	}
	after := s.stalledKeys[e.Op.Key] - s.now
	if after <= 0 {
		after = s.Dials.RequestLife + s.drawTimeBelow(int(s.Dials.RequestLife)<<s.tape.Between(2, 4))
	}
	if s.mayStall(e) {
		s.stalledKeys[e.Op.Key] = s.now + after
	}
	s.straggle(e, after)
	return after
}

// ignoreExpiry returns when a store has admitted a write. With Options.NoExpiry a create is always in time.
func (s *Sim) ignoreExpiry(e *Effect, admitted core.Ms) core.Ms {
	if !s.Options.NoExpiry || e.Op.Kind != core.KCreate || admitted <= e.Op.Until {
		return admitted
	}
	if !e.straggles {
		s.straggle(e, 0)
	}
	return e.Op.Until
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
