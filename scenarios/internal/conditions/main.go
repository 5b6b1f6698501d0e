// Conditions lists the conditions of the host that seeds never take both ways. It is make conditions.
//
// A condition is an operand of an if, or of a case in a switch without a tag. A bug behind an outcome that
// no seed reaches cannot be found by seeds. The host's packages are built with an overlay that notes each
// outcome, and then the seeds of the components and of the whole program run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
)

// servingPath are the packages that decide what clients are told.
var servingPath = []string{
	"prod/gate", "prod/star/ingest", "prod/star/readahead",
	"prod/api", "prod/api/duplex", "prod/api/forward", "prod/streams",
}

// host are all counted packages. The adapters of real stores have conformance suites instead.
var host = slices.Concat(servingPath, []string{
	"prod/cluster", "prod/star", "prod/auditor", "prod/admin", "prod/restore", "prod/seeds", "prod/auditlog", "prod/restore/dryrun", "prod/star/records",
	"prod/admin/salvage", "prod/meta", "prod/star/tails",
	"prod/admin/verify", "prod/budget", "prod/cache", "prod/store/dir", "prod/driver", "prod/mirror", "prod/server",
	"prod/access", "prod/roster", "prod/transfer",
})

// options are the flags, and the packages whose own seeds run and whose conditions are listed.
type options struct {
	first, seeds uint64
	cases        int
	keep         string
	packages     []string
}

func main() {
	var o options
	flag.Uint64Var(&o.first, "first", 1, "the first host seed")
	flag.Uint64Var(&o.seeds, "seeds", 120, "how many host seeds run")
	flag.IntVar(&o.cases, "cases", 400, "how many cases of each component run")
	flag.StringVar(&o.keep, "keep", "", "keep the overlay and the outcomes in this `folder`, and count those of earlier runs too")
	flag.Parse()
	o.packages = flag.Args()
	if len(o.packages) == 0 {
		o.packages = host
	}
	if err := o.run(); err != nil {
		fmt.Fprintln(os.Stderr, "conditions:", err)
		os.Exit(1)
	}
}

func (o *options) run() (err error) {
	for _, p := range o.packages {
		if !slices.Contains(host, p) {
			return fmt.Errorf("%s is not counted: name some of %s", p, strings.Join(host, " "))
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	dir, err := filepath.Abs(o.keep)
	if o.keep == "" {
		dir, err = os.MkdirTemp("", "nova-conditions-")
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	if err != nil {
		return err
	}
	conditions, files, err := instrumentPackages(".", host)
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(dir, files)
	if err != nil {
		return err
	}
	outcomesFile := filepath.Join(dir, "outcomes")
	failure := o.runSeeds(ctx, overlay, outcomesFile)
	outcomes, err := os.ReadFile(outcomesFile)
	if err != nil || ctx.Err() != nil {
		return errors.Join(failure, err, ctx.Err())
	}
	conditions = slices.DeleteFunc(conditions, func(c condition) bool { return !slices.Contains(o.packages, filepath.Dir(c.file)) })
	r := newReport(conditions, string(outcomes), readReasons())
	fmt.Print(r)
	if flag.NArg() > 0 || o.seeds < 120 || o.cases < 400 { // The bounds are for a whole run.
		return failure
	}
	return errors.Join(failure, r.checkBounds())
}

// runSeeds goes on after a failure.
func (o *options) runSeeds(ctx context.Context, overlay, outcomesFile string) (failure error) {
	goCommand := func(args ...string) {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
		cmd.Env = append(cmd.Environ(), outcomesVariable+"="+outcomesFile, fmt.Sprint("RAPID_CHECKS=", o.cases), "RAPID_NOFAILFILE=1")
		if err := cmd.Run(); err != nil {
			failure = errors.Join(failure, fmt.Errorf("%s: %w", cmd, err))
		}
	}
	for _, p := range o.packages {
		tests, err := seededTests(p)
		failure = errors.Join(failure, err)
		if o.cases > 0 && len(tests) > 0 {
			goCommand("test", "-overlay", overlay, "-vet=off", "-count=1", "-timeout=1h", "-run=^("+strings.Join(tests, "|")+")$", "./"+p)
		}
	}
	if o.seeds > 0 {
		goCommand("run", "./scenarios/host/seeded", "-overlay", overlay, fmt.Sprint("-first=", o.first), fmt.Sprint("-seeds=", o.seeds))
	}
	return failure
}

// seededTests returns the tests of a package that draw their cases: those that call rapid, as TestX or through
// a helper testX, and those in seeds_test.go.
func seededTests(dir string) (tests []string, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for _, function := range strings.Split(string(text), "\nfunc ")[1:] {
			name, _, _ := strings.Cut(function, "(")
			if strings.Contains(function, "rapid.Check(") || filepath.Base(file) == "seeds_test.go" && strings.HasPrefix(name, "Test") {
				tests = append(tests, "T"+name[1:])
			}
		}
	}
	return tests, err
}
