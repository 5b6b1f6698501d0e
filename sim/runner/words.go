package runner

import (
	"fmt"
	"strings"

	"nova/internal/human"
	"nova/internal/remedy"
	"nova/sim"
	"nova/sim/coverage"
	"nova/sim/story"
)

// Program is how the user starts the simulator in the commands that a result advises.
type Program string

// The programs. A test advises Novasim, which compiles soonest.
const (
	Nova    Program = "nova sim"
	Novasim Program = "go run ./cmd/novasim"
)

func (run *Run) name() string {
	if !FollowsFromFlags(&run.Config) {
		return "a run with a test's own choices"
	}
	return fmt.Sprint("seed ", run.Config.Seed)
}

// Violation says which invariant a run has violated, and how.
func Violation(run Run) string {
	r := run.Report
	return fmt.Sprintf("FAIL: %s violates %s after %s:\n  %s\n",
		run.name(), story.Invariant(r.Breach.Law), human.Count(r.Count.Effects, "effect"), story.ShortKey(r.Breach.What))
}

// Commands returns the commands that repeat and shrink a violation. They name its record, or its seed if the path is empty.
func (p Program) Commands(run Run, recordPath string) string {
	const both = "Repeat it:              %s replay %s%s\nShrink it to its cause: %[1]s shrink %[2]s\n"
	seed, hasFlags := Arguments(run.Config, run.Report), FollowsFromFlags(&run.Config)
	switch {
	case recordPath == "" && hasFlags:
		return fmt.Sprintf(both, p, seed, "")
	case recordPath == "":
		return "Only a replay file can repeat this run, and none was written.\n"
	}
	text := fmt.Sprintf(both, p, remedy.ShellWord(recordPath), " --story")
	if hasFlags && Flags(&run.Config) != "" { // The record may be gone, and the seed's number alone gives another run.
		text += fmt.Sprintf("Without that file:      %s replay %s\n", p, seed)
	}
	return text
}

// RunCommand returns the command that runs other seeds in the same way.
func (p Program) RunCommand(c *sim.Config, from, to uint64) string {
	return fmt.Sprintf("%s run --seeds %d..%d%s", p, from, to, Flags(c))
}

// MissedTargets ends the output for a range that has missed a target. It advises more seeds, of full length, with a
// command to which it appends the further flags.
func (p Program) MissedTargets(r *Range, furtherFlags string) string {
	var targets []string
	for _, aim := range r.Missed() {
		targets = append(targets, aim.String())
	}
	longer := r.Config
	longer.Effects, longer.Instant = 0, false
	return fmt.Sprintf("FAIL: no invariant was violated, but %s never injected the fault at %s.\nMore seeds or effects may reach it: %s%s\n",
		human.Count(r.Seeds(), "seed"), strings.Join(targets, ", nor that at "),
		p.RunCommand(&longer, r.From, r.From+max(4*r.Seeds(), coverage.RunsForEveryLaw)), furtherFlags)
}

// Interrupted names the runs that a signal has left unfinished, each with the command that repeats it.
func (p Program) Interrupted(unfinished []sim.Config) (text string) {
	for _, c := range unfinished {
		switch {
		case FollowsFromFlags(&c):
			text += fmt.Sprintf("Interrupted while seed %d was running. If it never ends, its log shows where it stops: %s replay %s\n", c.Seed, p, Arguments(c, nil))
		case c.Tape != nil: // The seed says nothing about such a run.
			text += "Interrupted during a run with a test's own choices.\n"
		default:
			text += fmt.Sprintf("Interrupted while seed %d was running with a test's own choices.\n", c.Seed)
		}
	}
	return text
}
