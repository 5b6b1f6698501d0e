package mutants

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"nova/faults"
	"nova/internal/tier"
)

var (
	rewrite = flag.Bool("rewrite", false, "write the seeds that kill the mutants into faults/kills.txt")
	only    = flag.String("only", "", "run only the mutants whose names match this regular expression")
)

// stalest is how many lines of faults/kills.txt may be missing or out of date. Each costs a search.
const stalest = 8

// Every mutant is killed by each check that it names. For seeds, kills.txt says which one
// does it, so that one run is enough.
//
// Spec I17: Every planted bug names its law and is killed by it: in every test at a seed that is
// known, by `nova sim mutants` on three ranges of seeds
// Spec I20: What a client is told is held to the world: a trim, a policy, a plan that is empty,
// bytes that never came
// Spec F3, F4, F9, F10, G11, G12, G21.
func TestPlantedAreKilled(t *testing.T) {
	tier.Mutants(t)
	if testing.Short() {
		t.Skip("a run of the simulator for every bug")
	}
	root, all := loadAll(t)
	file := filepath.Join(root, "faults", "kills.txt")
	kills := readKills(t, file)
	maps.DeleteFunc(kills, func(name string, _ kill) bool {
		return !slices.ContainsFunc(all, func(p Planted) bool { return p.Name == name && p.killedBySeeds() })
	})
	selected := regexp.MustCompile(*only)
	bugs := slices.DeleteFunc(all, func(p Planted) bool { return !selected.MatchString(p.Name) })
	if len(bugs) == 0 {
		t.Fatalf("no mutant matches %q", *only)
	}
	asIs, builds, err := buildAll(t.Context(), root, t.TempDir(), bugs)
	if err != nil {
		t.Fatal(err)
	}
	if builds.blendErr != nil {
		t.Fatalf("a mutant does not compile: %v", builds.blendErr)
	}
	if slices.Contains(builds.alone, false) {
		asleepIsAsIs(t, builds, asIs)
	}
	results := killAll(t, builds, asIs, kills)

	var stale []string
	for _, r := range results {
		if r.Fate != Killed || r.wrongLaw() {
			continue
		}
		if was, ok := kills[r.Bug.Name]; !ok || was.seed != r.Seed {
			stale = append(stale, r.Bug.Name)
		}
		kills[r.Bug.Name] = kill{r.Law, r.Seed}
	}
	switch {
	case *rewrite: // Also after a failure, so that only the survivors need another search.
		writeKills(t, file, kills)
	case len(stale) > stalest:
		t.Errorf("killed, but not at the seeds of faults/kills.txt: run this test with -rewrite: %v", stale)
	case len(stale) > 0:
		t.Logf("killed, but not at the seeds of faults/kills.txt: %v", stale)
	}
	t.Logf("%d mutants", len(bugs))
	t.Run("guard", func(t *testing.T) { checkGuard(t, builds, results) })
	t.Run("stories", func(t *testing.T) { checkStories(t, builds, results) })
}

// loadAll returns the module's root and every written mutant.
func loadAll(t *testing.T) (root string, bugs []Planted) {
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	bugs, err = Load(filepath.Join(root, "faults", "planted"))
	if err != nil {
		t.Fatal(err)
	}
	return root, bugs
}

// killAll runs every mutant under its killers, and returns what the seeds did to each.
func killAll(t *testing.T, builds *Builds, asIs *sound, kills map[string]kill) []Result {
	var o Options
	o.setDefaults()
	others := checks{Builds: builds, binaries: map[[2]string]func() (string, error){}}
	results := make([]Result, len(builds.bugs))
	one := func(i int) {
		bug := &builds.bugs[i]
		for _, k := range bug.killedBy {
			if err := others.survives(t.Context(), i, k); err != nil {
				t.Errorf("%s: %v\n  breaks: %s", bug.Name, err, bug.Breaks)
			}
		}
		if !bug.killedBySeeds() {
			return
		}
		r := o.kill(t, builds, i, asIs, kills)
		if r.Fate != Killed || r.wrongLaw() {
			t.Errorf("%s: %s by law %s at seed %d: %s\n  breaks: %s", bug.Name, r.Fate, r.byLaw(), r.Seed, r.Why, bug.Breaks)
		} else if *rewrite {
			t.Logf("%s: law %d, seed %d, %s", bug.Name, r.Law, r.Seed, r.Took)
		}
		results[i] = r
	}
	next := make(chan int)
	var lanes sync.WaitGroup
	for range o.Parallel {
		lanes.Go(func() {
			for i := range next {
				one(i)
			}
		})
	}
	for i := range results {
		next <- i
	}
	close(next)
	lanes.Wait()
	return results
}

// kill runs a bug at the seed where it is known to be killed; if it lives there,
// on one range after the other.
func (o *Options) kill(t *testing.T, builds *Builds, i int, asIs *sound, kills map[string]kill) Result {
	r := Result{Bug: &builds.bugs[i]}
	a, fate, err := builds.Wake(t.Context(), i)
	if err != nil {
		r.Fate, r.Why = fate, err.Error()
		return r
	}
	if known, ok := kills[r.Bug.Name]; ok {
		one := *o
		r.From, one.Seeds = known.seed, 1
		if one.hunt(t.Context(), a, &r, asIs); r.Fate == Killed && !r.wrongLaw() {
			return r
		}
	}
	for _, from := range o.From {
		r = Result{Bug: r.Bug, From: uint64(from)}
		if o.hunt(t.Context(), a, &r, asIs); r.Fate == Killed && !r.wrongLaw() {
			break
		}
	}
	return r
}

// asleepIsAsIs holds the build with all bugs, none of them awake, to what the program
// does as it is: else a seed of the one would be another run of the other.
func asleepIsAsIs(t *testing.T, builds *Builds, asIs *sound) {
	t.Helper()
	var said [2]string
	for i, binary := range []string{builds.blend, asIs.binary} {
		out, err := Awake{Binary: binary}.Command(t.Context(), asIs.root, "run", "-seeds", "0..6").Output()
		if err != nil {
			t.Fatalf("run %s: %v", binary, err)
		}
		said[i] = string(out)
	}
	if said[0] != said[1] {
		t.Errorf("with all bugs asleep it says %q, and as it is %q", said[0], said[1])
	}
}

const killsHead = "# Where each planted bug is killed: its name, the law, the seed.\n# Made by go test ./faults/mutants -run TestPlantedAreKilled -rewrite.\n"

// kill is a line of faults/kills.txt.
type kill struct {
	law  int
	seed uint64
}

func readKills(t *testing.T, file string) map[string]kill {
	kills := map[string]kill{}
	text, err := os.ReadFile(file)
	if err != nil && !*rewrite {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var name string
		var k kill
		if _, err := fmt.Sscan(line, &name, &k.law, &k.seed); err != nil {
			t.Fatalf("%s: %q: %v", file, line, err)
		}
		kills[name] = k
	}
	return kills
}

func writeKills(t *testing.T, file string, kills map[string]kill) {
	text := []byte(killsHead)
	for _, name := range slices.Sorted(maps.Keys(kills)) {
		text = fmt.Appendf(text, "%s %d %d\n", name, kills[name].law, kills[name].seed)
	}
	if err := os.WriteFile(file, text, 0o666); err != nil {
		t.Fatal(err)
	}
}
