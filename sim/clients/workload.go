package clients

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/internal/erasures"
	"nova/sim/internal/oracle"
	"nova/sim/internal/restores"
	"nova/sim/internal/scrubs"
	"nova/sim/world"
)

// Workload is the clients of a run. They create, append, read, trim and delete, and remember
// what they were told.
type Workload struct {
	ledger   *checks.Ledger
	oracle   *oracle.Oracle    // nil: nothing is judged
	cluster  *restores.Cluster // nil: it keeps no backups
	scrubs   *scrubs.Scrubs    // nil: the run has no scrub
	erasures *erasures.Watches // runs beside the scrub
	stars    []*starActor
	auditors []sim.Actor

	streams        []*streamState              // in the order in which clients made them
	byID           map[uint64]*streamState     // never ranged over
	streamsByMaker map[string]uint64           // ids by the client that made the stream; never ranged over
	requests       map[uint64]*request         // to stars, without an answer yet; by id
	unanswered     map[*sim.Proc]int           // how many of them each star has; never ranged over
	plans          []*plan                     // whose time is not over
	planCount      uint64                      // plans that were ever made
	serial         uint64                      // of the last request or client
	recent         *streamState                // that the last request was about
	due            subject                     // of the aimed request that is made next
	subject        subject                     // of the one that is being made
	next           []func(*sim.Sim)            // what clients do before anything else, because of what they were told
	ended          bool                        // see endWork
	stopped        bool                        // clients ask for nothing any more
	fencedBy       map[*world.Object]*sim.Proc // who has written each fence
	pollsHints     bool                        // see pollHints
	acts           int                         // requests that were drawn so far

	// What the run draws for its clients.
	profile     profile
	totalWeight int  // of the profile's actions
	hasBasin    bool // most streams are in a basin that clients delete now and then
	deletesMuch bool // clients delete streams whose star was cut, or that are being rewritten

	losses
	mishapEvery int             // one request in so many is a mishap; 0: none is
	strays      map[string]int  // by star: slots that come back before each sweep of its decommission
	foreign     map[string]bool // by star: an object that is no slot was put under its prefix

	operators []*operatorActor
	unparker  *unparkActor // the last operator who put parked markers back, or nil

	knownFooters serve.KnownFooters // what the searches for ends have read
}

// streamState is what clients know of one stream.
type streamState struct {
	id             uint64
	maker          string // the client that made it first
	spec           serve.Spec
	leader         *sim.Proc // the star that has said that it leads the stream, or nil
	former         *sim.Proc // the star that said so before, or nil: it may not know that it leads the stream no more
	overtaken      bool      // the leader has taken over from one that lives, and has acknowledged nothing yet
	deleted        bool      // a client has asked for the deletion
	appendsStopped bool      // clients append nothing for now
	restsUntil     core.Ms   // nor until then
	hasPolicy      bool      // the last policy that a client asked for was not 0
	newest         core.Ms   // record time that a client gave its last record
	token          string    // the last fencing token that a client chose
	imported       core.Ms   // how much of what is imported has come, by record time
}

// request is a request to a star that is not answered yet.
type request struct {
	verb   serve.Verb
	star   *sim.Proc
	stream *streamState
	chunks []*checks.Chunk
	fenced bool // the star was replaced as the request was made

	isImplied bool // follows from other events, so a replay makes it again without a line in the record
}

// addStream adds a stream that a client has made.
func (w *Workload) addStream(id uint64, spec serve.Spec, client string) {
	w.streamsByMaker[client] = id
	st := w.byID[id]
	if st == nil {
		st = &streamState{id: id, maker: client, spec: spec, hasPolicy: spec.MaxAge > 0}
		w.streams = append(w.streams, st)
		w.byID[id] = st
	}
}

// action is one thing that clients do, and its weight among the others.
type action struct {
	weight int
	do     func(*Workload, *sim.Sim)
}

// actionKinds is how many different things clients do.
const actionKinds = 11

// actions lists what clients do, with the usual weights.
var actions = [actionKinds]action{
	{48, (*Workload).append}, {12, (*Workload).open}, {7, (*Workload).create},
	{10, (*Workload).read}, {12, (*Workload).usePlan}, {3, (*Workload).readAsServer},
	{3, (*Workload).trim}, {1, (*Workload).delete}, {2, (*Workload).policy}, {2, (*Workload).closeOrReopen},
	{4, (*Workload).tail},
}

// MakeRequest makes one request.
func (w *Workload) MakeRequest(s *sim.Sim) {
	w.followLaws(s)
	if s.NeedsRecords() && w.cluster.Serves() {
		w.getRecordsIn(s)
		return
	}
	if w.askInLull(s) || w.askAboutBackups(s) {
		return
	}
	if len(w.streams) == 0 {
		w.create(s)
		return
	}
	if w.replaceDead(s) || w.pauseOnce(s) || w.askByTheme(s) || w.turnAway(s) || w.deleteBasinSometimes(s) || w.mishap(s) {
		return
	}
	if len(w.next) > 0 {
		do := w.next[0]
		w.next = w.next[1:]
		do(s)
		return
	}
	r := s.Tape().Choose(w.totalWeight)
	for i, n := range w.profile.weights {
		if r -= n; r < 0 {
			actions[i].do(w, s)
			return
		}
	}
}

