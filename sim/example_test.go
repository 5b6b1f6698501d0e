package sim_test

import (
	"fmt"

	"nova/core"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// uploader is a machine that stores photos. It writes each one's object, and then a row that names it.
type uploader struct {
	process  string
	careless bool // it takes any reply for a success
	call     core.Call
	photo    int
	stored   bool
}

func (m *uploader) Step(t core.Turn) (done bool) {
	for m.photo < 20 {
		key := fmt.Sprintf("photo/%s/%d", m.process, m.photo)
		op := core.Create(core.Obj{Store: "std-a", Key: key}, core.LiteralBody("pixels"), t.Now+500)
		if m.stored {
			op = core.Txn(core.Put(key, ""))
		}
		reply, answered := m.call.Await(t, op)
		if !answered {
			return false
		}
		m.stored = !m.stored && (reply.Outcome == core.OK || m.careless)
		if !m.stored {
			m.photo++
		}
	}
	return true
}

// uploads is the actor that starts an uploader, also after a crash.
type uploads struct{ careless bool }

func (uploads) Name() string { return "uploader" }

func (a uploads) NewMachine(p *sim.Proc) core.Machine {
	return &uploader{process: p.Name, careless: a.careless}
}

// rowsHaveObjects is the invariant. The simulator calls it after each change.
type rowsHaveObjects struct{ sim.Lawless }

func (rowsHaveObjects) WorldChanged(s *sim.Sim, _ *core.Op, changes []world.Change) {
	for _, c := range changes {
		if c.Kind == world.RowPut && s.World.Bucket("std-a").Lookup(c.Key) == nil {
			s.BreakLaw(law.Bytes, "a row names a photo that is not stored")
		}
	}
}

// Another module can run its own machines under the simulator's faults, and judge them by its own
// invariants. Its go.mod needs the lines "require nova v0.0.0" and "replace nova => PATH".
func Example() {
	for _, careless := range []bool{false, true} {
		scene := func(s *sim.Sim) {
			s.Laws = rowsHaveObjects{}
			s.StartProcess(uploads{careless})
		}
		result := "100 seeds pass"
		for seed := range uint64(100) {
			if r := sim.Run(sim.Config{Seed: seed, Scene: scene, Effects: 200, Instant: true}); r.Breach != nil {
				result = r.Breach.What
			}
		}
		fmt.Printf("careless %t: %s\n", careless, result)
	}
	// Output:
	// careless false: 100 seeds pass
	// careless true: a row names a photo that is not stored
}
