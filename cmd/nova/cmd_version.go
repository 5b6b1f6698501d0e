package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"nova/prod/daemon"
)

func newVersion() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use: "version", Short: "Which nova is this?", Args: args(cobra.NoArgs),
		Long: `Says of which source this program was made, and by which Go. Processes of several
versions may run beside each other until nova upgrade switches the format.`,
		RunE: func(c *cobra.Command, _ []string) error {
			if asJSON {
				return printJSON(c.OutOrStdout(), daemon.ThisBuild())
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), daemon.ThisBuild())
			return err
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "JSON instead of text")
	return c
}
