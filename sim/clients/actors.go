package clients

import (
	"fmt"

	"nova/core"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/internal/oracle"
	"nova/sim/world"
)

// verb is the root machine of a client that is a process of its own. It carries out one
// request.
type verb struct {
	env    *core.Env
	kind   sim.RequestKind
	spec   serve.Spec
	stream uint64
	to     uint64

	create serve.Create
	many   serve.CreateMany
	trim   serve.Trim
	delete serve.Delete
	policy serve.SetPolicy
	read   reading
	seek   serve.Seek
	tail   findingEnd
	basin  serve.ClearBasin
	end    core.Verdict

	answered func() // called as the verb ends; may be nil

	lift     *sim.Request // of a policy that will be lifted: its request, which says when
	causedBy *sim.Request // the earlier request from which this one follows, or nil
}

// reading is a reader made of core machines. It makes a plan, holds it for a while, and fetches
// what the plan names.
type reading struct {
	plan    serve.ReadPlan
	planned bool
	limit   *uint64      // nil: a million records
	judge   *oracle.Read // nil: nothing is judged
	hold    core.Ms      // how long it holds the plan before it fetches
	until   core.Ms      // the end of that time
	held    bool         // that time is over
	wait    core.Call
	fetch   serve.Fetch
}

func (r *reading) records() uint64 {
	if r.limit == nil {
		return 1 << 20
	}
	return *r.limit
}

func (r *reading) step(t core.Turn, v *verb) core.Verdict {
	if !r.planned {
		if end := r.plan.Step(t, v.env, v.stream, v.to, r.records()); end != core.Done {
			return end
		}
		if r.judge != nil && r.judge.IsJudged() {
			r.judge.Planned(&r.plan)
		}
		r.planned, r.until = true, min(t.Now+r.hold, r.plan.Until)
		if r.plan.Reason != serve.None {
			return core.Done
		}
	}
	for !r.held {
		if _, ok := r.wait.Await(t, core.Wait(r.until)); !ok {
			return core.Working
		}
		r.held = t.Now >= r.until
	}
	if !r.fetch.Step(t, v.env, r.plan.Extents, r.plan.Until, 0) {
		return core.Working
	}
	return core.Done
}

func (v *verb) Step(t core.Turn) bool {
	done := v.step(t)
	if done && v.answered != nil {
		v.answered()
	}
	return done
}

func (v *verb) step(t core.Turn) bool {
	if v.createsMany() {
		return v.many.Step(t, v.env, v.specs(), v.to%2)
	}
	switch v.kind {
	case sim.AskCreate:
		v.end = v.create.Step(t, v.env, v.spec)
	case sim.AskTrim:
		v.end = v.trim.Step(t, v.env, v.stream, v.to)
	case sim.AskDelete:
		v.end = v.delete.Step(t, v.env, v.stream)
	case sim.AskServe:
		v.end = v.read.step(t, v)
	case sim.AskSeek:
		v.end = v.seek.Step(t, v.env, v.stream, v.to)
	case sim.AskEnd:
		v.end = v.tail.find.Step(t, v.env, v.stream, v.tail.known)
	case sim.AskDeleteBasin:
		v.end = v.basin.Step(t, v.env, basinName)
	case sim.AskPolicy:
		v.end = v.policy.Configure(t, v.env, v.stream, v.spec)
	}
	return v.end != core.Working
}

// verbActor is a client that carries out one verb.
type verbActor struct {
	w    *Workload
	name string
	v    *verb
	call oracle.Call
}

func (a *verbActor) Name() string     { return a.name }
func (a *verbActor) MayRestart() bool { return false }

func (a *verbActor) Role(core.Path) string { return verbRoles[a.v.kind] }

var verbRoles = map[sim.RequestKind]string{sim.AskCreate: "create", sim.AskTrim: "trim", sim.AskDelete: "delete", sim.AskPolicy: "policy", sim.AskServe: "read",
	sim.AskSeek: "seek", sim.AskEnd: "end", sim.AskDeleteBasin: "basin"}

