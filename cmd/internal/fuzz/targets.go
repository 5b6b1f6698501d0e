package fuzz

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"nova/faults"
	"nova/faults/boundaries"
	"nova/faults/boundaries/source"
	"nova/internal/human"
)

// Targets are the steps at which every second seed injects a fault. With the zero value no seed does.
//
// The seeds go through a list of targets again and again: each fault at each edited step, and then at the
// other steps of the same machines. Many steps are passed by only some seeds, so a target that a seed has
// missed gets further seeds.
type Targets struct {
	since   string // the commit from which the machines differ
	change  source.Change
	list    []string       // as --at takes them
	pending []string       // the rest of the list
	misses  map[string]int // by target: the seeds in a row that have not reached it
	reached map[string]int // by step: the seeds that have injected a fault there
}

// targetFaults are injected in this order; None stands for crashes. Failed requests come first, because the
// seeds without a target crash at a step more often than they fail there.
var targetFaults = [...]faults.Kind{
	faults.Refusal, faults.Late, faults.None, faults.LostReply, faults.Pause, faults.Slow, faults.Jump, faults.DamagedRow,
}

// seedsPerTarget is after how many misses the search goes on with the next target.
const seedsPerTarget = 5

// TargetsSince returns the steps of the machines in which the source tree around a folder differs from a commit.
// This program must have been built from that tree.
func TargetsSince(ctx context.Context, folder, commit string) (Targets, error) {
	root, err := faults.ModuleRoot(folder)
	if err != nil {
		return Targets{}, err
	}
	var complaint strings.Builder
	git := exec.CommandContext(ctx, "git", "archive", "--format=zip", "-0", "--end-of-options", commit, "core")
	git.Dir, git.Stderr = root, &complaint
	archive, err := git.Output()
	if err != nil {
		return Targets{}, fmt.Errorf("read the folder core of commit %s: %w: %s", commit, err, strings.TrimSpace(complaint.String()))
	}
	earlier, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return Targets{}, fmt.Errorf("read the folder core of commit %s: %w", commit, err)
	}
	change, err := source.Compare(earlier, os.DirFS(root))
	if err != nil {
		return Targets{}, err
	}
	return targetsOf(commit, change)
}

func targetsOf(commit string, change source.Change) (Targets, error) {
	t := Targets{since: commit, change: change, misses: map[string]int{}, reached: map[string]int{}}
	others := slices.DeleteFunc(slices.Clone(change.All), func(name string) bool { return slices.Contains(change.Edited, name) })
	for _, steps := range [][]string{change.Edited, others} {
		for _, kind := range targetFaults {
			for _, name := range steps {
				i := boundaries.IndexNamed(name)
				if i < 0 {
					return Targets{}, fmt.Errorf("this build does not know the step %s: run go generate ./faults/boundaries, and build it again", name)
				}
				if !faults.IsWithHost(boundaries.All()[i].Op) || kind == faults.None || kind == faults.Pause {
					t.list = append(t.list, faults.Aim{Boundary: i + 1, Kind: kind}.String())
				}
			}
		}
	}
	return t, nil
}

// take returns the target of a seed that begins, or "".
func (t *Targets) take(seed uint64) string {
	if t.list == nil || seed%2 == 1 {
		return ""
	}
	if len(t.pending) == 0 {
		t.pending = t.list
	}
	return pop(&t.pending)
}

// note notes whether a seed has injected the fault of its target. That may be one of an earlier search.
func (t *Targets) note(target string, reached bool) {
	switch step, _, _ := strings.Cut(target, "="); {
	case !slices.Contains(t.list, target):
	case reached:
		t.reached[step]++
		delete(t.misses, target)
	case t.misses[target]+1 == seedsPerTarget:
		delete(t.misses, target)
	default:
		t.misses[target]++
		t.pending = slices.Concat([]string{target}, t.pending)
	}
}

// String says at what the search aims.
func (t *Targets) String() string {
	if t.list == nil {
		return fmt.Sprintf("no machine differs from %s, so no seed has a target", t.since)
	}
	return fmt.Sprintf("every second seed aims at the machines that differ from %s, which have %s", t.since, human.Count(len(t.change.All), "step"))
}

// report says at which steps seeds have injected the fault of their target. Each of its two lists names so many at most.
func (t *Targets) report(most int) string {
	if t.list == nil {
		return ""
	}
	var reached, missed []string
	for _, name := range t.change.All {
		if seeds := t.reached[name]; seeds > 0 {
			reached = append(reached, fmt.Sprintf("%s (%s)", name, human.Count(seeds, "seed")))
		} else {
			missed = append(missed, name)
		}
	}
	list := func(head string, steps []string) string {
		switch {
		case steps == nil:
			return ""
		case len(steps) > most:
			steps = append(steps[:most], fmt.Sprintf("and %d more in %s", len(steps)-most, summaryFile))
		}
		return fmt.Sprintf("  %-12s %s\n", head, strings.Join(steps, ", "))
	}
	return fmt.Sprintf("\nAimed seeds injected faults at %d of the %s of the machines that differ from %s:\n%s%s",
		len(reached), human.Count(len(t.change.All), "step"), t.since, list("reached", reached), list("not reached", missed))
}
