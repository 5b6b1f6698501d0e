// Package lateness judges whether auditors work as soon, and as concurrently, as the rules below say.
// Late work loses nothing and still drains, so no other judge notices it. A finding violates invariant 8.
//
// The simulator may delay any request, so no deadline in milliseconds would be sound. The rules bound what
// an auditor decides instead: how long it sleeps, what it leaves undone when it does, and what it keeps
// waiting while it has room. Together they put a marker's job at most one poll after its time, plus the
// time of the requests that must come first.
//
//   - A loop begins its next pass within one poll.
//   - A pass of a drain runs every marker that was ripe as it began (drains.go).
//   - A job waits for another only if the drain's width is used up (drains.go).
//   - Chains run side by side, share the cache, and end their pass at the job deadline (rewrites.go).
//   - One stream's trigger has no quiet stream looked up (rewrites.go).
//   - The markers of costly backlogs, of ended chains and of dead stars are brought forward (forward.go).
//   - A teardown begins a round of rewrites once the erasure delay is over, and no sooner (rounds.go).
//
// A pass is judged unless it meets a fault itself, or the registered auditors or the pauses change. So all
// passes are judged once faults have ended, and many before. What is due follows from the metastore's rows and
// figures that this package states itself: it imports neither the duties nor package plan.
package lateness

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// The branches of an auditor that bring markers forward. Each drain has the number of its queue.
const (
	surveyBranch   = core.Branch(keys.Queues + 1)
	deadStarBranch = core.Branch(keys.Queues + 6)
)

type judge struct {
	*sim.Sim
	loops         map[loopID]*loop // never ranged over
	registrations map[string]int64 // how often the row of each star has changed; never ranged over
}

type loopID struct {
	proc   *sim.Proc
	branch core.Branch
}

// loop is a branch of an auditor that works and sleeps in turn. It is forgotten at each disturbance, and
// followed again from the end of its next sleep.
type loop struct {
	*judge
	loopID
	skew   core.Ms
	rules  rules
	asleep bool
	began  core.Ms     // the last pass, by the process's clock; 0: none has
	reply  *sim.Effect // that the loop has got last
	missed []finding   // by the last pass that has ended
}

// rules follow the passes of one kind of loop.
type rules interface {
	begin()
	sent(e *sim.Effect)
	replied(e *sim.Effect, r *core.Reply)
	// end returns the work that some auditor should have done by now, and this one has not.
	end() []finding
}

// finding is a marker that is late.
type finding struct {
	marker core.Version
	why    string
}

// Observe has a judge check lateness too.
func Observe(s *sim.Sim, of *checks.Judge) {
	j := &judge{Sim: s, loops: map[loopID]*loop{}, registrations: map[string]int64{}}
	of.Observe(checks.Observer{Sent: j.effectSent, Replied: j.effectReplied, Changed: j.worldChanged})
	r := &rounds{Sim: s, oldest: map[jobID]batchMarker{}}
	of.Observe(checks.Observer{Sent: r.sent, Replied: r.replied})
}

// worldChanged forgets all loops if shards may have moved, or a pause begins or ends.
func (j *judge) worldChanged(changes []world.Change) {
	for i := range changes {
		switch key := changes[i].Key; {
		case strings.HasPrefix(key, "auditor/"):
			clear(j.loops)
		case strings.HasPrefix(key, "star/"):
			j.registrations[key]++
		}
	}
}

func isSleep(e *sim.Effect) bool { return e.Op.Kind == core.KWait && e.Path.Len() == 1 }

func (j *judge) effectReplied(e *sim.Effect, r *core.Reply) {
	id := loopID{e.Proc, e.Path.Branch(0)}
	l := j.loops[id]
	failed := !r.Outcome.Definite() || r.Outcome == core.Refused || r.Outcome == core.NoSpace
	switch {
	case l == nil && isSleep(e):
		j.follow(id)
	case l == nil:
	case failed || e.Met(sim.DamagedReply) != nil || e.Proc.Skew != l.skew:
		delete(j.loops, id)
	default:
		l.reply = e
		l.rules.replied(e, r)
	}
}

