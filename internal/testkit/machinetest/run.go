package machinetest

import (
	"slices"

	"nova/core"
)

// maxSteps ends a test whose machines never come to rest.
const maxSteps = 300_000

// Next returns the effect that Step would answer, of any process. If none is ready, p is nil,
// and wake is the end of the first wait, or 0.
func (c *Cluster) Next() (p *Process, i int, wake core.Ms) {
	type choice struct {
		p *Process
		i int
	}
	var ready []choice
	for _, p := range c.Procs {
		for i := 0; i < len(p.Pending) && !p.Paused; i++ {
			switch op := &p.Pending[i].Op; {
			case op.Kind == core.KTake && len(p.Queue) == 0:
			case op.Kind == core.KWait && op.Until-p.Skew > c.Now:
				if wake == 0 || op.Until-p.Skew < wake {
					wake = op.Until - p.Skew
				}
			case c.Rand == nil:
				return p, i, 0
			default:
				ready = append(ready, choice{p, i})
			}
		}
	}
	if len(ready) == 0 {
		return nil, 0, wake
	}
	chosen := ready[c.Rand.IntN(len(ready))]
	return chosen.p, chosen.i, 0
}

// Step answers one effect, lands a delayed one, or moves the clock to the end of the first
// wait. It returns false if nothing is left to happen.
func (c *Cluster) Step() bool {
	if c.Rand != nil && len(c.delayed) > 0 && c.Rand.IntN(8) == 0 {
		c.landDelayed(c.Rand.IntN(len(c.delayed)))
		return true
	}
	p, i, wake := c.Next()
	if p != nil {
		p.Answer(i)
	}
	c.Now = max(c.Now, wake)
	return p != nil || wake != 0
}

// Until steps until a condition holds, and fails the test if it never does.
func (c *Cluster) Until(what string, holds func() bool) {
	c.T.Helper()
	for steps := 0; !holds(); steps++ {
		if steps == maxSteps || !c.Step() {
			c.Failf("never happened: %s", what)
		}
	}
}

// RunFor steps until at least so much time has passed.
func (c *Cluster) RunFor(span core.Ms) {
	for end := c.Now + span; c.Now < end; {
		if !c.Step() {
			c.Now = end
		}
	}
}

// LandDelayed lands every delayed effect.
func (c *Cluster) LandDelayed() {
	for len(c.delayed) > 0 {
		c.landDelayed(0)
	}
}

// DropDelayed discards every delayed effect.
func (c *Cluster) DropDelayed() { c.delayed = nil }

// landDelayed lands a delayed effect, unless it would be a straggler.
func (c *Cluster) landDelayed(i int) {
	r := c.delayed[i]
	c.delayed = slices.Delete(c.delayed, i, i+1)
	if r.op.IsMeta() || c.Now <= max(r.op.Until, r.sent)+c.Dials.Service {
		c.land(r)
	}
}

// Ready returns the indexes of the pending effects that are neither a wait nor a take.
func (p *Process) Ready() (ready []int) {
	for i := range p.Pending {
		if kind := p.Pending[i].Op.Kind; kind != core.KWait && kind != core.KTake {
			ready = append(ready, i)
		}
	}
	return ready
}

// RunUntilWait answers the effects of this process alone, until none is Ready.
func (p *Process) RunUntilWait() {
	for steps := 0; ; steps++ {
		ready := p.Ready()
		if len(ready) == 0 {
			return
		}
		if steps == maxSteps {
			p.cluster.Failf("%s does not come to rest", p.Env.Process)
		}
		p.Answer(ready[0])
	}
}

// RunBefore answers the effects of this process alone, until the oldest is of a kind.
func (p *Process) RunBefore(kind core.Kind) *Process {
	p.cluster.T.Helper()
	for !p.Over() && p.Pending[0].Op.Kind != kind {
		p.Answer(0)
	}
	if p.Over() {
		p.cluster.Failf("%s has ended without %s", p.Env.Process, kind)
	}
	return p
}

// RunPast is RunBefore, and answers that effect too.
func (p *Process) RunPast(kind core.Kind) *Process {
	p.cluster.T.Helper()
	p.RunBefore(kind).Answer(0)
	return p
}
