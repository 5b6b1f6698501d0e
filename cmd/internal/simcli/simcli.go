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
		Short: "The simulator: the same core under every fault, seed by seed",
		Long: `Runs stars, auditors, readers, deleters and trimmers over a simulated object store
and metastore. Every effect of every one of them is a choice of the seed's, and so
is every fault; the laws are checked after each. A seed is a whole run: the same
seed is the same run, and "go test ./sim -seed N" is it too.`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newSimRun(standalone), newSimExplore(standalone), newSimReplay(), newSimShrink(), newSimMutants(standalone))
	return c
}
