package simcli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/faults"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/story"
)

func newSimRun(standalone bool) *cobra.Command {
	var flags simFlags
	o := simRun{record: "records", parallel: runtime.GOMAXPROCS(0)}
	if standalone {
		o = simRun{terse: true, parallel: 1}
	}
	var seeds string
	c := &cobra.Command{
		Use:   "run [--seeds A..B]",
		Short: "Run seeds, and stop at the first that violates an invariant",
		Long: `Each seed simulates a whole cluster under faults. If all pass, the command says what they
have tested, what was allowed because of a fault, and how many crashed at each row of the
crash table. If one fails, it prints the violation, and commands to repeat and shrink it.

It exits with 1 on a violation. With 100 seeds or more under their own plans, it also
does so if an invariant was never checked, a fault never injected, or a duty never ran.
With --at it does so if no seed has injected that fault.

With --cover it repeats runs that passed a crash point at which no process has crashed,
and injects the crash there. It exits with 1 if anything without an exemption remains
uncovered. If 1,000 seeds or more have not passed a crash point, up to 3,000 further
seeds search for it first. Of so many seeds, 3% must crash at each row of the crash table.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			from, to, err := parseSeeds(seeds)
			if err != nil {
				return cli.Usage(c, err)
			}
			cfg, err := flags.config(from)
			if err != nil {
				return cli.Usage(c, err)
			}
			if err := errors.Join(canFill("--record", o.record), canWrite("--html", o.page)); err != nil {
				return err
			}
			return o.seeds(ctx, c.OutOrStdout(), c.ErrOrStderr(), cfg, from, to)
		}),
	}
	f := c.Flags()
	f.StringVar(&seeds, "seeds", "0..100", "a seed, or A..B: from A up to, not including, B")
	f.BoolVar(&o.all, "all", false, "continue after a violation")
	f.BoolVar(&o.cover, "cover", false, "fail where something was not reached")
	f.BoolVar(&o.counters, "counters", false, "also print every counter, and with --cover every exemption")
	f.StringVar(&o.record, "record", o.record, "the folder into which the record of a failing run is written (empty: nowhere)")
	f.StringVar(&o.page, "html", "", "write a run as a page: the first that fails, else the last")
	f.IntVar(&o.parallel, "parallel", o.parallel, "seeds to run in parallel; the output does not depend on it")
	f.BoolVar(&o.progress, "progress", false, "print progress to standard error")
	f.StringVar(&o.planted, "planted", "", "the name of the mutant in this build, for the record")
	flags.register(f)
	return c
}

// parseSeeds reads "A..B" or "A".
func parseSeeds(s string) (from, to uint64, err error) {
	if from, to, err = human.ParseRange(s); err != nil {
		return 0, 0, fmt.Errorf("--seeds %q: give a seed, or A..B with A below B", s)
	}
	return from, to, nil
}

// simRun is how seeds are run.
type simRun struct {
	all, cover, progress bool
	counters             bool
	parallel             int
	record, page         string
	planted              string
	terse                bool // print the lines that faults/mutants reads, and no coverage unless asked
}

// reportViolation prints the violation of a run, and writes its record. It returns the record's path, if any.
func (o *simRun) reportViolation(out io.Writer, c sim.Config, r *sim.Report) (path string, err error) {
	if o.record != "" {
		rec := record.Run(c).Record
		rec.Planted = o.planted
		path, err = rec.Write(o.record)
	}
	text := o.failure(&c, r, path)
	if o.terse {
		text = brokenLines(&c, r, path)
	}
	_, unwritten := io.WriteString(out, text)
	return path, errors.Join(err, unwritten)
}

// brokenLines describes a violation for programs.
func brokenLines(c *sim.Config, r *sim.Report, recordPath string) string {
	text := fmt.Sprintf("broken: law=%d seed=%d effects=%d %s\n", r.Breach.Law, c.Seed, r.Count.Effects, strings.Join(strings.Fields(r.Breach.What), " "))
	if r.Objection != nil {
		text += fmt.Sprintf("  objection: %s\n", r.Objection.What)
	}
	if c.Plan != nil || c.At != (faults.Aim{}) {
		text += fmt.Sprintf("  with the plan %q\n", r.Plan.String())
	}
	if recordPath != "" {
		text += fmt.Sprintf("  its record: %s\n", recordPath)
	}
	return text
}

// seeds runs seeds in order.
func (o *simRun) seeds(ctx context.Context, out, errs io.Writer, cfg sim.Config, from, to uint64) error {
	var failed error
	p := newSimProgress(errs, o.progress, to-from)
	result := rangeResult{from: from, to: to}
	reached := &result.reached
	goes := func() bool { return ctx.Err() == nil && failed == nil && (result.broken == 0 || o.all) }
	took := func(c sim.Config, r *sim.Report) {
		reached.Add(r)
		result.totals.Add(story.TotalsOf(r))
		if c.At == cfg.At { // The extra runs of --cover have other targets.
			result.atTarget += r.AtTarget
		}
		var path string
		if r.Breach != nil {
			path, failed = o.reportViolation(out, c, r)
		}
		if result.broken == 0 {
			result.shown, result.report, result.record = c, r, path
		}
		if r.Breach != nil {
			result.broken++
		}
		p.ran(&reached.Sum, result.broken)
	}
	cfg.Cover = o.cover || o.counters || !o.terse
	sim.CollectSeldom()
	abreast(o.parallel, from, to, func(seed uint64) func() bool {
		c := cfg
		c.Seed = seed
		r := sim.Guarded(c)
		return func() bool {
			took(c, r)
			return goes()
		}
	})
	if o.cover && goes() {
		reached.Steer(cfg, func(c sim.Config) {
			if goes() {
				took(c, sim.Guarded(c))
			}
		})
	}
	p.end()
	if failed != nil {
		return failed
	}
	if o.page != "" && reached.Sum.Runs > 0 {
		if err := writePage(out, o.page, record.Run(result.shown).Record); err != nil {
			return err
		}
	}
	if o.counters || !cfg.Cover || ctx.Err() != nil {
		if err := o.printCounters(out, &cfg, &result); err != nil {
			return err
		}
	}
	if err := ctx.Err(); err != nil {
		return errors.New("interrupted")
	}
	if cfg.At != (faults.Aim{}) && result.atTarget == 0 && result.broken == 0 {
		if _, err := io.WriteString(out, o.missedTarget(&cfg, &result)); err != nil {
			return err
		}
		return cli.Exit(1)
	}
	if cfg.Cover {
		result.gaps = o.gaps(&cfg, &result)
		if _, err := io.WriteString(out, o.summary(&cfg, &result)); err != nil {
			return err
		}
	}
	if result.broken > 0 || len(result.gaps) > 0 {
		return cli.Exit(1)
	}
	return nil
}

// gaps returns what the runs must reach, and have not. Runs that an option restricts are judged only with --cover.
func (o *simRun) gaps(cfg *sim.Config, r *rangeResult) []string {
	if restricted := cfg.Plan != nil || cfg.Effects != 0 || cfg.At != (faults.Aim{}); restricted && !o.cover {
		return nil
	}
	return r.reached.Gaps(o.cover)
}

// printCounters prints the line of sums that programs read, and with --counters all counters.
func (o *simRun) printCounters(out io.Writer, cfg *sim.Config, r *rangeResult) error {
	sum := &r.reached.Sum
	text := fmt.Sprintf("%s, %d effects, %d broken\n", human.Count(sum.Runs, "seed"), sum.Effects, r.broken)
	if cfg.Restores {
		text += sum.Restores.String() + "\n"
	}
	if _, err := io.WriteString(out, text); err != nil || !o.counters {
		return err
	}
	_, err := r.reached.End(out, o.cover)
	return err
}
