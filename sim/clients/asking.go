package clients

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
)

func (w *Workload) create(s *sim.Sim) {
	live := 0
	for _, st := range w.streams {
		if !st.deleted {
			live++
		}
	}
	if live >= w.profile.streams {
		w.append(s)
		return
	}
	s.CountRequest(sim.AskCreate)
	t := s.Tape()
	spec := serve.Spec{Bucket: bucketNames[t.Choose(len(bucketNames))], Name: streamName(t.Choose(w.profile.names)), Class: core.Class(t.Choose(core.Classes))}
	if w.hasBasin && t.Chance(3, 4) {
		spec.Bucket = basinName
	}
	if w.profile.aging || t.Choose(3) == 2 {
		spec.MaxAge = w.age(s)
	}
	spec.DeleteOnEmpty = drawDeleteOnEmpty(s)
	w.startVerb(s, &verb{kind: sim.AskCreate, spec: specOrEdges(s, spec), to: drawTogether(s)})
}

// age draws an age policy of seconds, so that records become too old during the run.
func (w *Workload) age(s *sim.Sim) core.Ms {
	if w.profile.aging { // what is left of an object has to outlive the probe
		return s.Dials.ReadGrace + core.Ms(1000+s.Tape().Choose(9000))
	}
	return core.Ms(200+s.Tape().Choose(200)) << s.Tape().Choose(5)
}

func (w *Workload) open(s *sim.Sim) {
	p, st := w.star(s), w.stream(s)
	if st.leader != nil && st != w.subject.stream && s.Tape().Choose(4) < 3 {
		st = w.streams[s.Tape().Choose(len(w.streams))] // rather one that nobody leads
	}
	if p == nil {
		return
	}
	s.CountRequest(sim.AskOpen)
	w.askStar(p, openRequest(st.id, suspectedEpoch(s, st.id)), &request{stream: st})
}

// append sends chunks of one to three streams in one request.
func (w *Workload) append(s *sim.Sim) {
	t := s.Tape()
	p := w.star(s)
	if p == nil {
		return
	}
	if t.Chance(1, 48) {
		w.oddRequest(s, p)
		return
	}
	var led []*streamState
	for _, st := range w.streams {
		if st.leader == p && !st.appendsStopped && s.Now() >= st.restsUntil && (!st.deleted || t.Choose(4) == 3) {
			led = append(led, st)
		}
	}
	if len(led) == 0 {
		st := w.stream(s)
		if t.Choose(4) > 0 { // it is being opened, or another leads it
			return
		}
		s.CountRequest(sim.AskOpen)
		w.askStar(p, serve.Request{Verb: serve.VerbOpen, Stream: st.id}, &request{stream: st})
		return
	}
	if slices.Contains(led, w.subject.stream) {
		led = []*streamState{w.subject.stream}
	}
	w.appendTo(s, p, led)
}

// appendTo appends to some of the streams that a star leads.
func (w *Workload) appendTo(s *sim.Sim, p *sim.Proc, led []*streamState) {
	t := s.Tape()
	s.CountRequest(sim.AskAppend)
	r := serve.Request{Verb: serve.VerbAppend}
	a := &request{}
	for range 1 + t.Choose(w.profile.bundle) {
		st := led[t.Choose(len(led))]
		w.recent = st
		size := int64(1 + t.Choose(w.profile.size))
		if t.Choose(12) == 11 || w.profile.fat && t.Choose(2) == 1 {
			size = s.Dials.PartMin - 4 + int64(t.Choose(int(s.Dials.PartMax-s.Dials.PartMin)))
		}
		c := w.ledger.Submit(st.id, orEdge(s, 2048, uint32(1+t.Choose(4)), math.MaxUint32), size)
		oldest, newest := w.recordTimes(s, st)
		c.Terms = w.terms(s, st, c.Count)
		abandonSometimes(s, st, c)
		a.chunks = append(a.chunks, c)
		r.Chunks = append(r.Chunks, serve.AppendChunk{Stream: st.id, Count: c.Count, CRC: c.CRC, Len: c.Len, Blob: c.Blob, Oldest: oldest, Newest: newest, Terms: c.Terms})
	}
	w.askStar(p, r, a)
	w.restAfterBurst(s, w.recent)
}

