package simcli

import (
	"fmt"
	"strings"

	"nova/faults"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/coverage"
	"nova/sim/story"
)

// rangeResult is what came of the seeds [from, to).
type rangeResult struct {
	from, to uint64
	reached  coverage.Reached
	totals   story.Totals
	broken   int         // runs that violated an invariant
	shown    sim.Config  // the first of them, or else the last run
	report   *sim.Report // of shown
	record   string      // the path of its record; "": none
	atTarget int         // faults that --at has injected
	gaps     []string    // what the runs must reach, and have not
}

// program is how the user starts the simulator.
func (o *simRun) program() string {
	if o.terse {
		return "go run ./cmd/novasim"
	}
	return "nova sim"
}

// failure is the violation of a run, and the commands that repeat and shrink it. They name its record,
// or its seed if the path is empty.
func (o *simRun) failure(c *sim.Config, r *sim.Report, recordPath string) string {
	run, explain := seedArguments(c, r), ""
	if recordPath != "" {
		run, explain = shellWord(recordPath), " --story"
	}
	return fmt.Sprintf("FAIL: seed %d violates %s after %s:\n  %s\nRepeat it:              %s replay %s%s\nShrink it to its cause: %[5]s shrink %[6]s\n",
		c.Seed, story.Invariant(r.Breach.Law), human.Count(r.Count.Effects, "effect"), story.ShortKey(r.Breach.What), o.program(), run, explain)
}

// summary ends the output for a range.
func (o *simRun) summary(cfg *sim.Config, r *rangeResult) (text string) {
	runs, seeds := uint64(r.reached.Sum.Runs), r.to-r.from
	switch {
	case r.broken > 0:
		if o.terse { // So far it has printed only lines for programs.
			text = o.failure(&r.shown, r.report, r.record)
		}
		if o.all {
			text += fmt.Sprintf("%d of %s violated an invariant.\n", r.broken, human.Count(runs, "run"))
		}
		return text
	case len(r.gaps) > 0:
		if o.cover && !o.counters {
			text = coverage.NotCut(&r.reached.Sum)
		}
		return text + fmt.Sprintf("FAIL: no invariant was violated, but %s tested too little. Not reached: %s.\nSee whether more seeds reach it: %s\n",
			human.Count(seeds, "seed"), strings.Join(r.gaps, ", "), o.runCommand(cfg, r.from, r.from+max(2*seeds, coverage.RunsForRareKinds)))
	}
	which := fmt.Sprintf("seeds %d to %d", r.from, r.to-1)
	if seeds == 1 {
		which = fmt.Sprint("seed ", r.from)
	}
	text = fmt.Sprintf("PASS: every invariant held in %s (%s).\n", human.Count(seeds, "simulated cluster"), which)
	if runs > seeds {
		text += fmt.Sprintf("They also held in %s, made to crash a process at each point that these had missed.\n", human.Count(runs-seeds, "extra run"))
	}
	text += "\n" + r.totals.Text()
	if o.cover {
		text += "\nProcesses crashed at every crash point that these runs must reach. --counters accounts for the others.\n"
	}
	return text + fmt.Sprintf("\n%s\nNext, try other seeds: %s\n", r.reached.CrashTable(), o.runCommand(cfg, r.to, r.to+seeds))
}

// missedTarget ends the output for a range in which --at has injected nothing. It advises more seeds, of full length.
func (o *simRun) missedTarget(cfg *sim.Config, r *rangeResult) (text string) {
	if o.terse {
		text = fmt.Sprintf("missed: %s\n", cfg.At)
	}
	longer, seeds := *cfg, r.to-r.from
	longer.Effects, longer.Instant = 0, false
	return text + fmt.Sprintf("FAIL: no invariant was violated, but %s never injected the fault at %s.\nMore seeds or effects may reach it: %s\n",
		human.Count(seeds, "seed"), cfg.At, o.runCommand(&longer, r.from, r.from+max(4*seeds, coverage.RunsForEveryLaw)))
}

// runCommand is the command that runs other seeds in the same way.
func (o *simRun) runCommand(cfg *sim.Config, from, to uint64) string {
	command := fmt.Sprintf("%s run --seeds %d..%d%s", o.program(), from, to, flagsOf(cfg, cfg.Plan))
	if cfg.At != (faults.Aim{}) {
		command += " --at " + shellWord(cfg.At.String())
	}
	if o.cover {
		command += " --cover"
	}
	return command
}
