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
	"nova/internal/failures"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/record"
	"nova/sim/runner"
)

func newSimRun(standalone bool) *cobra.Command {
	var flags simFlags
	o := simRun{records: runner.Records{Dir: "records"}, parallel: runtime.GOMAXPROCS(0)}
	if standalone {
		o = simRun{terse: true, parallel: 1}
	}
	var seeds string
	c := &cobra.Command{
		Use:   "run [--seeds A..B]",
		Short: "Run seeds, and stop at the first that violates an invariant",
		Long: `Each seed simulates a whole cluster under faults. If a seed violates an invariant, the command
prints the violation, saves the run in a replay file, and prints the commands that repeat and
shrink it. If you interrupt the command, it names the seeds that were running.

If all seeds pass, the command says what they have tested, and which failures the checks have
tolerated because an injected fault explains them. It then prints the crash table: the moments
at which a crash is most dangerous, and how many seeds crashed a process at each.

The command exits with 1 if:
  - a seed violates an invariant;
  - you gave a target with --at or --plan, and no seed injected the fault there;
  - 100 seeds or more ran without --plan, --at, --effects, --instant or --no-backups, and together
    they missed an invariant, a kind of fault, a duty or a kind of restore that at least one seed
    in five reaches. That does not happen by chance.

Random faults may miss the step that you have changed, so --at names it as a target. A target is a
row of the crash table, or a step and its effect from faults/boundaries/list.txt. The simulator
crashes a process there, in addition to the seed's other faults. After a step you can add @ROLE, to
target the step only when that role runs it, and then one of these suffixes:

  =before, =after  crash the process before or after the effect
  =silent          perform the effect, and crash the process before it gets the reply
  =pause           stall the process for a while; this suffix and those below crash nothing
  =slow            perform the effect after a delay, and give the right reply
  =late            reply that the outcome is unknown, and perform the effect afterwards
  =lost-reply      perform the effect, and reply that the outcome is unknown
  =refusal         make the object store or the metastore reject the request, as with a 503
  =damaged-row     make a row that the step reads undecodable for a while
  =jump            make the process's clock wrong for a while

The simulator injects the fault the 1st, 2nd, 4th, 8th … time that a process reaches the target. To
inject a fault other than a crash every time, put every- before its name, as in =every-late.

A fault plan says which faults a run has, and how often. The seed chooses it, unless you give --plan.
A plan holds up to two targets, and a rate for each kind of fault. For example,
--plan 'at=… at=… lease-lost=4000' has two targets, and also injects the fault lease-lost at 4,000 of
every million effects. That fault ends a running process's session in the metastore, and has nothing
to do with write leases.

--cover also demands what is rarer, and a crash at every crash point, which is a place where the
code sends an effect. If seeds passed a crash point but none crashed there, the command repeats
such a run and injects the crash. It exits with 1 if anything remains untested that has no
exemption in sim/coverage. With 1,000 seeds or more, it first tries up to 3,000 further seeds to
reach the crash points that none has passed, and 3% of the seeds must crash at each row of the
crash table.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			from, to, err := parseSeeds(seeds)
			if err != nil {
				return cli.Usage(c, err)
			}
			cfg, err := flags.Config(from)
			if err == nil {
				err = runner.CheckTargets(&cfg)
			}
			if err != nil {
				return cli.Usage(c, err)
			}
			if err := errors.Join(canFill("--record", o.records.Dir), canWrite("--html", o.page)); err != nil {
				return err
			}
			return o.seeds(ctx, c.OutOrStdout(), c.ErrOrStderr(), cfg, from, to)
		}),
	}
	f := c.Flags()
	f.StringVar(&seeds, "seeds", "0..100", "one seed, or A..B for the seeds from A up to, but not including, B")
	f.BoolVar(&o.all, "all", false, "continue after a violation")
	f.BoolVar(&o.cover, "cover", false, "also fail if the seeds leave a crash point or anything else untested")
	f.BoolVar(&o.counters, "counters", false, "also print every counter, and with --cover every exemption")
	f.StringVar(&o.records.Dir, "record", o.records.Dir, "the folder for the replay files of failing runs (empty: write none)")
	f.StringVar(&o.page, "html", "", "write the first failing run, or else the last run, to this file as a web page")
	f.IntVar(&o.parallel, "parallel", o.parallel, "seeds to run in parallel; standard output does not depend on it")
	f.BoolVar(&o.progress, "progress", false, "print progress to standard error")
	f.StringVar(&o.records.Mutant, "planted", "", "the name of the mutant (deliberate bug) in this build, which replay files then state")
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
	page                 string
	records              runner.Records
	terse                bool // print the lines that faults/mutants reads, and no coverage unless asked
}

// reportViolation prints the violation of a run, writes its record, and prints the commands that repeat and shrink
// it. It returns the record's path, if any.
func (o *simRun) reportViolation(out io.Writer, run runner.Run) (path string, err error) {
	text := runner.Violation(run)
	if o.terse {
		text = brokenLines(&run.Config, run.Report)
	}
	_, unwritten := io.WriteString(out, text) // It comes first, since another seed may kill the process meanwhile.
	path, err = o.records.Write(run)
	text = o.program().Commands(run, path)
	if o.terse && path != "" {
		text = fmt.Sprintf("  its record: %s\n%s", path, text)
	}
	if unwritten == nil {
		_, unwritten = io.WriteString(out, text)
	}
	return path, errors.Join(err, unwritten)
}

// brokenLines describes a violation for programs.
func brokenLines(c *sim.Config, r *sim.Report) string {
	text := fmt.Sprintf("broken: law=%d seed=%d effects=%d %s\n", r.Breach.Law, c.Seed, r.Count.Effects, strings.Join(strings.Fields(r.Breach.What), " "))
	if r.Objection != nil {
		text += fmt.Sprintf("  objection: %s\n", r.Objection.What)
	}
	if c.Plan != nil || c.At != (faults.Aim{}) {
		text += fmt.Sprintf("  with the plan %q\n", r.Plan.String())
	}
	return text
}

// mostEarlyKinds bounds the kinds of violation that are printed before their turn.
const mostEarlyKinds = 5

// seeds runs seeds in order. The first violation of a kind also goes to errs if it has to wait for an earlier seed,
// which may never end, or kill the process.
func (o *simRun) seeds(ctx context.Context, out, errs io.Writer, cfg sim.Config, from, to uint64) error {
	cfg.Seed, cfg.Cover = from, o.cover || o.counters || !o.terse
	result := rangeResult{Range: runner.Range{Config: cfg, From: from, To: to}}
	var failed error
	p := newSimProgress(errs, o.progress, to-from)
	goes := func() bool { return failed == nil && (result.Broken == 0 || o.all) }
	take := func(run runner.Run) bool {
		var path string
		if run.Report.Breach != nil {
			path, failed = o.reportViolation(out, run)
			if ctx.Err() != nil { // Recording repeats a run, and many may be waiting. Their commands name their seeds.
				o.records.Dir = ""
			}
		}
		if result.Broken == 0 {
			result.shown, result.record = run, path
		}
		result.Add(run)
		result.reached.Add(run.Report)
		p.ran(&result.reached.Sum, result.Broken)
		return goes()
	}
	kinds := map[string]bool{} // of the violations so far
	ended := func(run runner.Run) {
		if run.Report.Breach == nil || len(kinds) == mostEarlyKinds || ctx.Err() != nil {
			return
		}
		kind, awaited := failures.Kind(run.Report.Breach.String()), from+uint64(result.Runs)
		if !kinds[kind] && run.Config.Seed != awaited {
			p.end()
			_, _ = fmt.Fprintf(errs, "While seed %d is still running:\n%s%s", awaited, runner.Violation(run), o.program().Commands(run, ""))
		}
		kinds[kind] = true
	}
	sim.CollectSeldom()
	runner := runner.Runner{Parallel: o.parallel}
	runner.Each(ctx, cfg, to-from, ended, take)
	if o.cover && goes() {
		result.reached.Steer(cfg, func(c sim.Config) {
			if goes() {
				runner.Each(ctx, c, 1, nil, take)
			}
		})
	}
	p.end()
	if ctx.Err() != nil {
		_, err := io.WriteString(out, o.program().Interrupted(runner.Unfinished()))
		failed = errors.Join(failed, err)
	}
	if failed != nil {
		return failed
	}
	return o.conclude(ctx, out, &result)
}

// conclude writes the page, and prints the verdict on a range.
func (o *simRun) conclude(ctx context.Context, out io.Writer, result *rangeResult) error {
	cfg := &result.Config
	if o.page != "" && result.Runs > 0 && ctx.Err() == nil {
		if err := writePage(out, o.page, record.Run(result.shown.Config).Record); err != nil {
			return err
		}
	}
	if o.counters || !cfg.Cover || ctx.Err() != nil {
		if err := o.printCounters(out, cfg, result); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	if len(result.Missed()) > 0 {
		if _, err := io.WriteString(out, o.missedTargets(result)); err != nil {
			return err
		}
		return cli.Exit(1)
	}
	if cfg.Cover {
		result.gaps = o.gaps(cfg, result)
		if _, err := io.WriteString(out, o.summary(result)); err != nil {
			return err
		}
	}
	if result.Broken > 0 || len(result.gaps) > 0 {
		return cli.Exit(1)
	}
	return nil
}

// gaps returns what the runs must reach, and have not. Runs that an option restricts are judged only with --cover.
func (o *simRun) gaps(cfg *sim.Config, r *rangeResult) []string {
	restricted := cfg.Plan != nil || cfg.Effects != 0 || cfg.At != (faults.Aim{}) || cfg.Instant || cfg.NoBackups
	if restricted && !o.cover {
		return nil
	}
	return r.reached.Gaps(o.cover)
}

// printCounters prints the line of sums that programs read, and with --counters all counters.
func (o *simRun) printCounters(out io.Writer, cfg *sim.Config, r *rangeResult) error {
	sum := &r.reached.Sum
	text := fmt.Sprintf("%s, %d effects, %d broken\n", human.Count(sum.Runs, "seed"), sum.Effects, r.Broken)
	if cfg.Restores {
		text += sum.Restores.String() + "\n"
	}
	if _, err := io.WriteString(out, text); err != nil || !o.counters {
		return err
	}
	_, err := r.reached.End(out, o.cover)
	return err
}
