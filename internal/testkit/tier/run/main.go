// Run runs the tests of one tier, from the root of the module:
//
//	go run ./internal/testkit/tier/run TIER [FLAGS OF GO TEST]
//
// It builds only the packages that have such tests, and with -race only those that start goroutines. It
// ends with the command that repeats each failure. If NOVA_TEST_TIMES names a file, each test's time is
// appended to it.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"nova/internal/testkit/tier"
)

// seededDir has its computing tests run by scenarios/host/seeded, under a runtime that repeats them.
const seededDir = "./scenarios/host"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		return errors.New("give a tier, such as quick: see internal/testkit/tier")
	}
	name, flags := args[0], args[1:]
	race := slices.Contains(flags, "-race")
	dirs, names, err := choose(name, race)
	if err != nil {
		return err
	}
	if name != "quick" { // The other tiers skip themselves, but quick tests do not.
		flags = append([]string{"-run", "^(" + strings.Join(names, "|") + ")$"}, flags...)
	}
	if race {
		// The detector can abort if two threads fire timers of one bubble (go.dev/issue/78156). It finds races by the
		// order of events, and needs no second thread for that.
		flags = append([]string{"-cpu", "1"}, flags...)
	}
	cmd := exec.Command("go", slices.Concat([]string{"test", "-json"}, dirs, flags)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), tier.Variable+"="+name), os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := report{out: os.Stdout, repeat: tier.Variable + "=" + name + " go test -count 1"}
	if seed := os.Getenv("RAPID_SEED"); seed != "" {
		r.repeat = "RAPID_SEED=" + seed + " " + r.repeat
	}
	if race {
		r.repeat += " -race -cpu 1"
	}
	if err = errors.Join(r.read(events), cmd.Wait(), r.saveTimes(os.Getenv("NOVA_TEST_TIMES"))); err != nil {
		return fmt.Errorf("the %s tests have FAILED (%w). To repeat:\n  %s", name, err, strings.Join(r.failures, "\n  "))
	}
	if r.passed == 0 {
		return fmt.Errorf("no %s test has run with the flags %q", name, args[1:])
	}
	return nil
}

// choose returns the directories that have tests of a tier, and the names of these tests.
func choose(tier string, race bool) (dirs, names []string, err error) {
	namesIn, concurrent := map[string][]string{}, map[string]bool{}
	err = walk(".", func(path string, file *ast.File) {
		if !strings.HasSuffix(path, "_test.go") && startsGoroutines(file) {
			concurrent["./"+filepath.ToSlash(filepath.Dir(path))] = true
		}
		for _, t := range testsOf(path, file) {
			if t.tier == tier && (t.dir != seededDir || tier != "computing") {
				namesIn[t.dir] = append(namesIn[t.dir], t.name)
			}
		}
	})
	for _, dir := range slices.Sorted(maps.Keys(namesIn)) {
		if !race || concurrent[dir] {
			dirs, names = append(dirs, dir), append(names, namesIn[dir]...)
		}
	}
	if err == nil && len(dirs) == 0 {
		err = fmt.Errorf("no test has the tier %q: see internal/testkit/tier", tier)
	}
	return dirs, names, err
}
