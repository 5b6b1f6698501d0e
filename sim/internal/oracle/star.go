package oracle

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
)

// star is what a star's process was asked, and what it has said.
type star struct {
	waiting       []*request // not answered yet, in order
	closing       bool
	headReads     int              // reads of the heads of chains that it has sent
	blindAt       uint64           // the last change before a read of one of its own slots brought nothing
	gaveUpAt      uint64           // when it last answered an append as undecided
	claimFailedAt uint64           // the last change before an effect of a claim failed
	leads         map[uint64]*lead // by stream

	// A star may give up its streams after a damaged answer, or if a store does not say what it holds at
	// a slot's key. That excuses the requests that began before these changes.
	damagedUntil, unreadUntil uint64
	damage                    *sim.FaultRecord // the last damaged answer
	minted                    bool             // since it last wrote a slot
}

// endExcuses ends a star's excuses when it first writes to a new epoch.
func (s *star) endExcuses(e *sim.Effect, changes uint64) {
	switch {
	case e.Op.Kind == core.KTxn && writes(&e.Op, "mint/"):
		s.minted = true
	case s.minted && e.Op.Kind == core.KCreate && e.Path.Branch(0) >= firstSlotBranch:
		s.minted, s.damagedUntil, s.unreadUntil = false, min(s.damagedUntil, changes+1), min(s.unreadUntil, changes+1)
	}
}

// firstSlotBranch is the branch of a star from which on each belongs to a slot of its pipeline.
const firstSlotBranch = 16

// lead is what passed between one star and the clients of one stream.
type lead struct {
	opened   *request          // the last open that succeeded, or nil
	since    Call              // from the answer to that open
	sessions map[uint64]*chunk // the last chunk that each session sent
	claimed  bool              // an append or a tail may have claimed the stream
	sent     uint64            // records that clients sent
	decided  uint64            // those of them that were answered

	releasedAt uint64 // the first change after the star last dropped the stream as empty
}

func (s *star) lead(stream uint64) *lead {
	if s.leads == nil {
		s.leads = map[uint64]*lead{}
	}
	return entryOf(s.leads, stream)
}

// request is a request to a star.
type request struct {
	Call
	serve.Request
	malformed bool
	headReads int      // of the star, before the request
	view               // of an open or a question for the tail
	chunks    []*chunk // of an append
}

// view is what was known of a stream as a request was made.
type view struct {
	told int
	lead lead
}

func (o *Oracle) view(p *sim.Proc, stream uint64) view {
	return view{o.stream(stream).told, *o.process(p).lead(stream)}
}

// Asked notes a request to a star.
func (o *Oracle) Asked(p *sim.Proc, r serve.Request) {
	s := o.process(p)
	if s.closing || r.Verb == serve.VerbRenew { // A closing star takes no request; a renewal has no answer.
		return
	}
	q := &request{Call: o.Begin(p), Request: r, view: o.view(p, r.Stream), malformed: isMalformed(&r), headReads: s.headReads}
	for _, earlier := range s.waiting { // An open may join the settlement of an earlier one, and share its fate.
		if isOpen(q.Verb) && isOpen(earlier.Verb) {
			q.failures, q.seen = min(q.failures, earlier.failures), min(q.seen, earlier.seen)
		}
	}
	if r.Verb == serve.VerbTail {
		s.lead(r.Stream).claimed = true
	}
	s.waiting, s.closing = append(s.waiting, q), r.Verb == serve.VerbClose
	if !q.malformed {
		for i := range r.Chunks {
			q.chunks = append(q.chunks, o.submit(p, &r.Chunks[i]))
			q.chunks[i].request, s.lead(r.Chunks[i].Stream).claimed = q, true
		}
	}
}

// Unanswered returns the ID of a request that a star has yet to answer, or false.
func (o *Oracle) Unanswered(p *sim.Proc) (uint64, bool) {
	if waiting := o.process(p).waiting; len(waiting) > 0 {
		return waiting[0].ID, true
	}
	return 0, false
}

// Answered judges the answer of a star.
func (o *Oracle) Answered(p *sim.Proc, a *serve.Answer) {
	o.sim.Count.LawChecks[law.Acked]++
	s := o.process(p)
	i := slices.IndexFunc(s.waiting, func(q *request) bool { return q.ID == a.ID })
	if i < 0 {
		o.sim.BreakLaw(law.Contract, "%s answers request %d, which came after its close", p.Name, a.ID)
		return
	}
	q := s.waiting[i]
	s.waiting = slices.Delete(s.waiting, i, i+1)
	for _, c := range q.chunks {
		s.lead(c.Stream).decided += uint64(c.Count)
	}
	switch {
	case a.Outcome == serve.Failed:
		if !q.mayFail(a.Reason) {
			q.wrong(law.Contract, "request %d (verb %d, stream %d) fails without cause: %s", q.ID, q.Verb, q.Stream, a.Reason)
		}
	case a.Outcome == serve.Acked && q.Verb == serve.VerbAppend && !q.malformed && len(a.Acks) == len(q.chunks):
		q.checkAcks(a)
	case a.Outcome == serve.Opened && isOpen(q.Verb):
		q.checkReclaimed()
		q.checkOpened(a.Tail)
	case a.Outcome == serve.Tailed && q.Verb == serve.VerbTail:
		if !q.wasLive(q.Stream) {
			q.wrong(law.Acked, "stream %d has a tail, and was deleted before the request", q.Stream)
		}
		st := o.stream(q.Stream)
		st.told = max(st.told, q.checkTail(a.Tail, q.told))
	case a.Outcome == serve.Closed && q.Verb == serve.VerbClose:
		q.checkClosed()
	default:
		q.wrong(law.Contract, "request %d (verb %d) gets the answer %s", q.ID, q.Verb, sim.Describe(a))
	}
}