// getRecordsIn makes only the requests that an append needs.
func (w *Workload) getRecordsIn(s *sim.Sim) {
	switch {
	case w.replaceDead(s):
	case len(w.streams) == 0 || s.Tape().Chance(1, 8):
		w.create(s)
	default:
		w.append(s)
	}
}

// replaceDead starts a star where none runs, or an auditor, every eighth time: a run in which
// nobody works is no test.
func (w *Workload) replaceDead(s *sim.Sim) bool {
	var stars []sim.Actor
	for _, a := range w.stars {
		stars = append(stars, a)
	}
	for _, of := range [...][]sim.Actor{stars, w.auditors} {
		if !slices.ContainsFunc(of, func(a sim.Actor) bool { return s.Running(a) != nil }) && s.Tape().Choose(8) == 7 {
			w.reopen(s, of[s.Tape().Choose(len(of))])
			return true
		}
	}
	return false
}

// reopen starts an actor that does not run.
func (w *Workload) reopen(s *sim.Sim, a sim.Actor) {
	s.CountRequest(sim.AskReopen)
	s.TellRequest(&sim.Request{Kind: sim.AskReopen.String(), Star: a.Name()})
	s.StartProcess(a)
}

// noStream is an id that no stream has.
const noStream = 0

// stream draws a stream, mostly one that nobody has asked to delete. Every other time it is the
// last one again, so that requests to one stream meet.
func (w *Workload) stream(s *sim.Sim) *streamState {
	if w.subject.stream != nil {
		return w.subject.stream
	}
	if s.Tape().Chance(1, 128) {
		return w.byID[noStream]
	}
	if w.recent != nil && s.Tape().Choose(2) == 1 {
		return w.recent
	}
	w.recent = w.anyStream(s)
	return w.recent
}

// anyStream draws a stream, mostly one that nobody has asked to delete.
func (w *Workload) anyStream(s *sim.Sim) *streamState {
	st := w.streams[s.Tape().Choose(len(w.streams))]
	for range 3 {
		if !st.deleted {
			break
		}
		st = w.streams[s.Tape().Choose(len(w.streams))]
	}
	return st
}

// star draws a star, and returns its living process, or nil. Clients mostly leave a star alone
// that stands still: otherwise it would find so many requests as it wakes that each question comes
// too late.
func (w *Workload) star(s *sim.Sim) *sim.Proc {
	if w.subject.star != nil {
		return w.subject.star
	}
	p := s.Running(w.stars[s.Tape().Choose(len(w.stars))])
	if p != nil && p.Paused() && s.Tape().Choose(16) < 15 {
		return nil
	}
	return p
}

// mostAsked is how many requests to one star may wait for an answer.
const mostAsked = 24

// askStar sends a request to a star.
func (w *Workload) askStar(p *sim.Proc, r serve.Request, a *request) {
	if w.unanswered[p] >= mostAsked && r.Verb != serve.VerbClose {
		return // Clients wait for answers. So a star that is paused does not get ever more requests.
	}
	describeChunks(&p.Sim.Options, r.Chunks)
	w.awaitAnswer(p, &r, a)
	if !a.isImplied {
		w.tellStarRequest(p, &r)
	}
	p.PushRequest(serve.Queue, r.Encode())
}

// describeChunks adds what a star's host says of chunks. It draws nothing, so a record of the run needs only its options.
func describeChunks(o *sim.Options, chunks []serve.AppendChunk) {
	for i := range chunks {
		c := &chunks[i]
		if o.Compresses {
			c.Saved = min(c.Len*int64(c.Blob%4), format.MaxSaved)
		}
		c.Busy = o.BusyStreams && c.Stream%2 == 1 && c.Blob%8 != 0
	}
}

// awaitAnswer numbers a request to a star, and tells the judges of it.
func (w *Workload) awaitAnswer(p *sim.Proc, r *serve.Request, a *request) {
	w.serial++
	r.ID = w.serial
	a.verb, a.star, a.fenced = r.Verb, p, w.cluster.IsReplaced(p)
	if r.Verb == serve.VerbTakeOver {
		w.recordTakeover(p, r.Epoch)
	}
	if r.Verb != serve.VerbRenew {
		w.unanswered[p]++
		w.requests[r.ID] = a
	}
	if o := w.oracleOf(p); o != nil {
		o.Asked(p, *r)
	} else if w.oracle != nil {
		w.oracle.Submitted(p, r)
	}
	if w.cluster != nil {
		w.noteTrims(r.Chunks)
	}
}

// hearer is a judge that also hears what clients ask for and what they are told.
type hearer interface {
	// Asked tells that a client asks for a trim or a deletion, before any of it can come true.
	Asked(a law.Ask)
	// Acked tells that a client was told that a chunk is safe.
	Acked(s *sim.Sim, c *checks.Chunk)
	// IsDead reports whether a settled object stands of which nothing is alive.
	IsDead(object core.Obj) bool
}

// followLaws turns the oracle off if a scene has replaced the judge through which it sees the run.
func (w *Workload) followLaws(s *sim.Sim) {
	if _, ok := s.Laws.(hearer); !ok {
		w.oracle, w.mishapEvery = nil, 0
	}
}
