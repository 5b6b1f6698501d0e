package mutants

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/faults/boundaries"
	"nova/internal/testkit/tier"
)

// Nine in ten mutants shrink to a hundred choices in the default budget, which their build counts in runs and
// effects. Of those that are no known misses, as many still have a story that shows the mutated machine. No story
// blames another.
func TestAllShrinkAndShowTheirCause(t *testing.T) {
	tier.Soak(t)
	const mostChoices = 100
	c, asIs := buildChecks(t)
	builds := c.Builds
	kills, misses := readKills(t, filepath.Join(builds.root, "faults", "kills.txt")), readMisses(t, builds.root)
	var o Options
	o.setDefaults()
	var mu sync.Mutex
	var judged, expected int
	var long, unnamed []string
	forSelected(builds.bugs, func(i int, bug *Planted) {
		if !bug.killedBySeeds() || (testing.Short() && !slices.Contains(soon, bug.Name)) {
			return
		}
		r, _ := o.coreSeed(t.Context(), builds, i, asIs, kills)
		choices, why := shrinks(t, builds, i, r.Seed, time.Minute)
		if why != "" {
			t.Errorf("%s: %s", bug.Name, why)
			return
		}
		_, isNamed := checkCause(t, builds, i, shrunkFile(builds, i))
		mu.Lock()
		defer mu.Unlock()
		judged++
		if choices > mostChoices {
			long = append(long, bug.Name)
		}
		if !misses[bug.Name] {
			expected++
			if !isNamed {
				unnamed = append(unnamed, bug.Name)
			}
		}
	})
	t.Logf("%d of %d mutants keep more than %d choices: %v", len(long), judged, mostChoices, long)
	t.Logf("%d of %d stories no longer show their machine: %v", len(unnamed), expected, unnamed)
	if judged == 0 || 10*len(long) > judged || 10*len(unnamed) > expected {
		t.Error("each may be one in ten at most")
	}
}

var (
	markStack     = regexp.MustCompile(`(?m)^planted in: (.*)$`)
	runsAllDuties = regexp.MustCompile(`^core/duty/(auditor|drain|job)`)
	// eventSteps matches the step of each event, and the steps of the job's effects. It matches no prose.
	eventSteps = regexp.MustCompile(`(?m)\[\w+\.\w+\]$|^the steps of that job:(?:\s+\w+\.\w+)+\s`)
	guiltyJob  = regexp.MustCompile(`(?s)the guilty job .*(the steps of that job:.*)`)
)

// checkCause replays a record, and reports whether the story shows an effect of the machine that has run mutant i, or of its
// duty. It fails the test if the story calls another job guilty.
func checkCause(t *testing.T, builds *Builds, i int, args ...string) (story []byte, isNamed bool) {
	a, _, err := builds.Wake(t.Context(), i)
	if err != nil {
		t.Error(err)
		return nil, false
	}
	var stacks strings.Builder
	cmd := a.Command(t.Context(), builds.root, append([]string{"replay", "-story"}, args...)...)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), stacksVariable+"=1"), &stacks
	story, _ = cmd.Output() // It exits with 1.
	var names []string
	for _, stack := range markStack.FindAllStringSubmatch(stacks.String(), -1) {
		names = append(names, machineNames(t, builds.root, stack[1])...)
	}
	hasName := func(text []byte) bool {
		return names != nil && regexp.MustCompile(`\b(`+strings.Join(names, "|")+`)[\s:\])]`).Match(text)
	}
	if job := guiltyJob.FindSubmatch(story); job != nil && !hasName(job[1]) {
		t.Errorf("%s: the story blames a job that has not run the mutant:\n%s", builds.bugs[i].Name, job[0])
	}
	return story, slices.ContainsFunc(eventSteps.FindAll(story[max(0, bytes.LastIndex(story, []byte(storyStart))):], -1), hasName)
}

// machineNames returns the steps of the machines on a stack. Those that run all duties, or all parts of a
// star, count only if there is no other. Code without steps, such as the gate, has no name that an event could show.
func machineNames(t *testing.T, root, stack string) (steps []string) {
	for frame := range strings.FieldsSeq(stack) {
		file, _, _ := strings.Cut(frame, ":")
		if file == "core/serve/star.go" || steps != nil && runsAllDuties.MatchString(file) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Error(err)
		}
		for _, m := range boundaries.Committed().Machines {
			pkg, _, _ := strings.Cut(m.Type, ".")
			for _, name := range m.Names {
				if pkg == path.Base(path.Dir(file)) && strings.Contains(string(text), "case "+name) {
					steps = append(steps, pkg+"."+name)
				}
			}
		}
	}
	return steps
}