// checkTail checks that a tail is the model's after some number of entries, at least least, and
// returns the number.
func (q *request) checkTail(tail serve.Tail, least int) int {
	st := q.stream(q.Stream)
	n := st.Index(tail.Next)
	if state := st.StateAfter(n); n < least || tail != (serve.Tail{Next: state.Next, Timestamp: state.Timestamp}) {
		q.wrong(law.Acked, "stream %d is said to end at %s; the model went from %s to %s", q.Stream, sim.Describe(tail), sim.Describe(st.StateAfter(least)), sim.Describe(st.Tail()))
	}
	return n
}

// checkOpened judges an open. A star that leads the stream already answers from memory: with the
// appends that are under way, and even if it has lost the stream unawares.
func (q *request) checkOpened(tail serve.Tail) {
	l, st := q.process(q.proc).lead(q.Stream), q.stream(q.Stream)
	least := q.checkClaimed(l.opened == nil && !l.claimed)
	l.opened, l.since = q, q.Begin(q.proc)
	switch underWay := l.sent - q.lead.decided; {
	case underWay == 0:
		q.checkTail(tail, least)
	case !st.IsDeleted() && (tail.Next < st.StateAfter(least).Next || tail.Next > st.Tail().Next+underWay):
		q.wrong(law.Acked, "stream %d is opened at %d; the model went from %s to %s", q.Stream, tail.Next, sim.Describe(st.StateAfter(least)), sim.Describe(st.Tail()))
	}
}

// checkClosed checks that a star has answered everything before it closes.
func (q *request) checkClosed() {
	if id, ok := q.Unanswered(q.proc); ok {
		q.wrong(law.Contract, "the star closes, and has not answered request %d", id)
	}
	if q.process(q.proc).failures == 0 && decoded(q.row(keys.Star(q.proc.Actor.Name())).Val, format.DecodeStar).Process == q.proc.Name {
		q.wrong(law.Contract, "the star closes, and is still registered")
	}
}

// mayFail reports whether a request had a cause to fail.
func (q *request) mayFail(why serve.Reason) bool {
	switch {
	case q.malformed || why == serve.Malformed:
		return q.malformed && why == serve.Malformed
	case q.Verb == serve.VerbAppend:
		return q.mayFailAppend(why)
	case q.Verb == serve.VerbClose:
		return false
	case why == serve.Closing:
		return q.process(q.proc).closing
	case why == serve.Gone:
		return q.row(keys.Decommission(q.proc.Actor.Name())).Rev != 0
	case q.Verb == serve.VerbTail && why == serve.NotOpen:
		return !q.mustLead(q.Stream, &q.view)
	case why == serve.Busy: // Each settler is at work on another chain.
		return len(q.process(q.proc).waiting) >= 4
	case why == serve.Held:
		return q.mayBeHeld()
	case why == serve.Undecided: // A teardown or a decommission may take rows from under a settlement.
		return q.metFailure() || q.deletedEmpty || q.sim.Count.RequestsOf(sim.AskDelete)+q.sim.Count.RequestsOf(sim.AskDecommission) > 0 || q.metDamage()
	case why == serve.Damaged && q.waitsForStream(q.Stream):
		return true
	}
	return q.mayRefuse(q.Stream, why)
}

// mustLead reports whether the star had said that it leads a stream, and nothing has ended that.
func (q *request) mustLead(stream uint64, v *view) bool {
	if v.lead.opened == nil || q.stream(stream).IsDeleted() || q.process(q.proc).lead(stream).releasedAt > v.lead.opened.began {
		return false
	}
	return q.mustHaveClaim(stream, v) && !v.lead.opened.mayHaveAbandoned()
}

// mayHaveAbandoned reports whether the star had a cause to give up all its streams since the
// request: it lost its registration, may have found its chain damaged, or has left a chain whose
// stores did not answer.
func (q *request) mayHaveAbandoned() bool {
	p, name := q.process(q.proc), q.proc.Actor.Name()
	return q.ever(keys.Star(name), isAbsent) || q.began < p.unreadUntil && q.hasRolled() ||
		q.began < p.damagedUntil && q.sim.Cite(sim.StarGaveUp, p.damage) || q.waitsForSlot(keys.StarPrefix(name))
}

// hasRolled reports whether the star has begun another epoch since the request.
func (q *request) hasRolled() bool {
	for class := range core.Class(core.Classes) {
		key := keys.Mint(q.proc.Actor.Name(), class)
		if now := q.row(key).Val; q.ever(key, func(val string) bool { return val != now }) {
			return true
		}
	}
	return false
}
