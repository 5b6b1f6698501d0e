package simcli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/fuzz"
	"nova/internal/remedy"
	"nova/sim/clients"
	"nova/sim/runner"
)

func newSimFuzz(standalone bool) *cobra.Command {
	o := fuzz.Options{Program: string(runner.Nova), Quote: remedy.ShellWord}
	if standalone {
		o.Program = string(runner.Novasim)
	}
	var first uint64
	var since string
	var isWorker bool
	c := &cobra.Command{
		Use:   "fuzz [--for 8h] [--dir DIR]",
		Short: "Search new seeds for hours, and keep a replay file of each distinct failure",
		Long: `The command runs new seeds on all cores, every fifth with --restores, until the time is over or
you interrupt it. If you run it again with the same directory, it continues where it stopped,
even after a kill.

It keeps one shrunk replay file of each distinct failure in the directory, and 50 at most. Two
failures count as the same if their messages differ only in numbers and names. A run that kills
its process or never ends is a failure too, of which the command keeps the output instead. To
dismiss a failure, delete its file.

With --changed-since, every second seed also injects crashes or failures at a step of the
machines that differ from that commit, first at the steps that you have edited. The command then
says which steps it has reached. Run it in the source tree from which it was built.

After you have changed the program, the command first tries each old failure again: its replay
file, and then its seed. If both pass, it moves the file to the folder "gone".

At the end it prints the command that repeats each failure, and exits with 1 if there is any.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if isWorker {
				return fuzz.Serve(clients.Nova)
			}
			if err := checkFuzzFlags(&o); err != nil {
				return cli.Usage(c, err)
			}
			if c.Flags().Changed("first") {
				o.First = &first
			}
			self, err := os.Executable()
			if err != nil {
				return err
			}
			if since != "" {
				o.Targets, err = fuzz.TargetsSince(ctx, ".", since)
				if err != nil {
					return fmt.Errorf("--changed-since: %w", err)
				}
			}
			o.Worker = append(strings.Fields(c.CommandPath()), "--as-worker")
			o.Worker[0], o.Progress = self, c.ErrOrStderr()
			failures, err := fuzz.Search(ctx, o, c.OutOrStdout())
			if err == nil && failures > 0 {
				return cli.Exit(1)
			}
			return err
		}),
	}
	f := c.Flags()
	f.DurationVar(&o.For, "for", 0, "how long to start new seeds; shrinking may go on beyond it (default: until interrupted)")
	f.Int64Var(&o.Runs, "runs", 0, "stop after this many seeds (default: no limit)")
	f.StringVar(&o.Dir, "dir", ".nova/fuzz", "the directory for the failures and the state of the search")
	f.IntVar(&o.Parallel, "parallel", runtime.GOMAXPROCS(0), "seeds to run in parallel")
	f.Uint64Var(&first, "first", 0, "the seed with which a new directory begins (default: a random one)")
	f.DurationVar(&o.Shrink.Time, "budget", time.Minute, "time limit for shrinking one replay file")
	f.StringVar(&o.Host, "host-binary", "", "also run seeds of the whole program, with the test binary that make hunt builds")
	f.StringVar(&since, "changed-since", "", "aim every second seed at the machines that differ from this git commit, such as HEAD")
	f.BoolVar(&isWorker, "as-worker", false, "run the jobs of a search")
	f.Lookup("as-worker").Hidden = true
	return c
}

func checkFuzzFlags(o *fuzz.Options) error {
	switch {
	case o.Dir == "":
		return errors.New("--dir is empty: give a directory, or leave the flag out")
	case o.For < 0 || o.Runs < 0:
		return errors.New("--for and --runs cannot be negative: leave them out to search until Ctrl-C")
	case o.Parallel < 1:
		return errors.New("--parallel must be at least 1")
	case o.Shrink.Time <= 0:
		return errors.New("--budget must be positive, such as 1m")
	}
	return nil
}
