package sim

import "nova/core"

// pauseProcess lets the effect's process stand still for a while. Its effects still land, and their
// replies are delivered when the pause ends. In one pause of four the host keeps the process's
// session alive; otherwise the session may end meanwhile.
func (s *Sim) pauseProcess(e *Effect) {
	p := e.Proc
	if p.paused {
		return
	}
	long := 1 + s.drawTimeBelow(int(2*s.Dials.RequestLife))
	if s.tape.Choose(3) == 2 {
		long += s.Dials.ReadGrace
	}
	p.paused = true
	p.pauses++
	s.recordOfProcess(Pause, p, long)
	s.Logf(p, "pause", "for %d ms", long)
	s.delayWrites(p)
	p.hostKeepsSession = s.tape.Choose(4) == 3
	s.CallAfter(long, func() { s.continueProcess(p) })
}

// continueProcess ends the pause of a process. The replies that were held can be delivered now.
func (s *Sim) continueProcess(p *Proc) {
	if !p.paused || p.ended {
		return
	}
	p.paused = false
	s.Logf(p, "resume", "")
	held := p.heldReplies
	p.heldReplies = nil
	for _, e := range held {
		s.addMovable(e)
	}
}

// delayWrites delays the writes that a process has in flight, or, half of the time, does nothing.
// The process is about to stand still or to lose its session. A write is most dangerous if it lands
// after others have concluded that its sender is dead.
func (s *Sim) delayWrites(p *Proc) {
	if s.tape.Choose(2) == 0 {
		return
	}
	for _, e := range append([]*Effect(nil), p.inFlight...) {
		if left := s.timeLeftToLand(&e.Op, e.sentAt); e.stage == stageSent && e.movableIndex >= 0 && e.Op.Mutates() {
			s.delayEffect(e, left)
		}
	}
}

// delayEffect lets an effect land later: at most so many ms from now, unless it straggles.
func (s *Sim) delayEffect(e *Effect, most int) {
	if most < 1 {
		return
	}
	after := s.drawStraggler(e)
	if after == 0 {
		after = 1 + s.drawTimeBelow(most)
		s.recordOfEffect(SlowRequest, e, after)
	}
	s.moveAfter(e, after)
}

// moveAfter holds an effect back for so many ms.
func (s *Sim) moveAfter(e *Effect, after core.Ms) {
	s.removeMovable(e)
	e.stage = stageWaiting
	s.CallAfter(after, func() {
		if !e.ended {
			e.stage = stageSent
			s.addMovable(e)
		}
	})
}

// landLater lets an effect land as late as it may, or earlier, whether its process lives then or
// not. Nobody gets the reply. The time counts from now, as if the request left its host only now.
func (s *Sim) landLater(e *Effect) {
	op := &e.Op
	left := s.timeLeftToLand(op, s.now)
	if left < 1 {
		return
	}
	after := s.drawStraggler(e)
	if after == 0 {
		after = 1 + s.drawTimeBelow(left)
	}
	s.CallAfter(after, func() {
		if s.breach != nil {
			return
		}
		admitted := max(e.sentAt, s.now-s.Dials.Service)
		if op.Until > 0 {
			admitted = min(admitted, op.Until)
		}
		r := s.applyEffect(e, admitted)
		s.Count.LandedLate++
		s.logLanding("late", e, &r)
	})
}

// timeLeftToLand returns for how many ms from now an effect may still land that was sent at a time.
//
// A store admits no request after its end (NotAfter, here op.Until), and finishes an admitted one
// within Dials.Service. Any other request lands within Dials.RequestLife.
func (s *Sim) timeLeftToLand(op *core.Op, sentAt core.Ms) int {
	if op.IsStore() && op.Until > 0 {
		// A wrong clock may have dated the end too late: then the sender's host gives the request
		// up by its timer.
		return int(min(op.Until+s.Dials.Service, sentAt+s.Dials.RequestLife+s.Dials.Skew) - s.now)
	}
	if op.Kind == core.KFetch { // A reader gives up earlier.
		return int(sentAt + s.Dials.Service - s.now)
	}
	return int(sentAt + s.Dials.RequestLife - s.now)
}

// drawTimeBelow draws a time below a bound. One draw of three is close to the bound, because
// mistakes about a bound show there.
func (s *Sim) drawTimeBelow(bound int) core.Ms {
	x := s.tape.Choose(bound + bound/2)
	if x >= bound {
		x = bound - 1 - (x-bound)/8
	}
	return core.Ms(x)
}
