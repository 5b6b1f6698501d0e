package weeks

import (
	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/sim"
)

// process is an actor that starts once, and its machine.
type process struct {
	cluster *cluster
	name    string
	step    func(core.Turn, *core.Env) bool
	env     *core.Env
}

func (c *cluster) spawn(name string, step func(core.Turn, *core.Env) bool) *sim.Proc {
	return c.sim.StartProcess(&process{cluster: c, name: name, step: step})
}

func (p *process) Name() string { return p.name }

func (p *process) Step(t core.Turn) bool { return p.step(t, p.env) }

func (p *process) NewMachine(proc *sim.Proc) core.Machine {
	p.env = &proc.Env
	p.env.Dials.StagedBytes, p.env.Dials.BusyBytes = shipped.StagedBytes(0, p.cluster.Cache)
	p.env.Stores.ByClass[core.Standard] = p.env.Stores.ByClass[core.Standard][:1]
	return p
}

// MayRestart implements sim.RestartDecider.
func (p *process) MayRestart() bool { return false }

// Role is the name of a duty's queue, or that of the process.
func (p *process) Role(at core.Path) string {
	if p.name == "auditor" && int(at.Branch(0)) < keys.Queues {
		return keys.Queue(at.Branch(0)).String()
	}
	return p.name
}

// AuditorPath implements sim.Auditor.
func (p *process) AuditorPath(at core.Path) (core.Path, bool) { return at, p.name == "auditor" }

// Gave counts what the star has acknowledged. A refusal ends the run.
func (p *process) Gave(proc *sim.Proc, _, val string) {
	answer, err := serve.DecodeAnswer(val)
	if err != nil || answer.Outcome == serve.Failed {
		proc.Sim.BreakLaw(law.Contract, "a request to the star fails: %s (%v)", answer.Reason, err)
	}
	for _, ack := range answer.Acks {
		if ack.Reason != serve.None {
			proc.Sim.BreakLaw(law.Contract, "a record is refused: %s", ack.Reason)
		}
		p.cluster.meter.Appended += p.cluster.RecordBytes
	}
}

// steady leaves nothing to chance: each kind of request always takes the same time.
type steady struct {
	sim.Choices
	sim *sim.Sim
	end core.Ms
}

func (c steady) DoNext() bool {
	c.sim.RunTimers()
	if movable := c.sim.MovableEffects(); len(movable) > 0 {
		c.sim.MoveEffect(movable[0])
		return true
	}
	at, ok := c.sim.NextTimer()
	c.sim.PassTimeTo(at)
	return ok && at < c.end
}

// bytesPerMs is the speed of one request to a store.
const bytesPerMs = 100_000

func (steady) DelayOf(e *sim.Effect) core.Ms {
	switch op := &e.Op; {
	case op.IsStore():
		return 30 + core.Ms((op.Len+core.BodySize(op.Body))/bytesPerMs)
	case op.Mutates():
		return 5
	}
	return 1
}

func (steady) EndWaitEarly(*sim.Effect, int) core.Ms { return -1 }

func (steady) RepliesAtOnce(*sim.Effect) bool { return true }

func (steady) AdmittedEarly(*sim.Effect) bool { return false }

func (steady) EffectMoves(*sim.Effect) {}
