package guard

import (
	"cmp"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/keys"
)

// Guard judges the jobs of one auditor. Its host shows it each reply before the machine gets it, and
// each effect before it is sent. Paths are those of duty.Auditor; see InQueue.
type Guard struct {
	env      *core.Env
	options  Options
	jobs     map[jobID]*job
	inFlight map[core.Path]*sent
	replied  *job   // that got the last reply
	clock    uint64 // counts effects and replies
	standing standing
}

// Options say how a host uses its guard.
type Options struct {
	// Reports means that the host sends a mutation in spite of an objection. The job will not be
	// repeated then, so its first objection is lasting.
	Reports bool
	// Midway means that the guard has missed the auditor's first turns. Jobs that began before are
	// not judged.
	Midway bool
}

// jobID is a first branch of the auditor, and a lane of its drain.
type jobID struct {
	branch core.Branch
	lane   int
}

// noLane is the lane of a drain's own effects, and of a loop without a queue.
const noLane = -1

func (id jobID) queue() (q keys.Queue, isDrain bool) {
	return keys.Queue(id.branch), int(id.branch) < keys.Queues
}

// job is a lane, a drain itself, or a loop.
type job struct {
	*evidence
	id       jobID
	inFlight int
	hadLanes bool // of a drain: its page is complete
	inPass   bool // of a drain or a loop: its last effect was no wait
	unjudged bool // see Options.Midway
}

// sent is an effect in flight.
type sent struct {
	core.Effect
	job    *job
	at     core.Ms
	serial uint64
	stale  *Objection // see Objection.Stale
}

// New returns the guard of an auditor.
func New(e *core.Env, o Options) *Guard {
	g := &Guard{env: e, options: o}
	g.Restart()
	return g
}

// Restart forgets the jobs, because the host has dropped the machine. Lasting objections stay.
func (g *Guard) Restart() {
	g.jobs, g.inFlight, g.replied = map[jobID]*job{}, map[core.Path]*sent{}, nil
}

// InQueue returns the path that an effect of a drain has in a duty.Auditor. It is for hosts that
// step drains themselves. The first skip branches of the path lead to the drain.
func InQueue(q keys.Queue, p core.Path, skip int) core.Path {
	in := core.Path{}.Then(core.Branch(q))
	for i := skip; i < p.Len(); i++ {
		in = in.Then(p.Branch(i))
	}
	return in
}

// Sent judges an effect. Nil means that it may be sent. The guard expects a reply in either case.
func (g *Guard) Sent(now core.Ms, at core.Path, op *core.Op) *Objection {
	j := g.jobAt(at)
	if j.beginsAnew(at, op) {
		passed := j.lateRows
		g.begin(j)
		if first, _ := keys.LateRange(); op.Key > first {
			j.lateRows = passed
		}
	}
	g.clock++
	s := &sent{Effect: core.Effect{Path: at, Op: *op}, job: j, at: now, serial: g.clock}
	g.inFlight[at] = s
	j.inFlight++
	j.now = now
	j.noteSent(at)
	if j.id.lane == noLane {
		if op.Kind == core.KWait && j.inPass {
			g.standing.endPass(j.id.branch, now)
		}
		j.inPass = op.Kind != core.KWait
	}
	if !op.Mutates() || j.unjudged {
		return nil
	}
	o := j.judge(op)
	switch {
	case o == nil:
	case o.Stale:
		s.stale = o
	default:
		g.raise(o, s)
	}
	return o
}

// Replied takes a reply. It returns an objection only if the host has sent a stale transaction, and
// the metastore has applied it after all.
func (g *Guard) Replied(at core.Path, r *core.Reply) (o *Objection) {
	g.endTurn()
	s := g.inFlight[at]
	if s == nil {
		return nil
	}
	delete(g.inFlight, at)
	j := s.job
	g.replied = j
	j.inFlight--
	if s.Op.Kind == core.KTxn && r.Outcome == core.OK {
		if o = s.stale; o != nil {
			o.Stale = false
			g.raise(o, s)
		}
		if j.name == "" {
			g.standing.settle(s.Op.Txn)
		}
	}
	g.clock++
	j.take(s, r, g.clock, roomOfEach(len(g.jobs)))
	return o
}

