package sim

import (
	"nova/core"
	"nova/faults"
)

// CallAt calls f once the true time is t or a little later: time also passes between two moves.
func (s *Sim) CallAt(t core.Ms, f func()) {
	s.lastSerial++
	s.timers.push(timer{max(t, s.now), s.lastSerial, f})
}

// CallAfter calls f after d ms.
func (s *Sim) CallAfter(d core.Ms, f func()) { s.CallAt(s.now+d, f) }

// RunTimers calls the functions of all timers whose time has come.
func (s *Sim) RunTimers() {
	for len(s.timers) > 0 && s.timers[0].at <= s.now {
		s.timers.pop().call()
	}
}

// NextTimer returns the time of the next timer, and false if there is none.
func (s *Sim) NextTimer() (at core.Ms, ok bool) {
	if len(s.timers) == 0 {
		return 0, false
	}
	return s.timers[0].at, true
}

// PassTimeTo lets the true time go on to t, if t is later.
func (s *Sim) PassTimeTo(t core.Ms) { s.now = max(s.now, t) }

// timer is a function to call at a time.
type timer struct {
	at     core.Ms
	serial uint64 // orders timers of the same time: the one that was set first comes first
	call   func()
}

// timers is a heap: the next timer is the first.
type timers []timer

// before reports whether timer i comes before timer j.
func (h timers) before(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].serial < h[j].serial
}

func (h *timers) push(t timer) {
	*h = append(*h, t)
	a := *h
	for i := len(a) - 1; i > 0; {
		up := (i - 1) / 2
		if !a.before(i, up) {
			break
		}
		a[i], a[up] = a[up], a[i]
		i = up
	}
}

func (h *timers) pop() timer {
	a := *h
	top := a[0]
	n := len(a) - 1
	a[0], a[n] = a[n], timer{}
	*h = a[:n]
	for i := 0; ; {
		k := 2*i + 1
		if k >= n {
			break
		}
		if k+1 < n && a.before(k+1, k) {
			k++
		}
		if !a.before(k, i) {
			break
		}
		a[i], a[k] = a[k], a[i]
		i = k
	}
	return top
}

// jumpClock changes the clock of a living process. Every clock can jump within the skew that the
// dials allow, and stays there. The clock of a process whose host checks it
// (Timekeeping.HostChecksClock) can also jump far, for a while.
func (s *Sim) jumpClock(p *Proc) {
	switch {
	case p.isClockWrong(): // A far jump is not over yet.
	case p.timekeeping().HostChecksClock && s.tape.Choose(2) == 1:
		s.jumpFar(p)
	default:
		s.jumpWithinSkew(p)
	}
}

// jumpWithinSkew sets a clock to a time between those of the slowest and the fastest clock.
func (s *Sim) jumpWithinSkew(p *Proc) {
	was, to := p.Skew, s.clocks.Least()+core.Ms(s.tape.Choose(int(s.clocks.Spread())+1))
	if to != was {
		s.countFault(faults.Jump)
	}
	s.setClock(p, to)
	s.Logf(p, "jump", "to %d ms", p.Skew)
}

// jumpFar sets a clock hours or years ahead, or minutes behind, and back after a while. The host
// sends no write meanwhile. Half of the time the clock is right again within aMoment: then the
// process may send, by a clock that is right, what it decided by one that was wrong.
func (s *Sim) jumpFar(p *Proc) {
	far := [...]core.Ms{tenYears, sixHours, -tenMinutes}[s.tape.Choose(3)]
	most := [...]core.Ms{s.Dials.ReadGrace, aMoment}[s.tape.Choose(2)]
	long := 1 + s.drawTimeBelow(int(most))
	s.Logf(p, "jump", "by %d ms, for %d ms", far, long)
	s.countFault(faults.Jump)
	if far < 0 {
		s.CountSituation(ClockBehind)
	}
	s.setClock(p, p.Skew+far)
	s.CallAfter(long, func() {
		s.setClock(p, p.Skew-far)
		if !p.ended {
			s.Logf(p, "jump", "back")
		}
	})
}

// How far clocks jump. Ten years ahead is a clock that nobody has set. Ten minutes are longer than
// everything that a run waits for, and less than Epoch, so that no clock shows a time before 0.
const (
	tenYears   = core.Ms(10 * 365 * 24 * 3_600_000)
	sixHours   = core.Ms(6 * 3_600_000)
	tenMinutes = core.Ms(600_000)
	aMoment    = core.Ms(12)
)

// setClock sets how far a process's clock is ahead of the true time. Each wait whose end the new
// time has passed ends at once. A wait never lasts longer because a clock went back: its
// timer counts the time that was left as it began.
func (s *Sim) setClock(p *Proc, ahead core.Ms) {
	forward := ahead - p.Skew
	if p.Skew = ahead; forward != 0 {
		s.recordOfProcess(ClockJump, p, Forever)
	}
	for _, e := range p.inFlight {
		switch {
		case e.Op.Kind != core.KWait || e.stage != stageWaiting:
		case e.Op.Until <= p.Clock():
			s.answer(e, core.Reply{})
		case forward > hostLooks: // The wait began by a clock that was far behind.
			s.CallAt(e.Op.Until-ahead+hostLooks, func() {
				if e.stage == stageWaiting {
					s.answer(e, core.Reply{})
				}
			})
		}
	}
}

// hostLooks is how often a host in production looks at the clock while a machine waits.
const hostLooks = core.Ms(10_000)

// isClockWrong reports whether a process's clock is off by more than the skew that the dials allow.
func (p *Proc) isClockWrong() bool { return max(p.Skew, -p.Skew) > p.Sim.Dials.Skew }

// isRefusedForClock reports whether the host of an effect's process refuses the effect: the host
// checks the clock, the clock is wrong, and the effect is a write.
func (s *Sim) isRefusedForClock(e *Effect) bool {
	return e.Op.Mutates() && e.Proc.isClockWrong() && e.Proc.timekeeping().HostChecksClock
}
