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
		Long: `The simulator runs a whole cluster in one process: stars, auditors and clients, on models of
the object store and the metastore. It delays and fails their effects (requests and timers),
crashes them, and checks Nova's invariants after each effect.

A seed is a number that decides the order of all effects, and every fault. With the same build,
a seed always gives the same run, here and in "go test ./sim -seed N". The simulator saves a
failing run in a replay file (*.record), which you can replay, and shrink to the events that
cause the failure.`,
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
