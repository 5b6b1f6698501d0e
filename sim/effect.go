package sim

import (
	"strconv"

	"nova/core"
	"nova/core/law"
	"nova/sim/world"
)

// Effect is one operation that a process has sent. The effect moves twice. First it lands: the
// world changes. Then its reply is delivered to the process. The other effects may move in between.
type Effect struct {
	Proc        *Proc
	Path        core.Path // which call of the process's machine has sent the effect
	Op          core.Op
	Serial      uint64  // grows from effect to effect
	SentByClock core.Ms // when the effect was sent, by the process's clock

	sentLine   int        // the length of the log as the effect was sent
	sentAt     core.Ms    // when the effect was sent, in true time
	session    string     // of the process at that time
	askedUntil core.Ms    // Op.Until as the machine gave it; a gate may lower it
	step       uint32     // that sent the effect (boundaries.StepNumber); 0: not known
	crashPoint int        // at which the effect was sent: an index of boundaries.CrashPoints, or -1
	stage      stage      // what the next move is
	reply      core.Reply // from stageLanded on

	told      *Event // its landing, if somebody watches
	straggles bool
	met       []sighting  // see meet
	spared    bool        // see sparesRead: another fault can make the effect draw again
	received  *world.Body // of a straggler: the bytes that the store has already, or nil

	movableIndex  int  // in Sim.movable; -1: the effect cannot move now
	inFlightIndex int  // in Proc.inFlight
	ended         bool // the reply was delivered, or the process has ended
	meetsFault    bool // see coincide
	struckByAim   bool // an aim or the tour has struck the effect, and does so only once

	ChooserNote any // kept for Choices; the engine does not look at it
}

// stage says what the next move of an effect is.
type stage uint8

const (
	stageSent     stage = iota // the effect lands
	stageLanded                // the reply is delivered
	stageWithheld              // none yet: a gate keeps the reply
	stageWaiting               // none yet: a wait, a take from an empty queue, or a slow request
)

// HasLanded reports whether the next move is that the reply is delivered.
func (e *Effect) HasLanded() bool { return e.stage == stageLanded }

// CanMove reports whether the effect can move now.
func (e *Effect) CanMove() bool { return e.movableIndex >= 0 }

// Ended reports whether the reply was delivered, or the process has ended.
func (e *Effect) Ended() bool { return e.ended }

// addEffect puts an effect in flight. The step has sent it, or is 0.
func (s *Sim) addEffect(p *Proc, sent *core.Effect, step uint32) {
	crashPoint := s.crashPointOf(p, sent, step)
	for _, o := range p.inFlight {
		if o.Path == sent.Path {
			s.BreakLaw(law.Contract, "%s: %s is in flight at %s already, and now %s", p.Name, &o.Op, sent.Path, &sent.Op)
			return
		}
	}
	s.lastSerial++
	e := s.newEffect()
	*e = Effect{Proc: p, Path: sent.Path, Op: sent.Op, Serial: s.lastSerial, SentByClock: p.Clock(),
		sentAt: s.now, sentLine: s.lines, session: p.session, askedUntil: sent.Op.Until,
		step: step, crashPoint: crashPoint, movableIndex: -1, inFlightIndex: len(p.inFlight)}
	s.Choices.EffectSent(e)
	p.inFlight = append(p.inFlight, e)
	s.guardSent(e)
	s.Laws.EffectSent(s, e)
	s.Count.Ops[e.Op.Kind]++
	s.countFullTxn(&e.Op)
	if !s.passesGate(e) {
		return
	}
	switch e.Op.Kind {
	case core.KWait:
		s.beginWait(e)
	case core.KTake:
		s.takeRequest(e)
	case core.KGive, core.KStage:
		s.addMovable(e)
	default:
		s.sendEffect(e)
	}
}

// newEffect returns an empty effect. Memory is taken for many at once, because a run sends
// thousands of effects, and most have ended soon.
func (s *Sim) newEffect() *Effect {
	if len(s.unusedEffects) == 0 {
		s.unusedEffects = make([]Effect, 32)
	}
	e := &s.unusedEffects[0]
	s.unusedEffects = s.unusedEffects[1:]
	return e
}