// Timekeeping: the clock of a deletion or a policy does no more than date a marker, unless a gate
// needs it.
func (a *verbActor) Timekeeping() sim.Timekeeping {
	dates := a.v.kind == sim.AskDelete || a.v.kind == sim.AskDeleteBasin || a.v.kind == sim.AskPolicy
	return sim.Timekeeping{OnlyDatesMarkers: dates && a.w.cluster == nil}
}

func (a *verbActor) NewMachine(p *sim.Proc) core.Machine {
	a.v.env = &p.Env
	p.Sim.NoteInput(a.v.spec)
	if v := a.v; a.w.oracle != nil {
		switch a.call = a.w.oracle.Begin(p); v.kind {
		case sim.AskTrim:
			a.call.Trims(v.stream, v.to)
		case sim.AskPolicy:
			a.call.Configures(v.spec)
		case sim.AskServe:
			v.read.judge = &oracle.Read{Call: a.call, Stream: v.stream, From: v.to, Limit: v.read.records()}
		case sim.AskEnd:
			v.tail.known, v.tail.judge = a.w.knownFooters, a.call.FindsEnd(v.stream)
		default:
		}
	}
	return a.v
}

// ProcessEnded judges the result.
func (a *verbActor) ProcessEnded(p *sim.Proc, cut bool) {
	v := a.v
	p.Sim.Logf(p, "ended", "%s of stream %d: cut=%v %s", v.kind, v.stream, cut, v.end)
	if v.createsMany() {
		a.endCreateMany(!cut && a.w.oracleOf(p) != nil)
		return
	}
	if v.create.ID != 0 {
		a.w.addStream(v.create.ID, v.spec, a.name)
	}
	switch {
	case cut || a.w.oracleOf(p) == nil:
	case v.kind == sim.AskEnd:
		a.w.foundEnd(&v.tail, v.end)
	case v.end != core.Done:
		a.call.GaveUp(v.stream, v.end)
	case v.kind == sim.AskCreate:
		a.call.Created(v.spec, v.create.ID, v.create.Reason)
	case v.kind == sim.AskServe:
		v.read.judge.Ended(&v.read.plan, &v.read.fetch)
	case v.kind == sim.AskSeek:
		a.call.Sought(v.stream, v.to, &v.seek)
	case v.kind == sim.AskDeleteBasin:
		a.call.Cleared(basinName, v.basin.Reason)
	case v.kind == sim.AskTrim:
		a.call.Trimmed(v.stream, v.to, &v.trim)
	case v.kind == sim.AskPolicy:
		a.call.PolicySet(v.stream, v.spec, v.policy.Reason)
	case v.kind == sim.AskDelete:
		a.call.Deleted(v.stream, v.delete.Reason)
	}
}

// Fetched judges the bytes that a reader has fetched.
func (a *verbActor) Fetched(_ *sim.Proc, op *core.Op, out core.Outcome, body world.Body) {
	if r := &a.v.read; r.judge != nil && r.judge.IsJudged() {
		r.judge.Fetched(&r.plan, op, out, body)
	}
}

// startVerb starts a client that carries out a verb.
func (w *Workload) startVerb(s *sim.Sim, v *verb) {
	w.serial++
	w.tellVerbRequest(s, v)
	if !w.cluster.TakesClients() || !w.cluster.Serves() && v.spec.Bucket == basinName {
		return
	}
	if v.spec.DeleteOnEmpty > 0 && !w.pollsHints {
		w.pollHints(s)
	}
	switch {
	case v.kind == sim.AskDeleteBasin:
		w.markBasin(s)
	case v.spec.Bucket == basinName && !enterBasin(s, &v.spec):
		return
	}
	if v.kind == sim.AskCreate {
		v.spec.Leader = w.leaderOfCreate(s)
	}
	if h, ok := s.Laws.(hearer); ok && v.kind == sim.AskDelete {
		h.Asked(law.Ask{Stream: v.stream, Delete: true})
	}
	if w.cluster != nil {
		v.answered = w.noteVerb(s, v)
	}
	s.StartProcess(&verbActor{w: w, name: fmt.Sprintf("client-%d", w.serial), v: v})
}
