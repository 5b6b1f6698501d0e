// Package simcli is the command line of the simulator, for both `nova sim` and `novasim`.
package simcli

import (
	"context"
	"errors"
	"fmt"

	"nova/cmd/internal/cli"

	"github.com/spf13/cobra"
)

// New returns `nova sim`.
func New() *cobra.Command { return newSim(false) }

// Standalone returns `novasim`: the same commands, with defaults and output for programs.
func Standalone() *cobra.Command {
	c := newSim(true)
	c.Use = "novasim"
	c.RunE = func(c *cobra.Command, _ []string) error { return cli.Usage(c, errors.New("give a command")) }
	return c
}

func newSim(standalone bool) *cobra.Command {
	c := &cobra.Command{
		Use:   "sim",
		Short: "Run the deterministic simulator",
		Long: `Runs stars, auditors and clients on a simulated object store and metastore. A seed decides
the order of all effects and every fault, and the invariants are checked after each. The
same seed always gives the same run, here and in "go test ./sim -seed N".`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newSimRun(standalone), newSimFuzz(standalone), newSimExplore(standalone), newSimReplay(), newSimShrink(), newSimMutants(standalone))
	return c
}

var errInterrupted = errors.New("interrupted")

// unlessInterrupted returns the result of work that cannot be stopped. If the context ends first, it names the work
// in its error, and leaves it to the end of the process: with a bug, a run may never end.
func unlessInterrupted(ctx context.Context, doing string, work func() error) error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w while %s", errInterrupted, doing)
	}
}
