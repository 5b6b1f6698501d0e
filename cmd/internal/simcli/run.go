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
		Long: `Runs seeds in order, and reports what they reached: operations, outcomes, verdicts,
faults, invariants, requests, each duty's work, the crash table and the crash points.
It ends with the verdict, the seeds that crashed at each row of the crash table, and the
command to run next.

It exits with 1 on a violation. With 100 seeds or more under their own plans, it also
does so if an invariant was never checked, a fault never injected, or a duty never ran.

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
	parallel             int
	record, page         string
	planted              string
	terse                bool // print the lines that faults/mutants reads, and no coverage unless asked
}

// writeRecord writes the record of a run that has broken a law.
func (o *simRun) writeRecord(out io.Writer, c sim.Config, r *sim.Report) error {
	if _, err := io.WriteString(out, o.describeViolation(&c, r)); err != nil || o.record == "" {
		return err
	}
	rec := record.Run(c).Record
	rec.Planted = o.planted
	path, err := rec.Write(o.record)
	if err != nil {
		return err
	}
	line := "its record: %s (nova sim replay, nova sim shrink)\n"
	if o.terse {
		line = "  its record: %s\n"
	}
	_, err = fmt.Fprintf(out, line, path)
	return err
}

// describeViolation says which invariant a run violated, and how to repeat the run.
func (o *simRun) describeViolation(c *sim.Config, r *sim.Report) string {
	if !o.terse {
		return fmt.Sprintf("seed %d violates invariant %d after %d effects: %s\nagain: %s\n or:   %s\n", c.Seed, r.Breach.Law, r.Count.Effects, r.Breach.What, repeatCommand(c, &r.Plan), r.Again())
	}
	text := fmt.Sprintf("broken: law=%d seed=%d effects=%d %s\n", r.Breach.Law, c.Seed, r.Count.Effects, strings.Join(strings.Fields(r.Breach.What), " "))
	if r.Objection != nil {
		text += fmt.Sprintf("  objection: %s\n", r.Objection.What)
	}
	if c.Plan != nil || c.At != (faults.Aim{}) {
		text += fmt.Sprintf("  with the plan %q\n", r.Plan.String())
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
		if result.broken == 0 {
			result.shown, result.report = c, r
		}
		if r.Breach != nil {
			result.broken++
			failed = o.writeRecord(out, c, r)
		}
		p.ran(&reached.Sum, result.broken)
	}
	cfg.Cover = o.cover || !o.terse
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
	sum := &reached.Sum
	summary := fmt.Sprintf("%s, %d effects, %d turns, %d changes; %d broken",
		human.Count(sum.Runs, "run"), sum.Effects, sum.Turns, sum.Changes, result.broken)
	if o.terse {
		summary = fmt.Sprintf("%s, %d effects, %d broken", human.Count(sum.Runs, "seed"), sum.Effects, result.broken)
	}
	if cfg.Restores {
		summary += "\n" + sum.Restores.String()
	}
	if _, err := fmt.Fprintln(out, summary); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return errors.New("interrupted")
	}
	if cfg.Cover {
		whole, err := reached.End(out, o.cover)
		if err != nil {
			return err
		}
		own := cfg.Plan == nil && cfg.Effects == 0 && cfg.At == (faults.Aim{})
		result.uncovered = !whole && (own || o.cover)
		if _, err := io.WriteString(out, o.summary(&cfg, &result)); err != nil {
			return err
		}
	}
	if result.broken > 0 || result.uncovered {
		return cli.Exit(1)
	}
	return nil
}