// beginWait lets a wait end when the process's clock says so. Some waits end early, as they do in production when the host has news for the machine.
func (s *Sim) beginWait(e *Effect) {
	e.stage = stageWaiting
	until := e.Op.Until - e.Proc.Skew
	if d := s.Choices.EndWaitEarly(e, int(until-s.now)); d >= 0 {
		until = s.now + d
	}
	s.CallAt(until, func() {
		if e.stage == stageWaiting { // The wait has not ended yet, by a clock that jumped (setClock).
			s.answer(e, core.Reply{})
		}
	})
}

// takeRequest answers a take with the next request of its queue, as soon as there is one.
func (s *Sim) takeRequest(e *Effect) {
	if e.Op.Key == core.SpaceQueue {
		s.answer(e, core.Reply{Val: s.Space().Encode()})
		return
	}
	if f, ok := e.Proc.Actor.(FloorSource); ok && e.Op.Key == core.FloorQueue {
		s.answer(e, core.Reply{Val: strconv.FormatInt(f.Floor(e.Proc), 10)})
		return
	}
	q := e.Proc.queue(e.Op.Key)
	if len(q.requests) == 0 {
		e.stage = stageWaiting
		q.takers = append(q.takers, e)
		return
	}
	val := q.requests[0]
	q.requests = append(q.requests[:0:0], q.requests[1:]...)
	s.answer(e, core.Reply{Val: val})
}

// sendEffect sends an operation to a store or to the metastore. The effect can land at once, or
// after a delay.
func (s *Sim) sendEffect(e *Effect) {
	if s.isRefusedForClock(e) {
		s.answer(e, core.Reply{Outcome: core.Refused, Val: "the clocks disagree"})
		return
	}
	d := s.Choices.DelayOf(e)
	if d > 0 {
		s.recordOfEffect(SlowRequest, e, d)
	}
	if d = max(d, s.lastingLatency(&e.Op)); d > 0 {
		e.stage = stageWaiting
		s.CallAfter(d, func() {
			if !e.ended {
				e.stage = stageSent
				s.addMovable(e)
			}
		})
		return
	}
	s.addMovable(e)
}

// answer gives an effect its reply. The next move delivers the reply.
func (s *Sim) answer(e *Effect, r core.Reply) {
	if e.ended {
		return
	}
	e.reply, e.stage = r, stageLanded
	s.addMovable(e)
}

// addMovable adds an effect to those that can move. While the process is paused, no reply can be
// delivered to it: such an effect is kept for the end of the pause. Effects that have not landed
// go on.
func (s *Sim) addMovable(e *Effect) {
	if e.ended || e.movableIndex >= 0 {
		return
	}
	if e.Proc.paused && e.stage == stageLanded {
		e.Proc.heldReplies = append(e.Proc.heldReplies, e)
		return
	}
	e.movableIndex = len(s.movable)
	s.movable = append(s.movable, e)
}

// removeMovable removes an effect from those that can move.
func (s *Sim) removeMovable(e *Effect) {
	if e.movableIndex < 0 {
		return
	}
	last := s.movable[len(s.movable)-1]
	s.movable[e.movableIndex] = last
	last.movableIndex = e.movableIndex
	s.movable[len(s.movable)-1] = nil
	s.movable = s.movable[:len(s.movable)-1]
	e.movableIndex = -1
}

// endEffect ends an effect, and removes it from its process.
func (s *Sim) endEffect(e *Effect) {
	s.removeMovable(e)
	e.ended = true
	p := e.Proc
	last := p.inFlight[len(p.inFlight)-1]
	p.inFlight[e.inFlightIndex] = last
	last.inFlightIndex = e.inFlightIndex
	p.inFlight[len(p.inFlight)-1] = nil
	p.inFlight = p.inFlight[:len(p.inFlight)-1]
}
