package clients

import (
	"fmt"

	"nova/core"
	"nova/core/admin"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/internal/oracle"
)

// isAnythingParked reports whether a parked marker stands.
func isAnythingParked(s *sim.Sim) (yes bool) {
	from, end := keys.ParkRange()
	s.World.Meta.Range(from, end, func(core.Row) bool { yes = true; return false })
	return yes
}

// unpark sends an operator who puts parked markers back into their queues: one by its key, those
// of a queue by its name, or with "" all.
func (w *Workload) unpark(s *sim.Sim, which string) {
	s.CountRequest(sim.AskUnpark)
	w.serial++
	if !w.stopped {
		s.TellRequest(&sim.Request{Kind: sim.AskUnpark.String(), Serial: w.serial, Key: which})
	}
	order := admin.Unparking{Key: which}
	for q := range keys.Queue(keys.Queues) {
		if q.String() == which {
			order = admin.Unparking{OneQueue: true, Queue: q}
		}
	}
	w.unparker = &unparkActor{w: w, order: order, name: fmt.Sprintf("operator-%d", w.serial)}
	s.StartProcess(w.unparker)
}

// unparkActor is an operator who puts parked markers back, once.
type unparkActor struct {
	w     *Workload
	name  string
	order admin.Unparking
}

func (a *unparkActor) Name() string { return a.name }

func (a *unparkActor) Role(core.Path) string { return "unpark" }

func (a *unparkActor) MayRestart() bool { return false }

func (a *unparkActor) NewMachine(p *sim.Proc) core.Machine {
	r := &unparkRoot{env: &p.Env, order: &a.order}
	p.Sim.NoteInput(a.order)
	if a.w.oracle != nil {
		r.call = new(a.w.oracle.Begin(p))
		r.call.Unparks(r.order)
	}
	return r
}

type unparkRoot struct {
	env   *core.Env
	order *admin.Unparking
	verb  admin.Unpark
	call  *oracle.Call // nil: nothing is judged
}

func (r *unparkRoot) Step(t core.Turn) bool {
	v := r.verb.Step(t, r.env, r.order)
	if v != core.Working && r.call != nil && r.call.IsJudged() {
		r.call.Unparked(v, &r.verb)
	}
	return v != core.Working
}

func (r *unparkRoot) State() any { return &r.verb }

// unparkSome draws which of the parked markers an operator puts back.
func (w *Workload) unparkSome(s *sim.Sim) {
	parked := rowsUnder(s, "park")
	key := parked[s.Tape().Choose(len(parked))].Key
	queue, marker, _ := keys.ParsePark(key)
	w.unpark(s, orEdge(s, 2, "", key, marker, queue.String()))
}
