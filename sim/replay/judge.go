package replay

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/sim/world"
)

// judge applies the recorded writes of one generation to a model of the cluster, and checks the
// invariants after each.
//
// A write landed between its sending and its reply. The judge applies it as it is sent, but
// transactions in the order of their revisions. So every write follows all that its sender had seen.
//
// While the recorded writes explain every reply, the model is the whole cluster. Once they do not,
// somebody else has written, and a breach may be due to what the model lacks: see isProven.
type judge struct {
	history
	env      *core.Env
	next     map[*timeline]int // the index of the next moment
	commits  []commit          // that are not applied yet
	applied  map[*effect]bool
	stopsAt  func(*timeline, *moment) bool // may be nil
	stopped  bool
	laws     *law.Judge
	known    *knowledge
	sequence uint64 // counts the moments, for known

	rowKeys      []string // of the rows that exist, sorted
	rowWrites    map[string]*effect
	objectWrites map[core.Obj][]*effect   // every create, complete and delete
	bodies       map[core.Obj]*world.Body // of the objects that laws has
	uploads      map[uploadID]bool        // that laws has

	partialSince *place          // nil: the model is whole
	followed     map[string]bool // objects that were written after the last unexplained change
	at           place
	writes       int
	breach       *law.Breach
	culprit      *effect
}

// place is a turn of one journal.
type place struct {
	line *timeline
	turn
}

func newJudge(h history, env *core.Env) *judge {
	j := &judge{history: h, env: env, next: map[*timeline]int{}, applied: map[*effect]bool{}, known: newKnowledge(),
		rowWrites: map[string]*effect{}, objectWrites: map[core.Obj][]*effect{}, bodies: map[core.Obj]*world.Body{},
		uploads: map[uploadID]bool{}, followed: map[string]bool{}}
	j.laws = law.NewJudge(&env.Dials, &env.Stores, j.checksum)
	effects := h.effects(j.isOfGeneration)
	j.commits = commitsOf(effects)
	for _, e := range effects {
		if k := e.op.Kind; k == core.KCreate || k == core.KComplete || k == core.KDelete {
			j.objectWrites[e.op.Obj()] = append(j.objectWrites[e.op.Obj()], e)
		}
	}
	return j
}

func (j *judge) isOfGeneration(e *effect) bool {
	return e.machine.begin.Env.Generation == j.env.Generation
}

// run takes the moments of all journals in the order of their times, up to the first violation.
func (j *judge) run() {
	for !j.stopped {
		var first *timeline
		for _, line := range j.history {
			n := j.next[line]
			if n < len(line.moments) && (first == nil || line.moments[n].now < first.moments[j.next[first]].now) {
				first = line
			}
		}
		if first == nil {
			return
		}
		j.step(first)
	}
}

// step takes the next moment of a journal.
func (j *judge) step(line *timeline) {
	m := &line.moments[j.next[line]]
	if j.stopsAt != nil && j.stopsAt(line, m) {
		j.stopped = true
		return
	}
	j.next[line]++
	j.sequence++
	j.at = place{line, m.turn}
	switch e := m.effect; {
	case e == nil:
		j.doubt()
	case !j.isOfGeneration(e):
	case m.isReply && e.op.IsMeta():
		j.takeRows(e)
	case m.isReply && e.op.IsStore():
		j.takeObjectReply(e)
	case e.op.IsStore() && e.op.Mutates() && e.reply.Outcome == core.OK:
		j.writeObject(e)
	}
	j.commitSent()
}

// isSent reports whether the judge has passed the sending of an effect.
func (j *judge) isSent(e *effect) bool { return j.next[e.line] > e.sentIndex }

// catchUp takes the moments of a journal until it has sent an effect. A reply in another journal
// has shown that it was sent: the clocks of the two processes differ.
func (j *judge) catchUp(e *effect) {
	for !j.stopped && !j.isSent(e) {
		j.step(e.line)
	}
}

// doubt notes a change that no journal has recorded.
func (j *judge) doubt() {
	j.bePartial()
	clear(j.followed)
}

func (j *judge) bePartial() {
	if j.partialSince == nil {
		j.partialSince = new(j.at)
	}
}

// check checks the invariants after a write, or after a change that was only seen if e is nil.
func (j *judge) check(e *effect) {
	check := j.laws.Check
	if j.partialSince != nil {
		check = j.laws.CheckChanged
	}
	for _, b := range check() {
		switch {
		case b.Law > law.Immutable || j.stopped:
		case e == nil:
			j.bePartial()
			delete(j.followed, b.Key)
		case j.isProven(b):
			j.breach, j.culprit, j.stopped = &b, e, true
		}
	}
}

// isProven reports whether no unrecorded write can explain a breach. A machine reads what it
// depends on, and an unrecorded write that it reads ends the following of all objects.
func (j *judge) isProven(b law.Breach) bool {
	if j.partialSince == nil || b.Law == law.Cursors {
		return true
	}
	return slices.Contains([]law.Law{law.Watched, law.Reader}, b.Law) && j.followed[b.Key]
}

// objectName is how a breach names an object.
func objectName(o core.Obj) string { return string(o.Store) + ":" + o.Key }

// isSettledName reports whether a breach's key names a settled object, and not an upload.
func isSettledName(name string) bool {
	return strings.Contains(name, ":data/") && !strings.Contains(name, "?upload=")
}
