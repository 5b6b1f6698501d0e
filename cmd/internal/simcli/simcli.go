// Package simcli is the command line of the simulator, for both `nova sim` and `novasim`.
package simcli

import (
	"errors"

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
