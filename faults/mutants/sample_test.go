package mutants

import (
	"flag"
	"math/rand/v2"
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

var (
	sampleSeed = flag.Uint64("sample", uint64(time.Now().Unix()/86400), "the seed of the sample of mutants (default: the day's)")
	sampleSize = flag.Int("sample-size", 60, "how many mutants the sample has")
)

// Of mutants that nobody has chosen, nine in ten shrink to a hundred choices in the default budget, and as
// many have a story that names the mutated duty or machine. No story blames another.
func TestASampleShrinksAndNamesItsCause(t *testing.T) {
	tier.Soak(t)
	const mostChoices = 100
	root, all := loadAll(t)
	kills := readKills(t, filepath.Join(root, "faults", "kills.txt"))
	asIs, builds, err := buildAll(t.Context(), root, t.TempDir(), all)
	if err != nil {
		t.Fatal(err)
	}
	sample := slices.DeleteFunc(rand.New(rand.NewPCG(*sampleSeed, 0)).Perm(len(all)), func(i int) bool {
		return !all[i].killedBySeeds() || !isSelected(all[i]) || testing.Short() && !slices.Contains(soon, all[i].Name)
	})
	sample = sample[:min(len(sample), *sampleSize)]
	var o Options
	o.setDefaults()
	var mu sync.Mutex
	short, named := 0, 0
	forSelected(all, func(i int, bug *Planted) {
		if !slices.Contains(sample, i) {
			return
		}
		r, _ := o.coreSeed(t.Context(), builds, i, asIs, kills)
		choices, why := shrinks(t, builds, i, r.Seed, time.Minute)
		if why != "" {
			t.Errorf("%s: %s", bug.Name, why)
			return
		}
		_, isNamed := checkCause(t, builds, i, shrunkFile(builds, i))
		t.Logf("%s: %d choices; its machine is named: %t", bug.Name, choices, isNamed)
		mu.Lock()
		defer mu.Unlock()
		if choices <= mostChoices {
			short++
		}
		if isNamed {
			named++
		}
	})
	t.Logf("-sample %d: of %d mutants, %d shrink to %d choices, and %d are named", *sampleSeed, len(sample), short, mostChoices, named)
	if len(sample) == 0 || 10*min(short, named) < 9*len(sample) {
		t.Error("both must be nine in ten")
	}
}

var (
	markStack     = regexp.MustCompile(`(?m)^planted in: (.*)$`)
	runsAllDuties = regexp.MustCompile(`^core/duty/(auditor|drain|job)`)
	lastReceiver  = regexp.MustCompile(`.*\(\*(\w+)\)`)
	innerCapital  = regexp.MustCompile(`\B[A-Z]`)
	guiltyJob     = regexp.MustCompile(`(?s)the guilty job .*(the steps of that job:.*)`)
)

// checkCause replays a record, and reports whether the story names the machine that has run mutant i, or its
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
	return story, hasName(story)
}

// machineNames returns the steps of the machines on a stack. Those that run all duties, or all parts of a
// star, count only if there is no other. A machine without steps, such as the gate, has the words of its type.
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
	if outermost := lastReceiver.FindStringSubmatch(stack); steps == nil && outermost != nil {
		return []string{strings.ToLower(innerCapital.ReplaceAllString(outermost[1], " $0"))}
	}
	return steps
}
