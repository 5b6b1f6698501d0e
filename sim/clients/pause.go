package clients

import (
	"fmt"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
)

// pauseOnce sends, once in every eighth run, an operator who pauses one queue for some polls. The
// choice follows from the dials, so that no other run is drawn otherwise because of it.
func (w *Workload) pauseOnce(s *sim.Sim) (sent bool) {
	d := &s.Dials
	h := uint64(d.PollEvery+5*d.SessionTTL+17*d.OrphanGrace+71*d.LiveHeadProbe) * 0x9e3779b97f4a7c15 >> 32
	if w.acts++; h%8 != 3 || w.acts != int(h>>3%64) {
		return false
	}
	s.CountRequest(sim.AskPause)
	w.pause(s, &sim.Request{Kind: sim.AskPause.String(), Part: int(h >> 9 % uint64(keys.Queues)), HoldFor: core.Ms(2+h>>12%6) * d.PollEvery})
	return true
}

// pause sends an operator who pauses a queue for a while.
func (w *Workload) pause(s *sim.Sim, a *sim.Request) {
	w.serial++
	a.Serial = w.serial
	s.TellRequest(a)
	s.StartProcess(&pauseActor{name: fmt.Sprintf("operator-%d", w.serial), queue: keys.Queue(a.Part), hold: a.HoldFor})
}

// pauseActor is an operator who pauses a queue. In the simulator the pause lasts as long as the
// process, and until its session runs out.
type pauseActor struct {
	name  string
	queue keys.Queue
	hold  core.Ms
}

func (a *pauseActor) Name() string { return a.name }

func (a *pauseActor) Role(core.Path) string { return "pause" }

func (a *pauseActor) MayRestart() bool { return false }

func (a *pauseActor) NewMachine(*sim.Proc) core.Machine {
	return &pauseRoot{queue: a.queue, hold: a.hold}
}

type pauseRoot struct {
	queue keys.Queue
	hold  core.Ms
	until core.Ms // 0: the pause is not written yet
	call  core.Call
}

func (r *pauseRoot) Step(t core.Turn) bool {
	if r.until == 0 {
		if _, ok := r.call.AwaitFunc(t, func() core.Op {
			return core.Txn(admin.Pause(format.Pause{Since: t.Now, Until: t.Now + r.hold, Reason: "a try", By: "somebody"}, r.queue)...)
		}); !ok {
			return false
		}
		r.until = t.Now + r.hold
	}
	_, ok := r.call.Await(t, core.Wait(r.until))
	return ok
}

func (r *pauseRoot) State() any { return r }
