package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
)

// intake takes requests, one at a time.
type intake struct {
	call    core.Call
	again   []Request // appends of an epoch that was given up, in order; they get their places before any other; immutable
	held    bool      // request has no place yet: nothing more is taken until it has one
	request Request
	claimed bool   // the append that is next has asked for claims
	claims  int    // those of them that have not ended
	logged  string // see format.Links.Log
}

// takeRequests takes requests and finds each its place, and reports progress. An append
// that the pipeline has no room for is held: so a star slows its clients down.
func (s *Star) takeRequests(t core.Turn, e *core.Env) (moved bool) {
	core.AtStep(&t, starTakeRequest)
	for in := &s.intake; ; {
		if len(in.again) > 0 {
			if s.place(t, e, in.again[0]) {
				in.again, moved = in.again[1:], true
				continue
			}
			if !in.call.Sent() { // Else a request may still come. It is held behind these.
				return moved
			}
		}
		if in.held {
			if !s.place(t, e, in.request) {
				return moved
			}
			in.held, in.request, moved = false, Request{}, true
		}
		if !in.call.Sent() && (s.closing || len(s.outbox.answers) >= maxOutbox) {
			return moved
		}
		reply, answered := in.call.Await(t, core.Take(Queue))
		if !answered {
			return moved
		}
		moved = true
		if reply.Outcome != core.OK {
			continue
		}
		if len(reply.Items) > 0 {
			in.logged = reply.Items[0].Key
		}
		r, err := DecodeRequest(reply.Val)
		if err != nil {
			s.outbox.refuse(r, Malformed)
			continue
		}
		in.held, in.request = true, r
	}
}

// place gives a request its place, and reports whether there is one yet.
func (s *Star) place(t core.Turn, e *core.Env, r Request) bool {
	switch r.Verb {
	case VerbClose:
		s.closing, s.closeID = true, r.ID
	case VerbRenew: // The next mint meets the registration that is gone.
		s.right.lost = true
	case VerbStores:
		s.takeAnswering(t.Now, e, &r)
	case VerbExpire:
		s.expiries.wanted, s.expiries.inUse = true, r.InUse
	case VerbOpen, VerbTakeOver:
		switch {
		case s.step == starRefuse:
			s.outbox.refuse(r, Gone)
		case s.claims.full():
			s.outbox.refuse(r, Busy)
		default:
			s.claims.add(claimOf(&r))
		}
	case VerbTail:
		if s.step == starRefuse {
			s.outbox.refuse(r, Gone)
		} else {
			s.tails.add(question{Request: r})
		}
	case VerbTails:
		for _, tail := range r.Tails {
			s.place(t, e, Request{Verb: VerbTail, ID: tail.ID, Stream: tail.Stream})
		}
	case VerbAppend:
		running := s.step == starRun && !s.rolling
		mayClaim := running || s.rolling
		if (mayClaim || s.streams.leadsAny(r.Chunks)) && (!running || s.pipeline.full() || !s.absorber.room(e)) {
			return false
		}
		if running && len(s.chain.Const.Stores) < e.Dials.MinReplicas {
			s.outbox.refuse(r, FewReplicas)
			s.streams.endSessions(r.Chunks...)
			return true
		}
		if mayClaim && !s.claimForAppend(r.Chunks) {
			return false
		}
		s.submit(t, e, r)
	}
	return true
}

// submit gives an append the next slot. An append of which every chunk is refused gets none. Its
// answer waits until the slots before it are committed: it may tell of records in them, and if
// those are lost, a client was told of records that never were.
func (s *Star) submit(t core.Turn, e *core.Env, r Request) {
	p := &s.pipeline
	links := format.Links{Acked: p.first, Log: s.intake.logged}
	switch slot := s.streams.newSlot(r, s.chain.Epoch, p.next, links, t.Now+e.Dials.Skew); {
	case len(slot.chunks) > 0:
		p.add(slot)
	case p.first == p.next:
		s.tellRefusal(refusal{r, slot.acks}, s.chain.Epoch)
	default:
		last := p.at(p.next - 1)
		last.refusals = append(slices.Clip(last.refusals), refusal{r, slot.acks})
	}
}

// maxOutbox is how many answers may wait before the star takes no more requests.
const maxOutbox = 256

// outbox gives answers to the host, in order.
type outbox struct {
	call    core.Call
	answers []string // that wait; immutable
}

func (o *outbox) add(a Answer) { o.answers = append(slices.Clip(o.answers), a.Encode()) }

// refuse adds the answer to a request of which nothing was done, or is known.
func (o *outbox) refuse(r Request, reason Reason) {
	o.add(Answer{Outcome: Failed, ID: r.ID, Reason: reason})
}

// give gives what waits, and reports progress.
func (o *outbox) give(t core.Turn) (moved bool) {
	core.AtStep(&t, starGiveAnswer)
	for len(o.answers) > 0 {
		if _, answered := o.call.AwaitFunc(t, func() core.Op { return core.Give(Queue, o.answers[0]) }); !answered {
			return moved
		}
		o.answers, moved = o.answers[1:], true
	}
	return moved
}
