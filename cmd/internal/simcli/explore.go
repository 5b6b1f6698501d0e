package simcli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/sim/explore"
)

// newSimExplore is `nova sim explore`.
func newSimExplore(standalone bool) *cobra.Command {
	var o explore.Command
	var strategy string
	var all, list bool
	c := &cobra.Command{
		Use:   "explore [--world NAME,… | --all]",
		Short: "Search bounded models in every order of events",
		Long: `Searches bounded models ("worlds") of the real machines, such as two auditors and one
object. It visits every interleaving of their effects, with the crashes, lost replies,
late requests and passing of time that each model allows. Invariants on stored state are
checked in every state, and 4 and 5 at every write. Those that need a long history are
left to sim run.

With --strategy it samples the same models instead: at random, with few preemptions
(pct), or towards states that no walk has reached (guided).

It exits with 1 on a violation, and prints a shortest path to it. It also exits with 1 if
a model's number of states differs from the recorded one.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			out := c.OutOrStdout()
			if !list && len(o.Worlds) == 0 && !all && !standalone {
				return cli.Usage(c, errors.New("nothing was searched: give --all, or --world with some of the names that --list prints"))
			}
			if list {
				_, _ = fmt.Fprintln(out, strings.Join(explore.Names(), "\n"))
				return nil
			}
			var err error
			if o.Strategy, err = explore.ParseStrategy(strategy); err != nil {
				return cli.Usage(c, err)
			}
			if all {
				err = ignoredFlags{}.because("it is every world", "world").check(c, "--all")
			}
			if walks := strategy != "exhaustive"; err == nil && walks {
				err = ignoredFlags{}.because("a walk has no set of states", "whole", "limit").check(c, "walks")
			} else if err == nil {
				err = ignoredFlags{}.because("it is of walks (--strategy)", "seed", "runs", "budget").check(c, "an exhaustive search")
			}
			if err != nil && !standalone { // faults/mutants gives the same flags to every strategy.
				return err
			}
			worlds := cmp.Or(strings.Join(o.Worlds, ", "), "all bounded models")
			err = unlessInterrupted(ctx, "searching "+worlds, func() error { return o.Do(out) })
			if running := o.Running(); running != nil {
				return fmt.Errorf("%w while searching %s", errInterrupted, strings.Join(running, ", "))
			}
			if errors.Is(err, explore.ErrBroken) || errors.Is(err, explore.ErrCount) {
				return cli.Fail(c, err)
			}
			return err
		}),
	}
	f := c.Flags()
	f.StringSliceVar(&o.Worlds, "world", nil, "the worlds to search, by name")
	f.BoolVar(&all, "all", false, "search every world")
	f.BoolVar(&list, "list", false, "list the worlds")
	f.StringVar(&strategy, "strategy", "exhaustive", "random, pct, guided or exhaustive")
	f.Uint64Var(&o.Seed, "seed", 0, "seed of the walks")
	f.IntVar(&o.Runs, "runs", 0, "walks of each world, at most")
	f.DurationVar(&o.Budget, "budget", 0, "processor time of each world's walks (default 10s, unless --runs is given)")
	f.DurationVar(&o.Total, "total", 0, "processor time for all worlds in turn, a little of each at a time, until an invariant is violated")
	f.BoolVar(&o.NoReduction, "whole", false, "without partial-order reduction")
	f.IntVar(&o.Limit, "limit", 0, "states of each world, at most")
	f.IntVar(&o.Parallel, "parallel", 1, "worlds to search in parallel")
	f.IntVar(&o.Trace, "trace", 60, "lines to print of the path to a violation")
	return c
}
