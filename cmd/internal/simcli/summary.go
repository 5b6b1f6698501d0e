package simcli

import (
	"fmt"

	"nova/faults"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/coverage"
)

// rangeResult is what came of the seeds [from, to).
type rangeResult struct {
	from, to  uint64
	reached   coverage.Reached
	broken    int         // runs that violated an invariant
	shown     sim.Config  // the first of them, or else the last run
	report    *sim.Report // of shown
	uncovered bool        // the runs have not reached all that they must
}

// summary is the last screen of a range: the verdict, the crash table, and the command to run next.
func (o *simRun) summary(cfg *sim.Config, r *rangeResult) string {
	program := "nova sim"
	if o.terse {
		program = "go run ./cmd/novasim"
	}
	runSeeds := func(from, to uint64) string {
		command := fmt.Sprintf("%s run --seeds %d..%d%s", program, from, to, flagsOf(cfg, cfg.Plan))
		if cfg.At != (faults.Aim{}) {
			command += " --at " + shellWord(cfg.At.String())
		}
		if o.cover {
			command += " --cover"
		}
		return command
	}
	runs, seeds := human.Count(r.reached.Sum.Runs, "run"), r.to-r.from
	verdict := fmt.Sprintf("PASS: seeds %d..%d: every invariant held in %s.", r.from, r.to, runs)
	next := "try other seeds: " + runSeeds(r.to, r.to+seeds)
	switch {
	case r.broken > 0:
		verdict = fmt.Sprintf("FAIL: %d of %s violated an invariant. The first is seed %d:\n  %s", r.broken, runs, r.shown.Seed, r.report.Breach)
		plan := r.shown.Plan
		if r.shown.At != (faults.Aim{}) {
			plan = &r.report.Plan
		}
		next = fmt.Sprintf("shrink it to its cause: %s shrink %d%s", program, r.shown.Seed, flagsOf(&r.shown, plan))
	case r.uncovered:
		verdict = fmt.Sprintf("FAIL: every invariant held in %s, but they reached too little: see \"uncovered\" above.", runs)
		next = "see whether more seeds reach it: " + runSeeds(r.from, r.from+max(2*seeds, coverage.RunsForRareKinds))
	case o.cover:
		verdict += "\nProcesses crashed at every crash point that is not exempt."
	}
	return fmt.Sprintf("\n%s\n\n%s\nNext, %s\n", verdict, r.reached.CrashTable(), next)
}
