package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const hostSwitchesFolder = "prod/internal/mutated"

// hostSwitches is a package of the blended build. The environment says which mutant is on, and in
// which file the process notes those that it reaches.
const hostSwitches = `package mutated

import (
	"os"
	"strconv"
	"sync/atomic"

	"nova/core"
)

var (
	on, _   = strconv.Atoi(os.Getenv("NOVA_MUTANT_ON"))
	notes, _ = os.OpenFile(os.Getenv("NOVA_MUTANTS_REACHED"), os.O_WRONLY|os.O_APPEND, 0)
	reached [1 << 12]atomic.Bool
)

func Mutant(n int) bool {
	if !reached[n].Load() && !reached[n].Swap(true) {
		notes.WriteString(strconv.Itoa(n) + "\n")
	}
	return n+1 == on
}

func MutantBound(n int, original, shifted bool) bool {
	return original != (original != shifted && Mutant(n))
}

// MutantWrite drops a compare or a write, by putting a compare in its place that always holds.
func MutantWrite(n int, w core.Write) core.Write {
	if Mutant(n) {
		return core.IfMissing("mutated/" + strconv.Itoa(n))
	}
	return w
}
`

const endless = "it does not end"

// check is one test of a package, or one seed of the host, and what it did without a mutant.
type check struct {
	name, binary, dir string
	args              []string
	isSeed            bool

	took    time.Duration
	reached []string // the numbers of the mutants
}

// run runs the check with a mutant, or with -1 for none. It returns why the check fails, or "".
func (c *check) run(ctx context.Context, mutant int, within time.Duration, notes string) (failure string) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.binary, c.args...)
	cmd.Dir, cmd.WaitDelay = c.dir, time.Second
	cmd.Env = append(os.Environ(), fmt.Sprint("NOVA_MUTANT_ON=", mutant+1), "NOVA_MUTANTS_REACHED="+notes)
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return ""
	case ctx.Err() != nil:
		return endless
	}
	return cmp.Or(string(regexp.MustCompile(`(panic|fatal error|\w+\.go:\d+): .*`).Find(out)), err.Error())
}

// kills reports why the check fails with a mutant. A test has to fail twice, since its order of
// goroutines is not fixed. A check that runs out of time gets much more: the machine may be busy.
func (c *check) kills(ctx context.Context, mutant int) (failure string) {
	within := 10*time.Second + 3*c.took
	failure = c.run(ctx, mutant, within, "")
	if failure == endless || failure != "" && !c.isSeed {
		failure = c.run(ctx, mutant, time.Minute+within, "")
	}
	return failure
}

// measureHost gives each mutant the checks that reach it, the quickest first.
func (o *options) measureHost(ctx context.Context, root, scratch string, sources map[string]string, drawn []site) error {
	texts := map[string]string{hostSwitchesFolder + "/mutated.go": hostSwitches}
	for _, m := range drawn {
		texts[m.file] = hostTarget.blend(m.file, sources[m.file], drawn)
	}
	overlay, err := writeOverlay(root, scratch, texts)
	if err != nil {
		return err
	}
	checks, err := o.buildChecks(ctx, root, scratch, overlay)
	if err != nil {
		return err
	}
	if checks, err = runUnmutated(ctx, checks, filepath.Join(scratch, "reached")); err != nil {
		return err
	}
	count := map[fate]int{}
	for n := range drawn {
		what, why := o.fateOnHost(ctx, checks, n, filepath.Join(root, filepath.Dir(drawn[n].file)))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		count[what]++
		fmt.Printf("%-9s %s\t%.160s\n", what, &drawn[n], why)
	}
	fmt.Printf("of %d mutants, %d were killed, %d survived and %d were not reached\n",
		len(drawn), count[killed], count[survived], count[unreached])
	return nil
}

// fateOnHost gives a mutant all tests of its own folder, some seeds, and half as many other tests.
func (o *options) fateOnHost(ctx context.Context, checks []*check, mutant int, dir string) (fate, string) {
	var seeds, tests, others uint
	for _, c := range checks {
		switch {
		case !slices.Contains(c.reached, strconv.Itoa(mutant)):
			continue
		case c.dir == dir:
			tests++
		case c.isSeed && seeds < o.each:
			seeds++
		case !c.isSeed && others < o.each/2:
			tests, others = tests+1, others+1
		default:
			continue
		}
		if failure := c.kills(ctx, mutant); failure != "" {
			return killed, c.name + ": " + failure
		}
	}
	if seeds+tests == 0 {
		return unreached, ""
	}
	return survived, fmt.Sprintf("%d seeds, %d tests", seeds, tests)
}

// buildChecks builds the tests of the mutated packages and the seeded host.
func (o *options) buildChecks(ctx context.Context, root, scratch, overlay string) (checks []*check, err error) {
	output := func(dir, program string, args ...string) (string, error) {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Dir, cmd.Stderr = dir, os.Stderr
		out, err := cmd.Output()
		if err != nil {
			err = fmt.Errorf("%s: %w", cmd, err)
		}
		return string(out), err
	}
	for _, pkg := range hostTarget.packages {
		binary, dir := filepath.Join(scratch, filepath.Base(pkg)+".test"), filepath.Join(root, pkg)
		if _, err := output(root, "go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, "./"+pkg); err != nil {
			return nil, err
		}
		tests, err := output(dir, binary, "-test.list=^Test")
		if err != nil {
			return nil, err
		}
		for name := range strings.FieldsSeq(tests) {
			args := []string{"-test.run=^" + name + "$", "-test.failfast"}
			checks = append(checks, &check{name: name, binary: binary, dir: dir, args: args})
		}
	}
	binary := filepath.Join(scratch, "host.test")
	if _, err := output(root, "go", "run", "./scenarios/host/seeded", "-overlay", overlay, "-build", binary); err != nil {
		return nil, err
	}
	for seed := uint(1); seed <= o.seeds; seed++ {
		checks = append(checks, &check{
			name: fmt.Sprint("host seed ", seed), binary: binary, dir: filepath.Join(root, "scenarios/host"), isSeed: true,
			args: []string{"-test.run=^TestTheHostKeepsItsWord$", "-runs=1", fmt.Sprint("-first=", seed)},
		})
	}
	return checks, nil
}

// runUnmutated finds out what each check reaches, and returns those that pass, the quickest first.
func runUnmutated(ctx context.Context, checks []*check, notes string) (passing []*check, err error) {
	for _, c := range checks {
		if err := os.WriteFile(notes, nil, 0o600); err != nil {
			return nil, err
		}
		began := time.Now()
		if failure := c.run(ctx, -1, 5*time.Minute, notes); ctx.Err() != nil {
			return nil, ctx.Err()
		} else if failure != "" {
			fmt.Printf("%s fails without any mutant, and is left out: %s\n", c.name, failure)
			continue
		}
		c.took = time.Since(began)
		reached, err := os.ReadFile(notes)
		if err != nil {
			return nil, err
		}
		c.reached, passing = strings.Fields(string(reached)), append(passing, c)
	}
	slices.SortStableFunc(passing, func(a, b *check) int { return cmp.Compare(a.took, b.took) })
	return passing, nil
}
