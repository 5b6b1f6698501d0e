package clients

import (
	"fmt"

	"nova/core"
	"nova/core/duty"
	"nova/core/guard"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/internal/oracle"
	"nova/sim/internal/restores"
	"nova/sim/world"
)

// starActor is a star. Its processes follow one another under the same name.
type starActor struct {
	w       *Workload
	name    string
	class   core.Class
	crashed bool        // by a request
	stays   bool        // when the clients have gone
	star    *serve.Star // of its newest process
}

func (a *starActor) Name() string { return a.name }

func (a *starActor) MayRestart() bool { return !a.crashed && !a.w.stopped && a.w.cluster.Serves() }

func (a *starActor) NewMachine(p *sim.Proc) core.Machine {
	r := &starRoot{env: &p.Env, star: serve.Star{Name: a.name, Class: a.class}}
	a.star = &r.star
	r.judge = func() {
		if o := a.w.oracleOf(p); o != nil {
			o.CheckVersions(p, &r.star)
		}
	}
	return r
}

// hasEpoch reports whether the star's newest process has begun a chain.
func (a *starActor) hasEpoch() bool {
	epoch, _ := a.star.Chain()
	return epoch != 0
}

func (a *starActor) Role(core.Path) string { return "star" }

// Gave takes an answer to a client.
func (a *starActor) Gave(p *sim.Proc, queue, val string) {
	if queue == serve.Queue {
		a.w.takeAnswer(p.Sim, p, val)
	}
}

func (a *starActor) ProcessEnded(p *sim.Proc, cut bool) { a.w.forgetStar(p, cut) }

type starRoot struct {
	env   *core.Env
	star  serve.Star
	judge func() // called after each turn
}

// Step steps the star.
func (r *starRoot) Step(t core.Turn) bool {
	done := r.star.Step(t, r.env)
	r.judge()
	return done
}

// State is the machine.
func (r *starRoot) State() any { return &r.star }

// auditActor is an auditor. A blind one does not register, as an auditor that finds no space in
// the metastore, and works on every shard beside the others. Safety must not depend on who
// holds a shard.
type auditActor struct {
	w     *Workload
	name  string
	blind bool
}

func (a *auditActor) Name() string { return a.name }

func (a *auditActor) MayRestart() bool { return a.w.cluster.Serves() }

func (a *auditActor) NewMachine(p *sim.Proc) core.Machine {
	if a.blind {
		return &blindRoot{env: &p.Env}
	}
	return &auditRoot{env: &p.Env}
}

func (a *auditActor) Timekeeping() sim.Timekeeping { return sim.Timekeeping{HostChecksClock: true} }

// Role returns the duty that an auditor runs in a branch, or "auditor" for its registration.
func (a *auditActor) Role(at core.Path) string {
	q := int(at.Branch(0))
	switch {
	case a.blind:
		return blindQueues[q-1].String()
	case q >= keys.Queues:
		return "auditor"
	}
	return keys.Queue(q).String()
}

// AuditorPath implements sim.Auditor.
func (a *auditActor) AuditorPath(at core.Path) (core.Path, bool) {
	if a.blind {
		return guard.InQueue(blindQueues[at.Branch(0)-1], at, 1), true
	}
	return at, true
}

// blindQueues lists the queues of a blind auditor by branch, from branch 1 on.
var blindQueues = [...]keys.Queue{keys.Settle, keys.Teardown, keys.Retention, keys.Reap, keys.TrimCheck, keys.Orphan, keys.Denorm, keys.GC}

type auditRoot struct {
	env     *core.Env
	auditor duty.Auditor
}

// Step steps the auditor.
func (r *auditRoot) Step(t core.Turn) bool { return r.auditor.Step(t, r.env) }

// State is the machine.
func (r *auditRoot) State() any { return &r.auditor }

// blindRoot runs the eight drains without a registration.
type blindRoot struct {
	env    *core.Env
	drains duty.Drains
}

// Step steps the drains.
func (r *blindRoot) Step(t core.Turn) bool {
	for i, q := range blindQueues {
		r.drains.Step(t.Branch(core.Branch(i+1)), r.env, q)
	}
	return false
}

// Nova is the scene of a whole cluster: stars, auditors that share the shards, and clients.
// Most clusters keep backups, and some of those lose their metastore (sim.Sim.DrawBackups).
func Nova(s *sim.Sim) {
	s.DrawBackups()
	w := &Workload{ledger: checks.NewLedger(), byID: map[uint64]*streamState{}, streamsByMaker: map[string]uint64{}, requests: map[uint64]*request{}, unanswered: map[*sim.Proc]int{}}
	w.copied, w.unchecked, w.aimed = map[string]copiedParts{}, map[string]committer{}, map[string]int{}
	w.harmed, w.strays, w.foreign = map[string]bool{}, map[string]int{}, map[string]bool{}
	w.spared, w.fencedBy = map[string][]string{}, map[*world.Object]*sim.Proc{}
	w.byID[noStream], w.streamsByMaker[""] = &streamState{id: noStream}, noStream
	var judge *checks.Judge
	if !s.NoLaws {
		judge = checks.NewJudge(s, w.ledger)
		s.Laws, w.oracle, w.judge = judge, oracle.New(s, judge, w.ledger), judge
		judge.Observe(checks.Observer{Changed: func(cs []world.Change) { w.worldChanged(s, cs) }, Replied: w.restoreIfUnread})
		judge.Observe(checks.Observer{Sent: w.repeatExpiry, Replied: w.harmAdopted})
	}
	if s.Dials.KeepsBackups() {
		w.cluster = restores.New(s, fleet{w, s}, judge, w.ledger)
	}
	w.beginTheme(s)
	s.SetClients(w)
	if s.Cast != nil {
		w.startCast(s, s.Cast)
		return
	}
	w.drawProfile(s)
	for i := range 1 + s.Tape().Choose(3) {
		w.startCast(s, []sim.CastMember{{Name: starName(i), Role: roleStar, Class: core.Class(s.Tape().Choose(core.Classes))}})
	}
	for i := range 1 + s.Tape().Choose(3) {
		role := roleAuditor
		if i > 0 && s.Tape().Choose(2) == 1 {
			role = roleBlind
		}
		w.startCast(s, []sim.CastMember{{Name: fmt.Sprintf("auditor-%d", i), Role: role}})
	}
}

// The roles of a cast.
const (
	roleStar    = "star"
	roleAuditor = "auditor"
	roleBlind   = "blind"
)

// startCast starts the actors that are there from the beginning.
func (w *Workload) startCast(s *sim.Sim, cast []sim.CastMember) {
	for _, c := range cast {
		s.StartedCast = append(s.StartedCast, c)
		if c.Role == roleStar {
			a := &starActor{w: w, name: c.Name, class: c.Class}
			w.stars = append(w.stars, a)
			s.StartProcess(a)
			continue
		}
		a := &auditActor{w, c.Name, c.Role == roleBlind}
		w.auditors = append(w.auditors, a)
		s.StartProcess(a)
	}
}
