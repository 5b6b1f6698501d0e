package simcli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/faults/mutants"
	"nova/sim/record"
)

func newSimMutants(standalone bool) *cobra.Command {
	var so mutants.StrategiesOptions
	o := &so.Options
	var table bool
	c := &cobra.Command{
		Use:   "mutants",
		Short: "Inject each known bug, and check that the simulator finds it",
		Long: `A mutant is a deliberate bug, kept in faults/planted. The command builds the simulator with each
mutant, and runs three ranges of seeds, each until a seed kills the mutant by violating an
invariant. A seed that also fails without the mutant does not count. The command exits with 1
unless every range kills each mutant, by an invariant that the mutant's file names. It needs the
source tree and the Go toolchain.

If --only names one mutant, the command also prints the change to the source, shrinks the
failure into the replay file records/NAME.record, and explains the failure.

With --table, the command compares strategies. It searches for each mutant several times with
seeds, and with each strategy of "nova sim explore". It prints how many seeds, walks or states
each strategy needed.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			var err error
			if !table && !standalone {
				err = ignoredFlags{}.because("it applies only to --table", "strategy", "repeat", "budget").check(c, "a search without --table")
			}
			if err != nil {
				return err
			}
			if table {
				err = mutants.Strategies(ctx, so, c.OutOrStdout())
			} else {
				err = huntMutants(ctx, c, *o, standalone)
			}
			if errors.Is(err, mutants.ErrMutants) {
				return cli.Fail(c, err)
			}
			return err
		}),
	}
	f := c.Flags()
	f.StringVar(&o.Dir, "dir", "", "folder of the mutants (none: faults/planted of the source tree)")
	f.StringSliceVar(&o.Only, "only", nil, "names of mutants (none: all)")
	f.IntVar(&o.Seeds, "seeds", 0, "the most seeds to run in each range (0: 2,000)")
	f.UintSliceVar(&o.From, "from", nil, "the first seed of each range of seeds (none: three ranges, from 0, 1000000 and 2000000)")
	f.IntVar(&o.Parallel, "parallel", 0, "mutants to run in parallel (0: 2)")
	f.BoolVar(&table, "table", false, "compare how soon each strategy finds each mutant")
	f.StringSliceVar(&so.Strategies, "strategy", nil, "with --table: which of seeds, random, pct, guided and exhaustive to compare (none: all)")
	f.Func("strategies", "short for --table --strategy; also accepts the value all", func(list string) error {
		if table = list != ""; table && list != "all" {
			so.Strategies = strings.Split(list, ",")
		}
		return nil
	})
	f.IntVar(&so.Repeat, "repeat", 3, "with --table: how often each strategy searches for each mutant")
	f.DurationVar(&so.Budget, "budget", 0, "with --table: processor time of one search of the bounded models (0: 10s)")
	return c
}

// huntMutants runs the mutants. Of a single one it keeps the shrunk failure, and says how to replay that.
func huntMutants(ctx context.Context, c *cobra.Command, o mutants.Options, standalone bool) error {
	if len(o.Only) == 1 {
		o.Record = filepath.Join("records", o.Only[0]+record.Ext)
	}
	if err := mutants.Run(ctx, o, c.OutOrStdout()); err != nil || o.Record == "" {
		return err
	}
	program := c.Parent().CommandPath()
	if standalone {
		program = "go run ./" + mutants.Simulator
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "\nReplay it without the bug: %s replay %s\n", program, o.Record)
	return err
}
