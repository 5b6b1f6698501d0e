package sim

import (
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/sim/world"
)

// MovableEffects returns the effects that can move now. The caller must not change the list.
func (s *Sim) MovableEffects() []*Effect { return s.movable }

// MoveEffect makes the next move of an effect: the effect lands, or its reply is delivered. A fault
// may strike instead.
func (s *Sim) MoveEffect(e *Effect) {
	s.moves++
	s.Choices.EffectMoves(e)
	if e.stage == stageLanded {
		if e.Proc.paused {
			s.holdReply(e)
			return
		}
		if k := s.faultOfReply(e); k != faults.None {
			s.applyFault(k, e)
			return
		}
		s.deliverReply(e)
		return
	}
	if k := s.Choices.FaultFor(e); k != faults.None {
		s.applyFault(k, e)
		return
	}
	s.landEffect(e)
	switch {
	case s.breach != nil || e.ended:
	case e.Proc.paused:
		s.holdReply(e)
	case s.Choices.RepliesAtOnce(e):
		s.deliverReply(e)
	}
}

// faultOfReply returns the fault that strikes as a reply is about to be delivered, or None. Only
// waits and takes are struck then: they change nothing in the world. All other effects are struck as
// they land.
func (s *Sim) faultOfReply(e *Effect) faults.Kind {
	if e.Op.Kind != core.KWait && e.Op.Kind != core.KTake {
		return faults.None
	}
	return s.Choices.FaultForReply(e)
}

// holdReply keeps a reply until the process's pause ends.
func (s *Sim) holdReply(e *Effect) {
	s.removeMovable(e)
	e.Proc.heldReplies = append(e.Proc.heldReplies, e)
}

// landEffect lets an effect change the world, and keeps the reply for the next move.
func (s *Sim) landEffect(e *Effect) {
	switch e.Op.Kind {
	case core.KGive:
		s.logGive(e)
		if g, ok := e.Proc.Actor.(AnswerListener); ok {
			g.Gave(e.Proc, e.Op.Key, e.Op.Val)
		}
		if s.isBrokenInRun() && s.lastLanding != nil {
			s.lastLanding.Broke = true
		}
		e.stage = stageLanded
	case core.KStage, core.KWait, core.KTake: // These change nothing. KStage is a hint that bytes will soon be read.
		e.stage = stageLanded
	default:
		e.reply = s.applyEffect(e, s.admissionTime(e))
		e.stage = stageLanded
		s.logLanding("land", e, &e.reply)
	}
}

// admissionTime returns when a store has admitted a request that lands now. A store refuses a
// request that it admits after the request's end (NotAfter), but takes up to Dials.Service to
// finish one that it has admitted.
func (s *Sim) admissionTime(e *Effect) core.Ms {
	if !e.Op.IsStore() || !e.Op.Mutates() {
		return s.now
	}
	if e.straggles {
		return e.sentAt
	}
	first := max(e.sentAt, s.now-s.Dials.Service)
	if first < s.now && s.Choices.AdmittedEarly(e) {
		return first
	}
	return s.now
}

// applyEffect performs an operation on the world, lets the laws judge the changes, and returns the
// reply. The effect's process and session may have ended before.
func (s *Sim) applyEffect(e *Effect, admitted core.Ms) core.Reply {
	p, op, held := e.Proc, &e.Op, s.breach == nil
	admitted = s.ignoreExpiry(e, admitted)
	if a, ok := p.Actor.(Isolated); ok {
		r := a.Apply(op, world.When{Now: s.now, Admitted: admitted})
		s.shortenTail(op, &r)
		return r
	}
	if old := p.oldMetastore(); old != nil && op.IsMeta() {
		return old.Apply(op, world.When{Now: s.now, Session: e.session})
	}
	if s.metaDown && op.IsMeta() {
		s.meetOutage(faults.MetaDown, e, "metastore down")
		return core.Reply{Outcome: core.Unknown}
	}
	if b := s.World.Bucket(op.Store); op.IsStore() && b != nil && b.Down {
		s.meetOutage(faults.StoreDown, e, "down "+string(b.Name))
	}
	s.meetHarm(e)
	s.countReap(e)
	r := s.World.Apply(op, world.When{Now: s.now, Admitted: admitted, Session: e.session, Received: e.received})
	if s.World.Contract != nil {
		s.BreakLaw(law.Contract, "%s: %v", p.Name, s.World.Contract)
	}
	if r.Outcome == core.Damaged {
		s.meetCopiedHarm(e)
	}
	if r.Outcome == core.NoSpace {
		s.meetOutage(faults.NoSpace, e, "no space")
	}
	if r.Outcome == core.Refused && !s.faulty && op.Kind == core.KCreate && strings.HasPrefix(op.Key, keys.ManifestsPrefix) {
		s.slowBackups = true
	}
	s.shortenTail(op, &r)
	if !e.OfGate() { // A backup would keep the damage for good.
		s.damageReply(e, &r)
	}
	if op.Kind == core.KFetch && op.Num != core.NoSink {
		s.tellActorOfFetch(p, op, &r)
	}
	if op.Mutates() {
		s.landing = e
		if s.stopsAtObjection && s.objection != nil && s.objection.effect == e {
			s.failForObjection()
		}
		s.judgeChanges(op)
		if held && s.isBrokenInRun() {
			s.culprit = e
		}
		s.landing = nil
	}
	return r
}

// tellActorOfFetch tells the process's actor which bytes a fetch has brought.
func (s *Sim) tellActorOfFetch(p *Proc, op *core.Op, r *core.Reply) {
	f, ok := p.Actor.(FetchListener)
	if !ok {
		return
	}
	var body world.Body
	if r.Outcome == core.OK {
		o := s.World.Bucket(op.Store).Lookup(op.Key)
		body = o.Body.Slice(op.Off, op.Len)
	}
	f.Fetched(p, op, r.Outcome, body)
}

// deliverReply lets the process take a turn with the reply. After a turn that has counted a note,
// the process may be cut (crashpoint.go).
func (s *Sim) deliverReply(e *Effect) {
	if s.isWithheld(e) {
		return
	}
	p := e.Proc
	s.endEffect(e)
	s.Count.Effects++
	s.Count.Outcomes[e.Op.Kind][e.reply.Outcome]++
	e.showFaults()
	s.noteTrouble(e)
	p.noteFailure(e)
	s.guardReplied(e)
	if l, ok := s.Laws.(ReplyListener); ok {
		l.ReplyDelivered(e, &e.reply)
	}
	told := s.logReply(e)
	p.exchange.Now = p.Clock()
	s.turn.next = told
	s.takeTurn(p, p.exchange.Deliver(e.Path, e.reply))
	s.checkResend(e)
	if told != nil {
		told.After, told.Broke = s.processState(p), s.isBrokenInRun()
	}
	if s.cutsAtMark(p, e) {
		s.cutAtMark(p, e)
	}
}