func (g *Guard) jobAt(p core.Path) *job {
	id := jobID{p.Branch(0), noLane}
	if _, isDrain := id.queue(); isDrain && p.Len() > 1 {
		id.lane = int(p.Branch(1))
	}
	j := g.jobs[id]
	if j == nil {
		j = &job{id: id}
		g.jobs[id] = j
		g.begin(j)
		j.unjudged = j.unjudged || g.options.Midway && id.lane == noLane
	}
	return j
}

// begin gives a job empty evidence.
func (g *Guard) begin(j *job) {
	j.evidence, j.hadLanes, j.unjudged = &evidence{env: g.env, id: j.id}, false, false
	if j.id.lane != noLane {
		drain := g.jobAt(core.Path{}.Then(j.id.branch))
		j.page, j.unjudged, drain.hadLanes = &drain.markers, drain.unjudged, true
	}
	if g.options.Reports || g.standing.concerns(j.id.branch) {
		j.log = &exchanges{}
	}
}

// beginsAnew reports whether an effect shows that the job is through with all that it has read.
func (j *job) beginsAnew(at core.Path, op *core.Op) bool {
	scans := func(prefix string) bool { return op.Kind == core.KScan && strings.HasPrefix(op.Key, prefix) }
	q, isDrain := j.id.queue()
	switch {
	case !isDrain:
		return op.Kind == core.KList || scans("late/") || scans("damage/") || scans("due/")
	case j.id.lane == noLane:
		return op.Kind == core.KWait || j.hadLanes && (scans("due/") || scans("sched/"))
	}
	// A lane of the settle rewrite takes several markers, and begins each by reading it.
	return q == keys.Denorm && j.marker != "" && at.Len() == 2 && op.Kind == core.KGet && isMarkerOf(q, op.Key)
}

// endTurn forgets the job, or the member of an era, that the last turn has ended.
func (g *Guard) endTurn() {
	j := g.replied
	g.replied = nil
	switch {
	case j == nil || j.id.lane == noLane:
	case j.inFlight == 0:
		delete(g.jobs, j.id)
	default:
		j.endMember()
	}
}

// take adds a reply to the evidence. After a panic the evidence justifies nothing.
func (j *job) take(s *sent, r *core.Reply, serial uint64, room int) {
	defer func() {
		if p := recover(); p != nil {
			j.failure = fmt.Sprint(p)
		}
	}()
	if j.log != nil {
		j.log.add(j.evidence, s, r, serial, room)
	}
	j.learn(s, r)
}

// judge applies the rules to a mutation.
func (e *evidence) judge(op *core.Op) (o *Objection) {
	defer func() {
		if p := recover(); p != nil {
			e.failure = fmt.Sprint(p)
		}
		// A job may always give its lease back: others wait for it.
		if e.failure != "" && !onlyLeases(op) {
			o = object(Compared, "the guard has failed: %s", e.failure)
		}
	}()
	switch settled := isSettled(op.Key); {
	case op.Kind == core.KTxn:
		return e.judgeTxn(op.Txn)
	case op.Kind == core.KDelete && settled:
		return cmp.Or(e.mayDeleteObject(op.Obj()), e.sparesObject(op.Key))
	case op.Kind == core.KDelete && e.isOf(keys.TrimCheck):
		return cmp.Or(e.mayDeleteSlot(op.Obj()), e.sparesSlot(op.Key))
	case op.Kind == core.KDelete:
		return e.mayDeleteSlot(op.Obj())
	case settled:
		return e.mayWriteObject(op)
	}
	return e.mayFence(op)
}

func onlyLeases(op *core.Op) bool {
	for i := range op.Txn {
		if kindOf(op.Txn[i].Version.Key) != "lease" {
			return false
		}
	}
	return op.Kind == core.KTxn
}

// kindOf returns the first part of a key.
func kindOf(key string) string {
	kind, _, _ := strings.Cut(key, "/")
	return kind
}

func isSettled(key string) bool { return strings.HasPrefix(key, "data/") }

// isMarkerOf reports whether a key is that of a marker of a queue.
func isMarkerOf(q keys.Queue, key string) bool {
	rest, isMarker := strings.CutPrefix(key, "due/")
	return isMarker && kindOf(rest) == q.String()
}
