package simcli

import (
	"fmt"
	"strings"

	"nova/internal/human"
	"nova/sim/coverage"
	"nova/sim/runner"
)

// rangeResult is what came of a range of seeds.
type rangeResult struct {
	runner.Range
	reached coverage.Reached
	shown   runner.Run // the first run that violated an invariant, or else the last run
	record  string     // the path of its record; "": none
	gaps    []string   // what the runs must reach, and have not
}

// program is how the user starts the simulator.
func (o *simRun) program() runner.Program {
	if o.terse {
		return runner.Novasim
	}
	return runner.Nova
}

// summary ends the output for a range.
func (o *simRun) summary(r *rangeResult) (text string) {
	runs, seeds := uint64(r.reached.Sum.Runs), r.Seeds()
	switch {
	case r.Broken > 0:
		if o.terse { // So far it has described the violation only for programs.
			text = runner.Violation(r.shown) + o.program().Commands(r.shown, r.record)
		}
		if o.all {
			text += fmt.Sprintf("%d of %s violated an invariant.\n", r.Broken, human.Count(runs, "run"))
		}
		return text
	case len(r.gaps) > 0:
		if o.cover && !o.counters {
			text = coverage.NotCut(&r.reached.Sum)
		}
		return text + fmt.Sprintf("FAIL: no invariant was violated, but %s tested too little. Not reached: %s.\nSee whether more seeds reach it: %s\n",
			human.Count(seeds, "seed"), strings.Join(r.gaps, ", "), o.runCommand(r, r.From, r.From+max(2*seeds, coverage.RunsForRareKinds)))
	}
	which := fmt.Sprintf("seeds %d to %d", r.From, r.To-1)
	if seeds == 1 {
		which = fmt.Sprint("seed ", r.From)
	}
	text = fmt.Sprintf("PASS: every invariant held in %s (%s).\n", human.Count(seeds, "simulated cluster"), which)
	if runs > seeds {
		text += fmt.Sprintf("They also held in %s, aimed at the crash points that those seeds had missed.\n", human.Count(runs-seeds, "extra run"))
	}
	text += "\n" + r.Totals.Text()
	if o.cover {
		text += "\nProcesses crashed at every crash point that these runs must reach. --counters says why the others are exempt.\n"
	}
	return text + fmt.Sprintf("\n%s\nNext, try other seeds: %s\n", r.reached.CrashTable(), o.runCommand(r, r.To, r.To+seeds))
}

// missedTargets ends the output for a range that has injected nothing at a target.
func (o *simRun) missedTargets(r *rangeResult) (text string) {
	if o.terse {
		for _, target := range r.Missed() {
			text += fmt.Sprintf("missed: %s\n", target)
		}
	}
	return text + o.program().MissedTargets(&r.Range, o.coverFlag())
}

// runCommand is the command that runs other seeds in the same way.
func (o *simRun) runCommand(r *rangeResult, from, to uint64) string {
	return o.program().RunCommand(&r.Config, from, to) + o.coverFlag()
}

func (o *simRun) coverFlag() string {
	if o.cover {
		return " --cover"
	}
	return ""
}