// tail asks a star where a stream ends: the one that leads it, the one that did before, or any.
// At times it asks none.
func (w *Workload) tail(s *sim.Sim) {
	if s.Tape().Chance(1, 3) {
		w.findEnd(s)
		return
	}
	p, st := w.star(s), w.stream(s)
	switch t := s.Tape().Choose(4); {
	case t < 2 && st.leader != nil:
		p = st.leader
	case t == 2 && st.former != nil:
		p = st.former
	}
	if p == nil || !p.Alive() {
		return
	}
	s.CountRequest(sim.AskTail)
	if s.Options.AllInputs && s.Tape().Chance(1, 3) {
		w.askTails(p, st, s.Tape().Between(1, 4))
		return
	}
	w.askTail(s, p, st)
}

// askTails asks in one request for the tails of n streams: one, and those that were made after it.
func (w *Workload) askTails(p *sim.Proc, st *streamState, n int) {
	if w.unanswered[p] >= mostAsked {
		return
	}
	p.Sim.TellRequest(&sim.Request{Kind: sim.AskTail.String(), Serial: w.serial + 1, Star: p.Actor.Name(), Stream: st.maker, Part: n})
	all, first := serve.Request{Verb: serve.VerbTails}, slices.Index(w.streams, st)
	for i := range n {
		if i > 0 && first >= 0 {
			st = w.streams[(first+i)%len(w.streams)]
		}
		r := serve.Request{Verb: serve.VerbTail, Stream: st.id}
		w.awaitAnswer(p, &r, &request{stream: st})
		all.Tails = append(all.Tails, serve.TailRequest{ID: r.ID, Stream: st.id})
	}
	p.PushRequest(serve.Queue, all.Encode())
}

func (w *Workload) askTail(s *sim.Sim, p *sim.Proc, st *streamState) {
	w.askStar(p, serve.Request{Verb: serve.VerbTail, Stream: st.id}, &request{stream: st})
}

func (w *Workload) trim(s *sim.Sim) {
	st := w.stream(s)
	as := w.ledger.Acked(st.id)
	s.CountRequest(sim.AskTrim)
	if w.profile.aging {
		as = as[len(as)*3/4:]
	}
	to := w.seqNumOrEdge(s, 6, st, anyRecord(s, as))
	if w.profile.keeps {
		to = intoOldestObject(s, st)
	}
	w.startVerb(s, &verb{kind: sim.AskTrim, stream: st.id, to: to})
}

func (w *Workload) delete(s *sim.Sim) {
	st := w.stream(s)
	if w.deletesMuch {
		if x := w.rewritten(s); x != nil {
			st = x
		}
	}
	w.deleteStream(s, st)
}

func (w *Workload) deleteStream(s *sim.Sim, st *streamState) {
	s.CountRequest(sim.AskDelete)
	st.deleted = true
	w.startVerb(s, &verb{kind: sim.AskDelete, stream: st.id})
}

// rewritten draws a stream for which an intent stands: it is being rewritten. It returns nil if
// there is none.
func (w *Workload) rewritten(s *sim.Sim) *streamState {
	var of []*streamState
	s.World.Meta.Range("due/orphan/", "due/orphan0", func(r core.Row) bool {
		d, err := keys.ParseDue(r.Key)
		o, err2 := keys.ParseSettled(d.Object)
		if err == nil && err2 == nil && !o.HasInc {
			if st := w.byID[o.Stream]; st != nil && !st.deleted {
				of = append(of, st)
			}
		}
		return true
	})
	if len(of) == 0 {
		return nil
	}
	return of[s.Tape().Choose(len(of))]
}

func (w *Workload) policy(s *sim.Sim) {
	st := w.stream(s)
	if w.configureSometimes(s, st) {
		return
	}
	if (w.profile.keeps || w.profile.aging && st.hasPolicy) && s.Tape().Choose(8) < 7 {
		return // a policy that is always new never comes to its first pass
	}
	s.CountRequest(sim.AskPolicy)
	age := core.Ms(0)
	if !st.hasPolicy || s.Tape().Choose(3) == 2 {
		age = w.age(s)
	}
	st.hasPolicy = age > 0
	v := &verb{kind: sim.AskPolicy, stream: st.id, spec: serve.Spec{MaxAge: ageOrEdge(s, age), Timestamps: drawTimestamps(s)}}
	if s.Options.AllInputs && s.Tape().Chance(2, 3) {
		v.spec.Change = serve.SetMaxAge | [...]serve.Settings{0, serve.SetTimestamps, serve.SetTimestampMode, serve.SetUncapped}[s.Tape().Choose(4)]
		v.spec.Timestamps = format.Timestamps{Mode: orEdge(s, 2, format.ClientRequire, format.Arrival), Uncapped: s.Tape().Chance(1, 2)}
	}
	if age > 0 && !w.profile.aging && s.Tape().Choose(4) < 3 {
		// This is to make work for a GC: the retention lets half of an object expire. Then the
		// policy is lifted, so that the other half stays, and appends stop, so that no tail-fill
		// replaces the object.
		v.lift = &sim.Request{StopsAppends: s.Tape().Choose(4) < 3}
		v.lift.FollowUpAfter = age + s.Dials.PollEvery + core.Ms(s.Tape().Choose(900))
		w.liftLater(s, st, v)
	}
	w.startVerb(s, v)
}

