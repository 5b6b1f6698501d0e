package clients

import (
	"fmt"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/internal/oracle"
)

// operatorActor is an operator who takes a star out of use. If the decommission is cut, the
// operator begins again.
type operatorActor struct {
	w     *Workload
	name  string
	order admin.Order
	done  bool
}

func (a *operatorActor) Name() string { return a.name }

func (a *operatorActor) Role(core.Path) string { return "decommission" }

func (a *operatorActor) MayRestart() bool { return !a.done && a.w.cluster.Serves() }

func (a *operatorActor) NewMachine(p *sim.Proc) core.Machine {
	r := &operatorRoot{env: &p.Env, order: a.order}
	p.Sim.NoteInput(a.order)
	if a.w.oracle != nil {
		r.call = new(a.w.oracle.Begin(p))
	}
	return r
}

// ProcessEnded notes that the decommission has ended, whether it succeeded or was refused because the
// star had come back.
func (a *operatorActor) ProcessEnded(p *sim.Proc, cut bool) {
	if !cut && !a.order.Wait { // The operator has seen what is in the way, and now waits for it.
		a.order.Wait = true
		p.Sim.CallAfter(0, func() {
			if a.MayRestart() && p.Sim.Running(a) == nil {
				p.Sim.StartProcess(a)
			}
		})
		return
	}
	if a.done = a.done || !cut; cut {
		return
	}
	p.Sim.Logf(p, "ended", "decommission of %s", a.order.Star)
}

type operatorRoot struct {
	env   *core.Env
	order admin.Order
	verb  admin.Decommission
	call  *oracle.Call // nil: nothing is judged
}

func (r *operatorRoot) Step(t core.Turn) bool {
	v := r.verb.Step(t, r.env, &r.order)
	if v != core.Working && r.call != nil && r.call.IsJudged() {
		r.call.Decommissioned(&r.order, v, &r.verb.Report)
	}
	return v != core.Working
}

func (r *operatorRoot) State() any { return &r.verb }

// decommission sends an operator for a star, mostly one that does not run. Another star, of a
// new name, takes its place.
func (w *Workload) decommission(s *sim.Sim) {
	a := w.stars[s.Tape().Choose(len(w.stars))]
	if s.Running(a) != nil && s.Tape().Choose(8) < 7 {
		return // mostly one that does not run
	}
	if _, out := s.World.Meta.Lookup(keys.Decommission(a.name)); out && s.Tape().Choose(4) < 3 {
		return
	}
	s.CountRequest(sim.AskDecommission)
	x := &sim.Request{Kind: sim.AskDecommission.String(), Star: a.name, CoolDown: s.Tape().Choose(4) == 3, Force: s.Tape().Choose(4) == 3}
	if !s.LosesMetastore() { // A restore would take them for a chain that the log lacks.
		x.Strays = s.Tape().Choose(7)
	}
	if s.Options.AllInputs {
		x.Part = s.Tape().Choose(3) / 2
	}
	if n := len(w.stars); n < maxStars {
		x.Successor, x.Class = starName(n), core.Class(s.Tape().Choose(core.Classes))
	}
	w.sendOperator(s, a, x)
}

// maxStars is how many stars a run has at most, one after another.
const maxStars = 6

// finishDecommissions sends operators for all decommissions that are not finished.
func (w *Workload) finishDecommissions(s *sim.Sim) {
	for _, o := range w.operators {
		if !o.done && s.Running(o) == nil {
			s.StartProcess(o)
		}
	}
	from, end := keys.DecommissionsRange()
	var left []string
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		star, err := keys.ParseDecommission(r.Key)
		g, err2 := format.DecodeDecommission(r.Val)
		if err == nil && err2 == nil && g.Phase != format.DecommissionDone {
			left = append(left, star)
		}
		return true
	})
	for _, star := range left {
		w.serial++
		s.StartProcess(&operatorActor{w: w, name: fmt.Sprintf("operator-%d", w.serial), order: admin.Order{Star: star, Wait: true}})
	}
}
