// Mutation measures the simulator with mutants that nobody chose. It draws a sample of syntactic
// changes of the core, builds them all into one binary, and switches on one at a time. A mutant
// gets only the seeds and small worlds that reach it, and stops at its first violation.
//
//	go run ./sim/internal/mutation -sample 1
//
// It prints a line for each mutant, and the share that was killed (docs/internals/testing.md).
// It is a measurement, and no check: mutants that survive do not make it fail.
//
// # Method
//
// make mutation lists every place in core/{duty,protocol,plan,serve,admin,backup,restore} where it can
// negate a condition, shift a bound, or drop a compare, a write or an assignment, and draws 150 by a
// seed. A run of 1,000 seeds without mutants shows which seeds reach which. Each mutant gets up to 150
// of those, then the first 100,000 states of each bounded model that reaches it. A violation, a panic
// or an endless loop kills it. A survivor changes behaviour if any of its runs differs in any effect,
// time, stored value or answer.
//
// A sample takes about 15 CPU minutes. -only core/plan/ repeats a part. Do not measure checks with the
// sample on which they were developed.
//
// To see which statements the seeds execute:
//
//	go build -cover -coverpkg=./cmd/novasim,./core/duty,./core/protocol,./core/plan,./core/serve,./core/admin -o bin/novasim ./cmd/novasim
//	mkdir -p bin/cover && GOCOVERDIR=bin/cover bin/novasim run --seeds 0..2000 --all --cover
//	go tool covdata percent -i bin/cover
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"

	"nova/faults"
	"nova/sim/explore"
)

// options are the flags.
type options struct {
	sample                       uint64
	mutants, seeds, each, states uint
	only                         *regexp.Regexp
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

func run() error {
	if mutantSwitch != nil {
		return work(os.Stdin, os.Stdout)
	}
	o := options{only: regexp.MustCompile("")}
	flag.Uint64Var(&o.sample, "sample", 1, "the seed that draws the mutants")
	flag.UintVar(&o.mutants, "mutants", 150, "the size of the sample")
	flag.UintVar(&o.seeds, "seeds", 1000, "seeds that are run without a mutant, to see which they reach")
	flag.UintVar(&o.each, "each", 150, "seeds that one mutant gets at most")
	flag.UintVar(&o.states, "states", 100_000, "states of each bounded model that are searched (0: no bounded models)")
	flag.TextVar(o.only, "only", o.only, "run only the mutants of the sample whose description matches this expression")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	scratch, err := os.MkdirTemp("", "nova-mutation-")
	if err != nil {
		return err
	}
	return errors.Join(o.measure(ctx, scratch), os.RemoveAll(scratch))
}

// fate is what became of a mutant.
type fate string

const (
	killed    fate = "killed"
	survived  fate = "SURVIVED"  // it changed a run, and violated nothing
	unchanged fate = "unchanged" // every run that reached it was the same
	unreached fate = "unreached"
)

func (o *options) measure(ctx context.Context, scratch string) error {
	root, err := faults.ModuleRoot(".")
	if err != nil {
		return err
	}
	sites, sources, err := readSites(root)
	if err != nil {
		return err
	}
	drawn := slices.DeleteFunc(sample(sites, o.sample, int(o.mutants)), func(s site) bool { return !o.only.MatchString(s.String()) })
	binary, err := build(ctx, root, scratch, sources, drawn)
	if err != nil {
		return err
	}
	baseline, err := delegate(ctx, binary, task{len(drawn), -1, int(o.states), o.allTrials()})
	if err != nil {
		return err
	}
	if what, why := judge(baseline, baseline); what == killed {
		return fmt.Errorf("without any mutant: %s", why)
	}
	count := map[fate]int{}
	for n := range drawn {
		before := o.reaching(baseline, n)
		after, err := delegate(ctx, binary, task{len(drawn), n, int(o.states), before})
		if err != nil {
			return fmt.Errorf("%s: %w", &drawn[n], err)
		}
		what, why := judge(before, after)
		count[what]++
		fmt.Printf("%-9s %s\t%.160s\n", what, &drawn[n], why)
	}
	fmt.Printf("%d of %d sites: %d unreached, %d changed no run; of the other %d, %d were killed and %d survived\n",
		len(drawn), len(sites), count[unreached], count[unchanged], count[killed]+count[survived], count[killed], count[survived])
	return nil
}

func (o *options) allTrials() (all []trial) {
	for seed := range uint64(o.seeds) {
		all = append(all, trial{Seed: seed})
	}
	if o.states > 0 {
		for _, w := range explore.Worlds() {
			all = append(all, trial{World: w.Name})
		}
	}
	return all
}

// reaching returns the trials of a mutant. Half of its seeds are the first that reach it, and half
// those that reach it most often for their length. The small worlds follow.
func (o *options) reaching(baseline []trial, n int) []trial {
	var seeds, worlds []trial
	for _, t := range baseline {
		switch {
		case t.Reached[n] == 0:
		case t.World == "":
			seeds = append(seeds, t)
		default:
			worlds = append(worlds, t)
		}
	}
	most := min(len(seeds), int(o.each))
	slices.SortStableFunc(seeds[most/2:], func(a, b trial) int {
		return cmp.Compare(int64(b.Reached[n])*a.Effects, int64(a.Reached[n])*b.Effects)
	})
	return append(seeds[:most], worlds...)
}

// judge compares the trials of a mutant with the same trials without it.
func judge(before, after []trial) (fate, string) {
	changed := 0
	for i, t := range after {
		if t.Violation != "" {
			return killed, fmt.Sprintf("trial %d, %s: %s", i+1, &t, t.Violation)
		}
		if t.Trace != before[i].Trace {
			changed++
		}
	}
	switch {
	case len(after) == 0:
		return unreached, ""
	case changed == 0:
		return unchanged, fmt.Sprintf("%d trials", len(after))
	}
	return survived, fmt.Sprintf("changed %d of %d trials", changed, len(after))
}

// delegate lets a worker do a task.
func delegate(ctx context.Context, binary string, t task) (done []trial, err error) {
	in, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, binary)
	cmd.Stdin, cmd.Stderr, cmd.Env = bytes.NewReader(in), os.Stderr, append(os.Environ(), "GOMAXPROCS=1")
	out, err := cmd.Output()
	for line := range bytes.Lines(out) {
		done = append(done, trial{})
		if err := json.Unmarshal(line, &done[len(done)-1]); err != nil {
			return nil, err
		}
	}
	if cmd.ProcessState.ExitCode() == exitEndless && len(done) < len(t.Trials) {
		endless := t.Trials[len(done)]
		endless.Violation = "it does not end"
		return append(done, endless), nil
	}
	return done, err
}