// follow begins to follow a branch, if it is a loop of a registered auditor.
func (j *judge) follow(id loopID) {
	if !j.exists(keys.Auditor(id.proc.Name)) {
		return
	}
	l := &loop{judge: j, loopID: id, skew: id.proc.Skew, asleep: true}
	switch q := keys.Queue(id.branch); {
	case id.branch == deadStarBranch:
		l.rules = &deadStars{loop: l}
	case id.branch == surveyBranch && !j.exists(keys.Pause(keys.Denorm)):
		l.rules = &survey{loop: l}
	case int(id.branch) >= keys.Queues || j.exists(keys.Pause(q)):
		return
	case q == keys.Denorm:
		l.rules = &rewrites{drain: drain{loop: l, queue: q}}
	default:
		l.rules = &drain{loop: l, queue: q}
	}
	j.loops[id] = l
}

func (j *judge) effectSent(e *sim.Effect) {
	switch l := j.loops[loopID{e.Proc, e.Path.Branch(0)}]; {
	case l == nil:
	case isSleep(e):
		l.sleep(e.Op.Until)
	case l.asleep:
		l.asleep, l.began = false, e.SentByClock
		l.rules.begin()
		fallthrough
	default:
		l.rules.sent(e)
	}
}

// sleep ends a pass. A drain's poll counts from the beginning of its pass, and that of other loops from the end.
func (l *loop) sleep(until core.Ms) {
	from := l.proc.Clock()
	if int(l.branch) < keys.Queues && l.began != 0 {
		from = l.began
	}
	if until > max(from+l.Dials.PollEvery, l.proc.Clock()) {
		l.BreakLaw(law.Drains, "%s sleeps in branch %d until %d, and must poll by %d", l.proc.Name, l.branch, until, from+l.Dials.PollEvery)
	}
	if l.asleep {
		return
	}
	l.asleep, l.missed = true, l.rules.end()
	for _, f := range l.missed {
		if l.allHaveMissed(f) {
			l.BreakLaw(law.Drains, "%s is late: %s", f.marker.Key, f.why)
			return
		}
	}
}

// allHaveMissed reports whether every registered auditor has left a marker. So it does not matter which of them
// is responsible. One that has died is responsible until its registration ends.
func (l *loop) allHaveMissed(f finding) bool {
	others := 0
	for _, row := range l.rows(keys.AuditorsRange()) {
		if _, err := keys.ParseAuditor(row.Key); err == nil {
			others++
		}
	}
	for _, p := range l.Processes() {
		if peer := l.loops[loopID{p, l.branch}]; peer != nil && !p.IsOld() && slices.Contains(peer.missed, f) {
			others--
		}
	}
	return others == 0
}

// requireWidth judges an effect of the lane that its path names at a level. If the end of another lane has
// caused it, the lane has waited for room, and so that many must be running.
func (l *loop) requireWidth(e *sim.Effect, level, width int, what string) {
	if l.reply == nil || !inSameGroup(l.reply.Path, e.Path, level) || l.reply.Path.Branch(level) == e.Path.Branch(level) {
		return
	}
	if n := runningLanes(e, level); n < width {
		l.BreakLaw(law.Drains, "%s has kept %s waiting: it runs %d %s at a time, and has room for %d", l.proc.Name, &e.Op, n, what, width)
	}
}

// runningLanes counts the lanes of the group that an effect's path names at a level.
func runningLanes(e *sim.Effect, level int) int {
	var lanes []core.Branch
	for _, other := range e.Proc.InFlight() {
		if inSameGroup(other.Path, e.Path, level) && !slices.Contains(lanes, other.Path.Branch(level)) {
			lanes = append(lanes, other.Path.Branch(level))
		}
	}
	return len(lanes)
}

func inSameGroup(a, b core.Path, level int) bool {
	same := a.Len() > level && b.Len() > level
	for i := 0; same && i < level; i++ {
		same = a.Branch(i) == b.Branch(i)
	}
	return same
}

func (j *judge) exists(key string) bool {
	_, found := j.World.Meta.Lookup(key)
	return found
}

func (j *judge) rows(from, end string) (rows []core.Row) {
	j.World.Meta.Range(from, end, func(row core.Row) bool {
		rows = append(rows, row)
		return true
	})
	return rows
}
