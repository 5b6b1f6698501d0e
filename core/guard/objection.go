package guard

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"nova/core"
	"nova/core/keys"
)

// Rule is the number of a rule in the package's comment.
type Rule uint8

// The rules.
const (
	Compared Rule = 1 + iota
	Armed
	Conserved
	Backed
	Announced
	Dead
	Witnessed
	Discharged
	SlotDead
	Cursor
	Spared
)

// Objection says why a mutation is not justified.
type Objection struct {
	Rule Rule
	Why  string
	// Stale means that the job has also seen one of the transaction's compares fail. That is a lost
	// race and no bug: the host answers Conflict without sending. The fields below are not set then.
	Stale bool

	Job    string // the queue and the subject of the marker, the same for every attempt
	At     core.Ms
	Effect core.Effect
	// Times is how many attempts of the job have met an objection. It is 0 for all but the first
	// objection of an attempt.
	Times int
	// Lasting means that the objection needs a person, for it is no race.
	Lasting bool
	// Evidence is what the job was told, without record data. It is set if Lasting is, unless the
	// attempt had begun before the last one's objection.
	Evidence []Exchange
}

func object(r Rule, format string, args ...any) *Objection {
	return &Objection{Rule: r, Why: fmt.Sprintf(format, args...)}
}

func (o *Objection) String() string { return fmt.Sprintf("%s: rule %d: %s", o.Job, o.Rule, o.Why) }

// Answer is the reply that a host gives in place of sending the mutation.
func (o *Objection) Answer() core.Reply {
	if o.Stale {
		return core.Reply{Outcome: core.Conflict}
	}
	return core.Reply{Outcome: core.Refused}
}

// raise completes an objection, and counts it once for each attempt.
func (g *Guard) raise(o *Objection, s *sent) {
	j := s.job
	isFirst := j.name == ""
	if isFirst {
		j.name = j.findName(&s.Op)
	}
	o.Job, o.At, o.Effect = j.name, s.at, s.Effect
	if !isFirst {
		return
	}
	// A marker is tried again within BackoffMax, and a loop comes round within the longest of its periods.
	d := &g.env.Dials
	wait := d.BackoffMax + d.PollEvery
	if _, isDrain := j.id.queue(); !isDrain {
		wait = max(wait, d.LateSweep, d.GateRetry)
	}
	g.standing.add(o, s.at+2*wait, g.options.Reports)
	if o.Lasting && j.log != nil {
		o.Evidence = j.log.withMarkers(j.page, j.name)
	}
}

// jobName names the work that a marker or its schedule row asks for.
func jobName(m keys.Due) string {
	subject := m.Object
	switch m.Queue {
	case keys.Teardown, keys.Retention:
		id, _ := m.Retention()
		subject = keys.Stream(id)
	case keys.Settle, keys.TrimCheck:
		subject = keys.ChainPrefix(m.Star, m.Epoch)
	case keys.Denorm:
		subject = keys.Slot(m.Star, m.Epoch, m.Slot)
	case keys.Reap, keys.GC, keys.Orphan:
	}
	return m.Queue.String() + " of " + subject
}

// findName finds the marker for which a job works. A loop has none, and is named by what it writes.
func (e *evidence) findName(op *core.Op) string {
	q, isDrain := e.id.queue()
	if m, err := keys.ParseDue(e.marker); err == nil {
		return jobName(m)
	}
	key := op.Key
	for _, w := range op.Txn {
		if m, err := keys.ParseDue(w.Version.Key); err == nil && isDrain && m.Queue == q && w.Verb == core.VIf {
			return jobName(m)
		}
		key = cmp.Or(key, w.Version.Key)
	}
	if e.page != nil {
		for _, marker := range slices.Sorted(maps.Keys(e.page.rows)) {
			if m, err := keys.ParseDue(marker); err == nil && (m.Object == key || e.concerns(m)) {
				return jobName(m)
			}
		}
	}
	return "check of " + key
}

// concerns reports whether the job has read the subject of a marker.
func (e *evidence) concerns(m keys.Due) bool {
	if m.Object != "" {
		return e.knownObject(m.Object) != nil
	}
	if m.Star != "" {
		_, known := e.rows[keys.ChainConst(m.Star, m.Epoch)]
		return known
	}
	id, _ := m.Retention()
	return e.streams[id] != nil
}

// maxStanding bounds the jobs whose objections are counted. A bug that more jobs meet shows in these.
const maxStanding = 1024

// standing is the jobs whose last attempt has met an objection.
type standing struct {
	byJob   map[string]*objected
	changes uint64 // of the lasting ones
}

type objected struct {
	last    Objection // without its operation and evidence
	until   core.Ms
	overdue bool // a pass has ended since until
}

// add counts an objection, and sets its Times and Lasting.
func (s *standing) add(o *Objection, until core.Ms, lastsAtOnce bool) {
	was := s.byJob[o.Job]
	o.Times = 1
	if was != nil {
		o.Times += was.last.Times
	}
	o.Lasting = lastsAtOnce || o.Times > 1
	if was == nil && len(s.byJob) == maxStanding {
		return
	}
	last := *o
	last.Effect.Op = core.Op{}
	set(&s.byJob, o.Job, &objected{last: last, until: until})
	if o.Lasting {
		s.changes++
	}
}

// settle ends the objections to the markers that a job has resolved without one.
func (s *standing) settle(writes []core.Write) {
	for i := 0; i < len(writes) && len(s.byJob) > 0; i++ {
		if m, err := keys.ParseDue(writes[i].Version.Key); err == nil && writes[i].Verb == core.VDel {
			s.drop(jobName(m))
		}
	}
}

// endPass ends the objections to markers that have not come back in a whole pass after their time:
// another auditor has them. A pass can take much longer than any backoff.
func (s *standing) endPass(branch core.Branch, now core.Ms) {
	for name, x := range s.byJob {
		switch {
		case x.last.Effect.Path.Branch(0) != branch:
		case x.overdue:
			s.drop(name)
		default:
			x.overdue = x.until <= now
		}
	}
}

func (s *standing) drop(name string) {
	if x := s.byJob[name]; x != nil && x.last.Lasting {
		s.changes++
	}
	delete(s.byJob, name)
}

// concerns reports whether a job of a first branch has met an objection.
func (s *standing) concerns(branch core.Branch) bool {
	for _, x := range s.byJob {
		if x.last.Effect.Path.Branch(0) == branch {
			return true
		}
	}
	return false
}

// Lasting returns the last objection to each job that needs a person, by the job's name. One ends when
// its marker is resolved, or has not come back for two of the longest backoffs and a pass of its queue.
func (g *Guard) Lasting() (all []Objection) {
	for _, name := range slices.Sorted(maps.Keys(g.standing.byJob)) {
		if o := g.standing.byJob[name].last; o.Lasting {
			all = append(all, o)
		}
	}
	return all
}

// Changes counts how often the result of Lasting has changed.
func (g *Guard) Changes() uint64 { return g.standing.changes }
