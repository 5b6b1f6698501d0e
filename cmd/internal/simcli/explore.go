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
		Long: `A bounded model, or "world", is a small scene of Nova's real code, such as two auditors and
one object. The command tries every order of their effects, with the crashes, lost replies,
late requests and passing of time that the world allows. In every state it checks the
invariants on stored rows and objects. At every write it also checks that readers miss no
object (invariant 4), and that cursors only rise (5). Only "nova sim run" checks the
invariants that need a long history.

With --strategy, the command takes sample paths through each world, called walks, instead of
visiting every state. It chooses them at random (random), with few switches between processes
(pct), or towards states that no walk has reached (guided).

If the command finds a violation, it prints a shortest path to it, and exits with 1. It also
exits with 1 if a world has another number of states than the source code expects.`,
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
				err = ignoredFlags{}.because("--all already selects every world", "world").check(c, "--all")
			}
			if walks := strategy != "exhaustive"; err == nil && walks {
				err = ignoredFlags{}.because("it applies only to an exhaustive search", "whole", "limit").check(c, "walks")
			} else if err == nil {
				err = ignoredFlags{}.because("it applies only to walks (--strategy)", "seed", "runs", "budget").check(c, "an exhaustive search")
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
	f.StringVar(&strategy, "strategy", "exhaustive", "how to search: exhaustive, or by walks that are random, pct or guided")
	f.Uint64Var(&o.Seed, "seed", 0, "the seed that chooses the walks")
	f.IntVar(&o.Runs, "runs", 0, "the most walks to take in each world")
	f.DurationVar(&o.Budget, "budget", 0, "processor time for the walks of each world (default 10s, unless --runs is given)")
	f.DurationVar(&o.Total, "total", 0, "processor time for all worlds together; the search switches between them, and stops at the first violation")
	f.BoolVar(&o.NoReduction, "whole", false, "also try orders that differ only in independent effects (no partial-order reduction)")
	f.IntVar(&o.Limit, "limit", 0, "the most states to visit in each world")
	f.IntVar(&o.Parallel, "parallel", 1, "worlds to search in parallel")
	f.IntVar(&o.Trace, "trace", 60, "lines to print of the path to a violation")
	return c
}
