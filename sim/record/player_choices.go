package record

import (
	"nova/core"
	"nova/faults"
	"nova/sim"
)

// FaultFor is what strikes an effect as it lands. A cut for what a turn has noted comes
// after the reply.
func (pl *player) FaultFor(e *sim.Effect) faults.Kind {
	if k := noteOf(e).fate.Fault; k != faults.CutMark {
		return k
	}
	return faults.None
}

// FaultForReply is what strikes a wait, or a take, as it is answered.
func (pl *player) FaultForReply(e *sim.Effect) faults.Kind { return pl.FaultFor(e) }

// CutsAtMark reports whether the process is cut for what its turn has noted.
func (pl *player) CutsAtMark(_ *sim.Proc, e *sim.Effect) bool {
	fate := noteOf(e).fate
	if fate == nil {
		return false
	}
	withinCut := fate.Fault == faults.CutAfter && fate.Mark
	return fate.Fault == faults.CutMark || withinCut
}

// FaultStrikes replays the details of a fault.
func (pl *player) FaultStrikes(_ faults.Kind, e *sim.Effect) (over func()) {
	return pl.sim.Tape().ReplayFrom(noteOf(e).fate.Args)
}

// AdmittedEarly reports whether the request was let in early.
func (pl *player) AdmittedEarly(e *sim.Effect) bool {
	fate := noteOf(e).fate
	return fate != nil && fate.Early
}

// RepliesAtOnce reports whether the reply was delivered at once.
func (pl *player) RepliesAtOnce(e *sim.Effect) bool { return noteOf(e).fate.Reply }

// FateOf returns what became of an effect in flight. An effect that the record does not know
// never lands.
func (pl *player) FateOf(e *sim.Effect) (becomes sim.Fate, over func()) {
	n := noteOf(e)
	n.fate = pl.inFlight[n.id]
	if n.fate == nil {
		return sim.NeverLands, pl.sim.Tape().ReplayFrom(nil)
	}
	return sim.Fate(n.fate.Num), pl.sim.Tape().ReplayFrom(n.fate.Args)
}

// ClockSkew is what the process's clock was ahead.
func (pl *player) ClockSkew(p *sim.Proc) (ahead core.Ms, yes bool) {
	if l := pl.starts[p.ID]; l != nil && l.Skews {
		return l.Skew, true
	}
	return 0, false
}

// RestartAfter is after how long the actor was started again.
func (pl *player) RestartAfter(p *sim.Proc) (after core.Ms, yes bool) {
	if l := pl.restarts[p.ID]; l != nil {
		return core.Ms(l.Num), true
	}
	return 0, false
}

// DelayOf is how long the effect was on its way.
func (pl *player) DelayOf(e *sim.Effect) core.Ms { return core.Ms(pl.delays[noteOf(e).id]) }

// EndWaitEarly is after how long the wait ended, if it ended early.
func (pl *player) EndWaitEarly(e *sim.Effect, _ int) core.Ms {
	if n, ok := pl.nudges[noteOf(e).id]; ok {
		return core.Ms(n)
	}
	return -1
}

// DeletesAfterCut reports whether a client deleted the stream for the end of this process.
func (pl *player) DeletesAfterCut(p *sim.Proc, ask *sim.Request, _ func() bool) (yes bool) {
	for _, a := range pl.deletions[p.ID] {
		if a.Stream == ask.Stream {
			ask.FollowUpAfter, ask.FollowUpSerial, yes = a.FollowUpAfter, a.FollowUpSerial, true
		}
	}
	return yes
}

// CutAtEnd reports whether the star was cut instead of closed.
func (pl *player) CutAtEnd(a sim.Actor) bool { return pl.cutAtEnd[a.Name()] }

// The record knows already what the following methods tell.

// FaultsEnded does nothing.
func (pl *player) FaultsEnded() {}

// ProcessEnded does nothing.
func (pl *player) ProcessEnded(*sim.Proc) {}

// ClientRequests does nothing.
func (pl *player) ClientRequests(*sim.Request) {}