// read makes a read plan at once, without a process. usePlan uses it at any time before its
// end.
func (w *Workload) read(s *sim.Sim) {
	s.CountRequest(sim.AskRead)
	id := w.stream(s).id
	w.keepPlan(s, id, makePlan(s, id))
}

// keepPlan keeps a plan until its time is over.
func (w *Workload) keepPlan(s *sim.Sim, id uint64, p *plan) {
	w.planCount++
	s.TellRequest(&sim.Request{Kind: sim.AskRead.String(), Serial: w.planCount, Stream: w.makerOf(id)})
	if p != nil && len(p.parts) > 0 {
		p.number = w.planCount
		w.plans = append(w.plans, p)
		s.CallAfter(s.Dials.PlanTTL, func() { w.lastUse(s, p) })
	}
}

// planNumbered returns a plan whose time is not over, or nil.
func (w *Workload) planNumbered(n uint64) *plan {
	for _, p := range w.plans {
		if p.number == n {
			return p
		}
	}
	return nil
}

// fetch uses one part of a plan.
func (w *Workload) fetch(s *sim.Sim, p *plan, part int) {
	s.TellRequest(&sim.Request{Kind: sim.AskFetch.String(), Serial: p.number, Part: part})
	p.use(s, w.ledger, &p.parts[part])
}

func (w *Workload) usePlan(s *sim.Sim) {
	if len(w.plans) == 0 {
		return
	}
	s.CountRequest(sim.AskFetch)
	p := w.plans[s.Tape().Choose(len(w.plans))]
	w.fetch(s, p, s.Tape().Choose(len(p.parts)))
}

// readAsServer reads a stream by a process that plans and fetches as a star does for its
// clients.
func (w *Workload) readAsServer(s *sim.Sim) {
	st := w.stream(s)
	if s.Tape().Chance(1, 3) {
		w.seek(s, st)
		return
	}
	s.CountRequest(sim.AskServe)
	_, mark := checks.StreamState(&s.World.Meta, st.id)
	from := w.seqNumOrEdge(s, 4, st, max(mark, anyRecord(s, w.ledger.Acked(st.id))))
	limit := orEdge(s, 2, uint64(1+s.Tape().Choose(24)), 0, 1, 1<<20, math.MaxUint64)
	w.startVerb(s, &verb{kind: sim.AskServe, stream: st.id, to: from, read: reading{limit: &limit, hold: core.Ms(s.Tape().Choose(int(s.Dials.PlanTTL)))}})
}

// lastUse uses all of a plan in its last millisecond.
func (w *Workload) lastUse(s *sim.Sim, p *plan) {
	for i := range p.parts {
		if s.FoundBreach() == nil {
			p.use(s, w.ledger, &p.parts[i])
		}
	}
	w.keepFooters(s, p)
	for i, q := range w.plans {
		if q == p {
			w.plans = append(w.plans[:i], w.plans[i+1:]...)
			return
		}
	}
}

// closeOrReopen closes a star that runs, or starts one that does not. At times it sends an
// operator instead.
func (w *Workload) closeOrReopen(s *sim.Sim) {
	if isAnythingParked(s) && s.Tape().Choose(2) == 1 {
		w.unparkSome(s)
		return
	}
	if s.Tape().Choose(4) == 3 {
		w.decommission(s)
		return
	}
	a := w.stars[s.Tape().Choose(len(w.stars))]
	if p := s.Running(a); p != nil {
		s.CountRequest(sim.AskClose)
		w.askStar(p, serve.Request{Verb: serve.VerbClose}, &request{})
		return
	}
	w.reopen(s, a)
}

// anyRecord draws a sequence number in one of some chunks, or right behind it; 0 if there is none.
func anyRecord(s *sim.Sim, chunks []*checks.Chunk) uint64 {
	if len(chunks) == 0 {
		return 0
	}
	c := chunks[s.Tape().Choose(len(chunks))]
	return c.First + uint64(s.Tape().Choose(int(min(c.Count, 8))+1))
}
