package runner

import (
	"fmt"
	"slices"

	"nova/faults"
	"nova/sim"
	"nova/sim/story"
)

// Range judges the runs of the seeds [From, To).
type Range struct {
	Config   sim.Config // as the user has given it
	From, To uint64

	Runs, Broken int // that were added, and those of them that violated an invariant
	Totals       story.Totals

	struck []faults.Aim
}

// Seeds returns how many seeds the range has.
func (r *Range) Seeds() uint64 { return r.To - r.From }

// Add adds a run.
func (r *Range) Add(run Run) {
	r.Runs++
	r.Totals.Add(story.TotalsOf(run.Report))
	if run.Report.Breach != nil {
		r.Broken++
	}
	if run.Config.At != r.Config.At { // The extra runs of --cover have other targets.
		return
	}
	for i, aim := range run.Report.Plan.Aims {
		if run.Report.Strikes[i] > 0 && !slices.Contains(r.struck, aim) {
			r.struck = append(r.struck, aim)
		}
	}
}

// Missed returns the targets that the user has given, in the plan or beside it, and at which no run has injected a
// fault. A range with a violation misses none, since a violation ends a run early.
func (r *Range) Missed() (missed []faults.Aim) {
	if r.Broken > 0 {
		return nil
	}
	targets := []faults.Aim{r.Config.At}
	if r.Config.Plan != nil {
		targets = slices.Concat(r.Config.Plan.Aims[:], targets)
	}
	for _, aim := range targets {
		if aim != (faults.Aim{}) && !slices.Contains(r.struck, aim) && !slices.Contains(missed, aim) {
			missed = append(missed, aim)
		}
	}
	return missed
}

// CheckTargets refuses a configuration with a target that no run could strike, because another takes its place.
func CheckTargets(c *sim.Config) error {
	if c.Plan == nil || c.At == (faults.Aim{}) {
		return nil
	}
	first, last := c.Plan.Aims[0], c.Plan.Aims[1]
	if last == (faults.Aim{}) || last == first || last == c.At {
		return nil
	}
	return fmt.Errorf("a run has at most two targets, and --plan has two already: leave out --at, or at=%s", last)
}
