package shrink

import (
	"time"

	"nova/sim"
)

const (
	// EffectTime is what an effect takes of a counted budget.
	EffectTime = 10 * time.Microsecond
	// effectsPerStart is what the start of a run counts as.
	effectsPerStart = 100
)

// Counted returns options whose budget is spent by the runs' effects, and not by a clock. So the search gives the
// same result on every machine. A run counts when the next begins.
func (o Options) Counted() Options {
	var now time.Time
	scene, last := o.Scene, &sim.Sim{}
	o.Now = func() time.Time { return now }
	o.Scene = func(s *sim.Sim) {
		now = now.Add(time.Duration(effectsPerStart+last.Count.Effects) * EffectTime)
		last = s
		scene(s)
	}
	return o
}
