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
	"strconv"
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
	switch {
	case len(args) == 0:
		return errors.New("give a tier, such as quick: see internal/testkit/tier")
	case args[0] == "soak":
		return soak(args[1:], os.Stdout)
	}
	flags := slices.DeleteFunc(slices.Clone(args[1:]), func(flag string) bool { return flag == "-properties" })
	return filter{args[0], slices.Contains(args, "-race"), slices.Contains(args, "-properties")}.run(flags)
}

// filter selects tests.
type filter struct {
	tier             string
	race, properties bool
}

func (f filter) run(flags []string) error {
	groups, names, err := f.choose()
	if err != nil {
		return err
	}
	r := report{out: os.Stdout, repeat: tier.Variable + "=" + f.tier + " go test -count 1"}
	for _, variable := range []string{"RAPID_CHECKS", "RAPID_SEED"} {
		if value := os.Getenv(variable); value != "" {
			r.repeat = variable + "=" + value + " " + r.repeat
		}
	}
	var own []string
	if f.tier != "quick" || f.properties { // The other tiers skip themselves, but quick tests do not.
		own = []string{"-run", "^(" + strings.Join(names, "|") + ")$"}
	}
	if f.race {
		// The detector can abort if two threads fire timers of one bubble (go.dev/issue/78156). It finds races by the
		// order of events, and needs no second thread for that.
		own = append(own, "-cpu", "1")
		r.repeat += " -race -cpu 1"
	}
	for _, folder := range slices.Sorted(maps.Keys(groups)) {
		var keep []string
		if folder != "" {
			keep = []string{"-ldflags=-s -w", "-o", folder + "/"}
		}
		err = errors.Join(err, f.goTest(&r, slices.Concat(keep, groups[folder], own, flags)))
	}
	if err = errors.Join(err, r.saveTimes(os.Getenv("NOVA_TEST_TIMES"))); err != nil {
		return fmt.Errorf("the %s tests have FAILED (%w). To repeat:\n  %s", f.tier, err, strings.Join(r.failures, "\n  "))
	}
	if r.passed == 0 {
		return fmt.Errorf("no %s test has run with the flags %q", f.tier, flags)
	}
	return nil
}

func (f filter) goTest(r *report, args []string) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), tier.Variable+"="+f.tier), os.Stderr
	if f.race {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1") // The detector needs it.
	}
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	return errors.Join(r.read(events), cmd.Wait())
}

// choose returns the directories that have selected tests, and the names of these tests. The directories are
// grouped by the folder that keeps their binaries, which is "" if they are not kept.
func (f filter) choose() (groups map[string][]string, names []string, err error) {
	namesIn, concurrent := map[string][]string{}, map[string]bool{}
	err = walk(".", func(path string, file *ast.File) {
		if f.race && isConcurrent(path, file) {
			concurrent[dirOf(path)] = true
		}
		for _, t := range testsOf(path, file) {
			selected := namesIn[t.dir]
			isSeeded := t.dir == seededDir && t.tier == "computing"
			if t.tier == f.tier && !isSeeded && (t.isProperty || !f.properties) {
				selected = append(selected, t.name)
			}
			namesIn[t.dir] = selected
		}
	})
	groups = map[string][]string{}
	namesakes := map[string]int{} // Go names a binary after the last part of its directory, which a few share.
	for _, dir := range slices.Sorted(maps.Keys(namesIn)) {
		namesakes[filepath.Base(dir)]++
		if len(namesIn[dir]) == 0 || (f.race && !concurrent[dir]) {
			continue
		}
		folder := ""
		if kept := os.Getenv("NOVA_TEST_BINARIES"); kept != "" && !f.race {
			folder = filepath.Join(kept, strconv.Itoa(namesakes[filepath.Base(dir)]))
		}
		groups[folder], names = append(groups[folder], dir), append(names, namesIn[dir]...)
	}
	if err == nil && len(names) == 0 {
		err = fmt.Errorf("no test has the tier %q: see internal/testkit/tier", f.tier)
	}
	return groups, names, err
}
