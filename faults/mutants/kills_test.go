package mutants

import (
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"nova/faults"
	"nova/internal/components"
	"nova/internal/testkit/tier"
)

var (
	rewrite    = flag.Bool("rewrite", false, "write the seeds that kill the mutants into faults/kills.txt and faults/planted")
	only       = flag.String("only", "", "run only the mutants whose names match this regular expression")
	slice      = flag.Uint("slice", 0, "run only this one of the -slices, from 0")
	sliceCount = flag.Uint("slices", 1, "into how many slices the mutants are divided")
)

// Every mutant is killed by each check that it names. For seeds, kills.txt says which one
// does it, so that one run is enough. A stale seed costs a search.
//
// Spec I17: Every mutant is killed by the model, script or test that it names, or by its recorded seed
// or one that a search finds. Of those that core seeds kill, `nova sim mutants` demands a kill by the
// named law on each range of seeds
// Spec I20: What a client is told is compared with what is stored: seeds kill the mutants
// `trim-is-told-and-not-done`, `policy-is-told-and-not-set`, `read-plans-nothing` and
// `read-claims-bytes-that-never-came`
// Spec F3, F4, F9, F10, G11, G21, L8, L10, L11, L13, L14, C1.
func TestPlantedAreKilled(t *testing.T) {
	tier.Mutants(t)
	if testing.Short() {
		t.Skip("a run of the simulator for every bug")
	}
	others, asIs := buildChecks(t)
	builds := others.Builds
	var results []Result
	t.Run("core-seeds", func(t *testing.T) { results = killByCoreSeeds(t, builds, asIs) })
	t.Run("host-seeds", func(t *testing.T) { killByHostSeeds(t, others) })
	t.Run("others", func(t *testing.T) {
		asleepIsAsIs(t, builds, asIs)
		forSelected(builds.bugs, func(i int, bug *Planted) {
			for _, k := range bug.killedBy {
				if err := others.survives(t.Context(), i, k); err != nil {
					t.Errorf("%s: %v\n  breaks: %s", bug.Name, err, bug.Breaks)
				}
			}
		})
	})
	t.Run("guard", func(t *testing.T) { checkGuard(t, builds, results) })
	t.Run("stories", func(t *testing.T) { checkStories(t, builds, results) })
}

// buildChecks builds the simulator with all mutants, and without any.
func buildChecks(t *testing.T) (*checks, *sound) {
	root, all := loadAll(t)
	if !slices.ContainsFunc(all, isSelected) {
		t.Fatalf("no mutant matches %q", *only)
	}
	// All are built whichever are selected, so that Go's cache serves the next selection.
	asIs, builds, err := buildAll(t.Context(), root, t.TempDir(), all)
	if err != nil {
		t.Fatal(err)
	}
	if builds.blendErr != nil {
		t.Fatalf("a mutant does not compile: %v", builds.blendErr)
	}
	tests, err := components.List(root)
	if err != nil {
		t.Fatal(err)
	}
	return &checks{Builds: builds, components: tests, binaries: map[[2]string]func() (string, error){}}, asIs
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

func isSelected(bug Planted) bool {
	hash := uint(crc32.ChecksumIEEE([]byte(bug.Name)))
	return hash%*sliceCount == *slice && regexp.MustCompile(*only).MatchString(bug.Name)
}

// forSelected calls do for each mutant that the flags select, on all cores.
func forSelected(bugs []Planted, do func(i int, bug *Planted)) {
	next := make(chan int)
	var lanes sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		lanes.Go(func() {
			for i := range next {
				do(i, &bugs[i])
			}
		})
	}
	for i := range bugs {
		if isSelected(bugs[i]) {
			next <- i
		}
	}
	close(next)
	lanes.Wait()
}

// killByCoreSeeds returns what the seeds did to each mutant. With -rewrite it records each new seed at once,
// so that an interrupted run loses no search.
func killByCoreSeeds(t *testing.T, builds *Builds, asIs *sound) []Result {
	file := filepath.Join(builds.root, "faults", "kills.txt")
	recorded := readKills(t, file)
	kills := maps.Clone(recorded)
	maps.DeleteFunc(kills, func(name string, _ kill) bool {
		return !slices.ContainsFunc(builds.bugs, func(p Planted) bool { return p.Name == name && p.killedBySeeds() })
	})
	var mu sync.Mutex // guards kills and the file
	var o Options
	o.setDefaults()
	results := make([]Result, len(builds.bugs))
	forSelected(builds.bugs, func(i int, bug *Planted) {
		if !bug.killedBySeeds() {
			return
		}
		r, runs := o.coreSeed(t.Context(), builds, i, asIs, recorded)
		results[i] = r
		if r.Fate != Killed || r.wrongLaw() {
			t.Errorf("%s: %s by law %s at seed %d, the last of %d: %s\n  breaks: %s", bug.Name, r.Fate, r.byLaw(), r.Seed, runs, r.Why, bug.Breaks)
			return
		}
		if runs > 1 {
			t.Logf("%s: seed %d kills it, after a search of %d seeds in %s", bug.Name, r.Seed, runs, r.Took)
		}
		if *rewrite {
			mu.Lock()
			defer mu.Unlock()
			kills[bug.Name] = kill{r.Law, r.Seed}
			writeKills(t, file, kills)
		}
	})
	return results
}

func killByHostSeeds(t *testing.T, c *checks) {
	forSelected(c.bugs, func(i int, bug *Planted) {
		for _, k := range bug.killedBy {
			if k.kind != byHost {
				continue
			}
			seed, err := c.hostSeed(t.Context(), i, k.seeds)
			if err == nil && seed != k.seeds[0] {
				t.Logf("%s: host seed %d kills it, and %d no longer does", bug.Name, seed, k.seeds[0])
				if *rewrite {
					err = recordHostSeed(filepath.Join(c.root, "faults", "planted", bug.Name+".txt"), k.seeds, seed)
				}
			}
			if err != nil {
				t.Errorf("%s: %v\n  breaks: %s", bug.Name, err, bug.Breaks)
			}
		}
	})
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

const killsHead = "# Where each planted bug is killed: its name, the law, the seed.\n# Made by make regenerate.\n"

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
		t.Error(err)
	}
}
