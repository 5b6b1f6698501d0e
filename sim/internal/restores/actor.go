package restores

import (
	"fmt"

	"nova/core"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/world"
)

const (
	roleStar    = "star"
	roleAuditor = "auditor"
	roleRestore = "restore"
	roleHost    = "host"
)

// stepper steps a machine, and reports whether it has finished.
type stepper func(core.Turn, *core.Env) bool

// actor is a star, an auditor, a client or the operator.
type actor struct {
	scene    *scene
	fleet    *fleet
	name     string
	role     string
	restarts bool
	begin    func() stepper // returns the machine of a new process
	ended    func()         // may be nil
}

// Name includes the fleet, because an old star may run beside its successor.
func (a *actor) Name() string { return fmt.Sprintf("%s-of-%d", a.name, a.fleet.number) }

func (a *actor) NewMachine(p *sim.Proc) core.Machine {
	p.Env.Generation = a.fleet.generation
	if a.role == roleRestore || a.role == roleHost {
		return &ungated{a.begin(), &p.Env}
	}
	return &host{actor: a, proc: p, machine: a.begin(), sent: map[core.Path]sent{}}
}

func (a *actor) MayRestart() bool {
	return a.restarts && a.fleet.old == nil && (a.role != roleStar || !a.scene.stopped)
}

func (a *actor) OldMetastore() *world.World { return a.fleet.old }

func (a *actor) Timekeeping() sim.Timekeeping {
	return sim.Timekeeping{HostChecksClock: a.role == roleAuditor}
}

func (a *actor) Role(at core.Path) string {
	switch branch := at.Branch(0); {
	case branch == branchKeeper:
		return "backup"
	case branch == branchSweep:
		return "sweep"
	case branch >= branchCheck:
		return roleHost
	case a.role == roleAuditor && int(branch) < keys.Queues:
		return keys.Queue(branch).String()
	}
	return a.role
}

func (a *actor) Gave(p *sim.Proc, _, answer string) { a.scene.takeAnswer(a.fleet, p, answer) }

func (a *actor) ProcessEnded(*sim.Proc, bool) {
	if a.ended != nil {
		a.ended()
	}
}

// ungated is the root of a machine whose effects do not pass a gate.
type ungated struct {
	machine stepper
	env     *core.Env
}

func (u *ungated) Step(t core.Turn) bool { return u.machine(t, u.env) }
