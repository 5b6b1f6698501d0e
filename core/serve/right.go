package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// right is the star's permission to write to its chain: the chain's head was in state Open
// when it was last read.
type right struct {
	step      rightStep
	call      core.Call
	asked     core.Ms // when the read was sent that is in flight
	confirmed core.Ms // when the last read was sent that found the head open
	want      bool    // something waits for a new confirmation
	lost      bool    // the head is not open any more, and never will be

	// Each confirmation reads the notices beside the head.
	notices noticeReader
	begun   uint64 // confirmations of this epoch that were begun
	passed  uint64 // the last of them that succeeded
}

type rightStep uint8

const (
	rightIdle rightStep = iota
	rightReadHead
	rightAwaitNotices
	rightRest
)

// fresh reports whether a mutation may be sent now. If not, it asks for a confirmation.
func (r *right) fresh(t core.Turn, e *core.Env) bool {
	if !r.lost && !e.Dials.MustConfirm(r.confirmed, t.Now) {
		return true
	}
	r.want = true
	return false
}

// confirm reads the head if somebody wants it, and reports progress. With halt it begins
// no new confirmation. The tails hear which of them a confirmation is good for.
func (r *right) confirm(t core.Turn, e *core.Env, c *protocol.Chain, tails *tails, halt bool) (moved bool) {
	for {
		noticesRead := r.notices.advance(t.Branch(0))
		switch core.AtStep(&t, r.step) {
		case rightIdle:
			if !r.want && !tails.wantRight() || r.lost || halt || !noticesRead {
				return moved
			}
			r.asked, r.step = t.Now, rightReadHead
			tails.rightAsked()
			r.begun, r.notices.step = r.begun+1, noticeReadAny
		case rightReadHead:
			reply, answered := r.call.AwaitFunc(t, func() core.Op { return core.Get(keys.ChainHead(c.Star, c.Epoch)) })
			if !answered {
				return moved
			}
			moved, r.want, r.step = true, false, rightIdle
			head, err := format.DecodeChainHead(reply.Val)
			_, definite := reply.Found()
			switch {
			case reply.Outcome == core.OK && err == nil && head.State == format.ChainOpen:
				r.confirmed = r.asked
				r.step = rightAwaitNotices
			case definite:
				r.lost = true
			default:
				r.want, r.step = true, rightRest
			}
		case rightAwaitNotices:
			if !noticesRead {
				return moved
			}
			if moved = true; r.notices.failed {
				r.want, r.step = true, rightRest
				continue
			}
			r.passed, r.step = r.begun, rightIdle
			tails.rightConfirmed()
		case rightRest:
			if _, answered := r.call.Await(t, core.Wait(t.Now+e.Dials.BackoffFirst)); !answered {
				return moved
			}
			r.step = rightIdle
		}
	}
}

// idle reports whether nothing of the right is in flight.
func (r *right) idle() bool { return !r.call.Sent() && !r.notices.call.Sent() }

// tails is the clients who are told where a stream ends: since they ask, or since their append
// expected another end. Another star may have taken the stream over without this one having
// noticed. So the answer waits for a proof that nobody had, as the client asked: a read of the
// chain's head that was sent afterwards and found the head open. Whoever goes on with a stream
// settles this chain first, and that closes the head.
//
//	confirmed ≤ asked ≤ len(waiting)
type tails struct {
	waiting   core.Results[question] // in order
	asked     int                    // the first ones: a read of the head was sent since they came
	confirmed int                    // the first ones: such a read found the head open
}

// question is a request that waits for the proof.
type question struct {
	Request
	acks  []Ack  // of an append of which every chunk was refused; immutable
	epoch uint64 // in which it was refused
}

func (a *tails) add(r question) { a.waiting.Insert(a.waiting.Len(), r) }

// wantRight reports whether somebody waits for a read of the head that is not sent yet.
func (a *tails) wantRight() bool { return a.confirmed < a.waiting.Len() }

// rightAsked notes that the head is being read.
func (a *tails) rightAsked() { a.asked = a.waiting.Len() }

// rightConfirmed notes that the head was open.
func (a *tails) rightConfirmed() { a.confirmed = a.asked }

// answerTails answers those who have waited for long enough, and reports progress.
func (s *Star) answerTails(now core.Ms) (moved bool) {
	a := &s.tails
	if a.confirmed == 0 {
		return false
	}
	for _, r := range a.waiting.All()[:a.confirmed] {
		stream := s.streams.led(r.Stream)
		switch {
		case r.acks != nil && r.epoch == s.chain.Epoch:
			s.refusals.add(r)
		case r.acks == nil && (stream == nil || !s.right.notices.last.Unchanged(r.Stream, stream.version)):
			s.claims.add(claim{verb: VerbTail, request: r.ID, stream: r.Stream})
		case stream == nil || r.acks != nil: // Or the proof is of another epoch than the refusal: others may have appended in between.
			s.outbox.refuse(r.Request, NotOpen)
		default:
			stream.used = now
			s.outbox.add(Answer{Outcome: Tailed, ID: r.ID, Tail: stream.tail})
		}
	}
	a.waiting.DeleteFirst(a.confirmed)
	a.asked, a.confirmed = a.asked-a.confirmed, 0
	return true
}

// tellRefusal answers an append of which every chunk was refused in an epoch. If a condition did
// not hold, the answer tells where the stream ends, or its token.
func (s *Star) tellRefusal(r refusal, epoch uint64) {
	s.streams.endSessions(r.request.Chunks...)
	if slices.ContainsFunc(r.acks, Ack.tellsState) {
		s.tails.add(question{Request: r.request, acks: r.acks, epoch: epoch})
	} else {
		s.outbox.add(Answer{Outcome: Acked, ID: r.request.ID, Acks: r.acks})
	}
}

// refuseTails answers everybody who waits.
func (s *Star) refuseTails(reason Reason) {
	for _, r := range slices.Concat(s.refusals.waiting, s.tails.waiting.All()) {
		s.outbox.refuse(r.Request, reason)
	}
	s.tails, s.refusals = tails{}, refusalChecks{}
}
