package serve

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Star is the root machine of the serving side: one star of one storage class. Its host
// sets Name (keys.CheckStar), Class and URL, and steps it until it is done, which is after a
// Close was answered.
//
// A star registers, mints an epoch, and runs: it opens streams, writes the slots of its
// pipeline, absorbs what is committed, and confirms its right to append, all side by side.
// What the epoch cannot give an answer to makes the star roll (roll.go): it goes on with a
// new epoch, and nothing that was submitted is lost or written twice.
type Star struct {
	Name  string
	Class core.Class
	URL   string // where its host serves clients, for other stars to send them on; "": nowhere

	step         starStep
	afterRest    starStep
	call         core.Call
	registration core.Version // star/{star}, as this star wrote it
	mint         Mint

	intake  intake
	outbox  outbox
	closing bool
	closeID uint64 // of the request to close

	// Of the running epoch. The streams go on in the next.
	chain    protocol.Chain
	right    right
	streams  openStreams
	claims   claims
	tails    tails
	refusals refusalChecks
	pipeline pipeline
	absorber absorber
	expiries expiries
	failures failures
	rolling  bool    // the epoch is being given up: nothing new begins
	rolledAt core.Ms // when that began, until the next epoch is minted
	roll     roll
}

type starStep uint8

const (
	starRegister starStep = iota
	starReadRegistration
	starReadDecommission
	starRefuse
	starMintEpoch
	starRun
	starRollMintEpoch
	starRollSettleEpoch
	starRollAcknowledge
	starRollSubmit
	starDeregister
	starReadDeregistration
	starAnswerClose
	starDone
	starRest
)

// starBranch is what a star does in every phase, beside its step.
type starBranch uint8

const (
	starGiveAnswer starBranch = iota
	starTakeRequest
	starAwaitAbsorb
)

// Branches of the star.
const (
	branchOutbox = iota
	branchIntake
	branchTimer
	branchPhase
	branchRight
	branchAbsorb
	branchClaims
	branchExpiries
	branchSettlers = 8 // and one for each settler
	branchRefusals = branchSettlers + maxSettlers
	branchSlots    = 16 // and one for each place in the pipeline
)

// Step advances the star, and reports whether the star is closed.
func (s *Star) Step(t core.Turn, e *core.Env) bool {
	for {
		moved := s.outbox.give(t.Branch(branchOutbox))
		moved = s.takeRequests(t.Branch(branchIntake), e) || moved
		moved = s.absorber.keepTime(t.Branch(branchTimer), e) || moved
		next, ran := s.phase(t.Branch(branchPhase), t, e)
		moved = ran || next != s.step || moved
		s.step = next
		switch {
		case s.step == starDone && len(s.outbox.answers) == 0 && !s.absorber.timer.Sent():
			return true
		case !moved:
			return false
		}
	}
}

// phase takes one step of what the star does on its own. It returns the next step, and
// reports progress within a step.
func (s *Star) phase(t, root core.Turn, e *core.Env) (next starStep, moved bool) {
	switch core.AtStep(&t, s.step) {
	case starRegister, starReadRegistration, starReadDecommission:
		return s.register(t, e), false
	case starRefuse: // Whatever the star is asked, until it is closed.
		if s.closing {
			return starAnswerClose, false
		}
	case starMintEpoch:
		return s.mintEpoch(t, e, starRun), false
	case starRun:
		return s.run(root, e)
	case starRollMintEpoch, starRollSettleEpoch, starRollAcknowledge, starRollSubmit:
		return s.giveUpEpoch(t, root, e), false
	case starDeregister, starReadDeregistration, starAnswerClose:
		return s.close(t, e), false
	case starRest:
		if _, answered := s.call.Await(t, core.Wait(t.Now+e.Dials.BackoffFirst)); answered {
			return s.afterRest, false
		}
	}
	return s.step, false
}

// restThen is the step that waits a little before another.
func (s *Star) restThen(next starStep) starStep {
	s.afterRest = next
	return starRest
}

// register writes the row that says that the star lives. The row of an earlier session is
// waited for, never overwritten.
func (s *Star) register(t core.Turn, e *core.Env) starStep {
	key, registration := keys.Star(s.Name), format.Star{Process: e.Process, Class: s.Class, URL: s.URL}.Encode()
	switch core.AtStep(&t, s.step) {
	case starRegister:
		reply, answered := s.call.AwaitFunc(t, func() core.Op {
			return core.Txn(core.IfMissing(key), core.IfMissing(keys.Decommission(s.Name)), core.PutLeased(key, registration), plan.EnableNotices())
		})
		switch {
		case !answered:
			return starRegister
		case reply.Outcome != core.OK:
			return starReadRegistration
		}
		s.registration = core.Version{Key: key, Rev: reply.Rev}
		return starMintEpoch
	case starReadRegistration:
		reply, answered := s.call.Await(t, core.Get(key))
		switch {
		case !answered:
			return starReadRegistration
		case reply.Outcome == core.OK && reply.Val == registration: // The answer to the write was lost.
			s.registration = reply.Row(key).Version
			return starMintEpoch
		case s.closing:
			return starAnswerClose
		case reply.Outcome == core.Absent:
			return starReadDecommission
		}
	case starReadDecommission: // A name that was decommissioned never serves again.
		reply, answered := s.call.AwaitFunc(t, func() core.Op { return core.Get(keys.Decommission(s.Name)) })
		switch {
		case !answered:
			return starReadDecommission
		case reply.Outcome == core.OK:
			t.NoteOf(core.NoteStarRefused, 1, s.Name)
			s.refuseOpens(Gone)
			s.refuseTails(Gone)
			return starRefuse
		}
	}
	return s.restThen(starRegister)
}

