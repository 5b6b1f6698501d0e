package clients

import (
	"nova/core"
	"nova/core/serve"
	"nova/sim"
)

// tellStarRequest tells the run of a request to a star. Requests of the healed phase are not
// told: in a replay the clients make them again.
func (w *Workload) tellStarRequest(p *sim.Proc, r *serve.Request) {
	if w.stopped {
		return
	}
	s := p.Sim
	x := &sim.Request{Serial: r.ID, Star: p.Actor.Name()}
	switch r.Verb {
	case serve.VerbOpen, serve.VerbTakeOver:
		x.Kind, x.Stream, x.SeqNum = sim.AskOpen.String(), w.makerOf(r.Stream), r.Epoch
	case serve.VerbTail:
		x.Kind, x.Stream = sim.AskTail.String(), w.makerOf(r.Stream)
	case serve.VerbRenew:
		x.Kind = sim.AskRenew.String()
	case serve.VerbClose:
		x.Kind = sim.AskClose.String()
	default:
		x.Kind = sim.AskAppend.String()
		for i := range r.Chunks {
			c := &r.Chunks[i]
			x.Chunks = append(x.Chunks, sim.RequestChunk{Stream: w.makerOf(c.Stream), Count: c.Count, Len: c.Len, Oldest: c.Oldest - s.Now(), Newest: c.Newest - s.Now(), Blob: c.Blob, Terms: c.Terms})
		}
	}
	s.TellRequest(x)
}

// tellVerbRequest tells the run of a request that a client carries out itself. If an earlier
// request has caused this one, the record has both in one line.
func (w *Workload) tellVerbRequest(s *sim.Sim, v *verb) {
	if v.causedBy != nil {
		v.causedBy.FollowUpSerial = w.serial
		return
	}
	a := v.lift
	if a == nil {
		a = &sim.Request{}
	}
	a.Kind, a.Serial, a.Stream, a.Spec, a.SeqNum, a.HoldFor = v.kind.String(), w.serial, w.makerOf(v.stream), v.spec, v.to, v.read.hold
	a.Limit = v.read.limit
	s.TellRequest(a)
}

// makerOf returns the client that made a stream, or "".
func (w *Workload) makerOf(id uint64) string {
	if st := w.byID[id]; st != nil {
		return st.maker
	}
	return ""
}

// liftLater lifts a policy after a while, unless the stream is deleted by then.
func (w *Workload) liftLater(s *sim.Sim, st *streamState, v *verb) {
	lift := v.lift
	s.CallAfter(lift.FollowUpAfter, func() {
		if w.stopped || s.FoundBreach() != nil || st.deleted {
			return
		}
		st.hasPolicy, st.appendsStopped = false, lift.StopsAppends
		s.CallAfter(2*s.Dials.ReadGrace, func() { st.appendsStopped = false })
		w.repeatSerial(lift)
		w.startVerb(s, &verb{kind: sim.AskPolicy, stream: st.id, causedBy: lift})
	})
}

// repeatSerial gives a request that follows from another the serial number that it has in a
// record.
func (w *Workload) repeatSerial(a *sim.Request) {
	if a.FollowUpSerial > 0 {
		w.serial = a.FollowUpSerial - 1
	}
}

// deletionAfterCut returns the request by which a client deletes a stream because the star that
// led it was cut, or nil if no client does.
func (w *Workload) deletionAfterCut(p *sim.Proc, st *streamState) *sim.Request {
	s := p.Sim
	ask := &sim.Request{Kind: sim.AskDelete.String(), Stream: st.maker}
	if !s.Choices.DeletesAfterCut(p, ask, func() bool {
		if !w.deletesMuch || s.Tape().Choose(3) < 2 {
			return false
		}
		ask.FollowUpAfter = core.Ms(s.Tape().Choose(300))
		return true
	}) {
		return nil
	}
	return ask
}
