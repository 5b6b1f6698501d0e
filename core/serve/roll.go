package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/protocol"
)

// roll is what a star carries from an epoch that it gives up to the next.
type roll struct {
	old        protocol.Chain // the epoch that is given up; Epoch 0: not known yet
	settlement protocol.Settlement
	cut        uint64    // of the old epoch's slots, those below the cut stand
	submit     []Request // appends of slots at or above the cut, in order; immutable
}

// mustRoll reports whether the epoch has to be given up: the right is lost, a replica got
// no answer or met something else, or what is committed cannot be absorbed.
func (s *Star) mustRoll(t core.Turn, e *core.Env) bool {
	must := s.right.lost || s.absorber.broken
	for k := s.pipeline.first; k < s.pipeline.next; k++ {
		slot := s.pipeline.at(k)
		for i, store := range s.chain.Const.Stores {
			switch slot.replicas[i].step {
			case replicaFailed:
				s.failures.add(e.Stores.ByClass[s.Class], store, t.Now)
				must = true
			case replicaFenced, replicaForeign:
				must = true
			}
		}
	}
	return must
}

// giveUpEpoch goes on with a new epoch. Nothing of the old one is in flight.
func (s *Star) giveUpEpoch(t, root core.Turn, e *core.Env) starStep {
	r, p := &s.roll, &s.pipeline
	switch core.AtStep(&t, s.step) {
	case starRollMintEpoch: // 1. Mint a new epoch, without a store that did not answer.
		if s.absorber.broken { // The settlement would fail as well: the old epoch's marker is parked, and the rest goes on.
			s.failures.forget(e.Stores.ByClass[s.Class], s.nextStores(e)) // Only the pending slots show which stores work.
			s.abandon()
			return starMintEpoch
		}
		if r.old.Epoch == 0 {
			r.old = s.chain
		}
		return s.mintEpoch(t, e, starRollSettleEpoch)
	case starRollSettleEpoch: // 2. Settle the old one: only the published cut says what was committed.
		r.settlement.Committed = p.first
		v := r.settlement.Step(t, e, s.Name, r.old.Epoch, false)
		if v == core.Working {
			return starRollSettleEpoch
		}
		state, cut, silent := r.settlement.State, r.settlement.Cut, r.settlement.Silent
		r.settlement = protocol.Settlement{}
		switch {
		case v == core.Again && silent && s.hasOtherStore(&r.old):
			// Only the streams of the old epoch need its cut. Each waits for it at its next open.
			s.abandon()
			s.beginEpoch()
			return starRun
		case v == core.Again:
			return s.restThen(starRollSettleEpoch)
		case v == core.Broken:
			s.abandon()
			s.beginEpoch()
			return starRun
		case state < format.ChainCut: // The epoch's record is gone: nobody can say any more.
			s.failAppends()
			return starRollSubmit
		}
		r.cut = min(cut, p.next)
		for k := p.first; k < r.cut; k++ {
			p.at(k).lookAgain(&r.old)
		}
		return starRollAcknowledge
	case starRollAcknowledge: // 3. Acknowledge what lies below the cut.
		if !s.acknowledgeBelowCut(root, e) {
			return starRollAcknowledge
		}
		if p.first < r.cut { // This slot is another's, or has too few replicas: nobody can say what became of the append, or of those after it.
			s.failAppends()
		}
		for ; p.first < p.next; p.drop() {
			slot := p.at(p.first)
			r.submit = append(slices.Clip(r.submit), slot.request)
			for _, refused := range slot.refusals {
				r.submit = append(r.submit, refused.request)
			}
		}
		return starRollSubmit
	case starRollSubmit: // 4. Submit the rest again, in order: the sequence numbers come out the same. What was refused may fit now, so that not everything has room at once.
		s.streams.unclaim()
		s.beginEpoch()
		s.intake.again = slices.Concat(r.submit, s.intake.again)
		s.roll, s.rolling = roll{}, false
	}
	return starRun
}

// acknowledgeBelowCut acknowledges the slots below the cut, in order, up to the first that
// is not the star's own. It reports whether every slot has been looked at.
//
// What stands below the cut is absorbed, whoever wrote it: another cluster that shares the
// bucket may have been there first.
func (s *Star) acknowledgeBelowCut(root core.Turn, e *core.Env) bool {
	r, p := &s.roll, &s.pipeline
	all := true
	for k := p.first; k < r.cut; k++ {
		slot, t := p.at(k), p.turn(root, k)
		slot.store(t, e, &r.old, &s.right, false)
		slot.deletions.blind = false
		slot.deletions.find(t.Branch(branchLooks), e, slot.streams, false)
		all = all && slot.deletions.known && slot.idle()
	}
	for all && p.first < r.cut && p.at(p.first).own(&r.old) && p.at(p.first).standing(&r.old) >= e.Dials.MinReplicas {
		s.answerFirst(root, &r.old, r.cut)
	}
	return all
}

// lookAgain has every replica looked at that is not known to be the star's own: the
// settlement adopted the slot from one of them. If one is known, a store that gives no
// answer is asked only once.
func (s *pendingSlot) lookAgain(c *protocol.Chain) {
	tries := uint8(0)
	for i := range c.Const.Stores {
		if s.replicas[i].step == replicaStands {
			tries = putTries - 1
		}
	}
	for i := range c.Const.Stores {
		if s.replicas[i].step != replicaStands {
			s.replicas[i] = replica{step: replicaReadTail, tries: tries}
		}
	}
}

// own reports whether the star's slot stands, and beside it nothing but a fence: a reader
// takes any replica that is a slot.
func (s *pendingSlot) own(c *protocol.Chain) bool {
	found := false
	for i := range c.Const.Stores {
		switch s.replicas[i].step {
		case replicaStands:
			found = true
		case replicaForeign:
			return false
		}
	}
	return found
}

// failAppends answers every append that is not decided: nobody knows what became of it.
func (s *Star) failAppends() {
	for p := &s.pipeline; p.first < p.next; p.drop() {
		slot := p.at(p.first)
		s.outbox.refuse(slot.request, Undecided)
		s.streams.endSessions(slot.request.Chunks...)
		for _, refused := range slot.refusals { // Nothing of them was sent: another star may take them.
			s.outbox.refuse(refused.request, NotOpen)
			s.streams.endSessions(refused.request.Chunks...)
		}
	}
	for _, request := range s.roll.submit {
		s.outbox.refuse(request, Undecided)
	}
	s.roll.submit = nil
}

// abandon gives up everything that the star leads, and clients open their streams again.
// Slots that were sent may stand: whoever settles the epoch later adopts them.
func (s *Star) abandon() {
	s.failAppends()
	s.streams.replace(nil)
	s.absorber.forget()
	s.roll, s.rolling = roll{}, false
}