// mintEpoch mints the next epoch, and goes on to a step with it.
func (s *Star) mintEpoch(t core.Turn, e *core.Env, then starStep) starStep {
	v := s.mint.Step(t, e, s.Name, s.Class, s.registration, s.nextStores(e))
	if v == core.Working {
		return s.step
	}
	mint := s.mint
	s.mint = Mint{}
	switch {
	case v == core.Done:
		s.chain, s.right = mint.Chain, right{confirmed: mint.Confirmed, want: true, notices: s.right.notices}
		s.failures.forget(e.Stores.ByClass[s.Class], s.chain.Const.Stores)
		s.rolledAt = 0
		if then == starRun {
			s.beginEpoch()
		}
		return then
	case mint.Lost: // Somebody else may lead the streams by now: begin anew.
		s.abandon()
		s.failures = failures{} // The first chain of a registration shows which stores the star has.
		return starRegister
	}
	return s.restThen(s.step)
}

// beginEpoch empties what the star keeps of its epoch's slots.
func (s *Star) beginEpoch() {
	s.pipeline.begin(&s.chain)
	s.absorber.forget()
}

// run steps what runs side by side on one epoch. It returns the next step, and reports
// progress.
func (s *Star) run(t core.Turn, e *core.Env) (next starStep, moved bool) {
	s.pipeline.advance(t, e, &s.chain, &s.right, &s.streams, s.rolling)
	moved = s.acknowledge(t, e)
	moved = s.runClaims(t, e) || moved
	s.runExpiries(t.Branch(branchExpiries), e)
	absorbed, doubt := s.absorber.advance(t.Branch(branchAbsorb), e, &s.chain, &s.streams, s.closing, s.rolling)
	s.right.want = s.right.want || doubt
	moved = s.right.confirm(t.Branch(branchRight), e, &s.chain, &s.tails, s.rolling) || absorbed || moved
	moved = s.answerTails(t.Now) || moved
	moved = s.checkRefusals(t.Branch(branchRefusals), e) || moved
	switch {
	case !s.rolling && s.mustRoll(t, e):
		s.rolling = true
		s.rolledAt = t.Now
		return starRun, true
	case s.rolling && s.idle():
		s.forgetAppendClaims()
		return starRollMintEpoch, true
	case !s.rolling && s.closing && s.finished():
		s.streams.replace(nil)
		return starDeregister, true
	}
	return starRun, moved
}

// acknowledge answers the appends whose slots are committed, with every slot before them.
// It reports progress.
func (s *Star) acknowledge(t core.Turn, e *core.Env) (moved bool) {
	p := &s.pipeline
	for p.first < p.next {
		slot := p.at(p.first)
		if !slot.deletions.known || !slot.committed(&s.chain) {
			break
		}
		moved = true
		t.Note(core.NoteSlotCommitted, 1)
		s.absorber.add(e, slot.footer())
		s.answerFirst(t, &s.chain, s.absorber.backlog[0].Slot)
	}
	return moved
}

// answerFirst acknowledges the append of the first slot, tells what was refused after it, and
// frees the slot's place. The slots of its chain below the checkpoint are absorbed.
func (s *Star) answerFirst(t core.Turn, c *protocol.Chain, checkpoint uint64) {
	slot := s.pipeline.at(s.pipeline.first)
	answer := slot.answer()
	answer.Place = SlotPlace{Epoch: c.Epoch, Slot: slot.number, Stores: c.Const.Stores, Checkpoint: checkpoint}
	for i, ack := range answer.Acks {
		if ack.Reason == None {
			t.Note(core.NoteAcked, int64(slot.request.Chunks[i].Count))
		}
	}
	slot.deletions.remember(&s.streams, slot.streams)
	taken := 0
	for i := range slot.request.Chunks {
		if reason := slot.acks[i].Reason; reason != None {
			s.streams.endSessions(slot.request.Chunks[i])
			continue
		}
		chunk := &slot.chunks[taken]
		taken++
		if stream := s.streams.find(chunk.Stream); stream != nil {
			stream.tail, stream.tailSession = Tail{Next: chunk.End(), Timestamp: chunk.LastTimestamp}, slot.request.Chunks[i].Session
		}
	}
	s.outbox.add(answer)
	for _, r := range slot.refusals {
		s.tellRefusal(r, c.Epoch)
	}
	s.pipeline.drop()
}

// idle reports whether nothing of the epoch is in flight.
func (s *Star) idle() bool {
	return s.pipeline.idle() && s.right.idle() && s.absorber.idle() && s.claims.idle() && s.expiries.idle() &&
		s.refusals.idle()
}

// finished reports whether everything that was asked for is done and absorbed.
func (s *Star) finished() bool {
	return s.pipeline.first == s.pipeline.next && !s.intake.held && len(s.intake.again) == 0 && s.claims.waiting.Len() == 0 && s.tails.waiting.Len() == 0 && len(s.absorber.backlog) == 0 &&
		len(s.refusals.waiting) == 0 && s.idle()
}
