package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// variable is the name by which a flag is set in the environment.
func variable(flag string) string {
	return "NOVA_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// aboutVariables is the end of every command's help.
const aboutVariables = `{{if .HasAvailableFlags}}
Every flag can be set in the environment as well: --etcd-prefix is NOVA_ETCD_PREFIX. The
command line takes precedence. Required flags are never read from the environment.
{{end}}`

const noVariable = "no variable"

// onlyOnCommandLine keeps the environment from setting a flag.
func onlyOnCommandLine(f *pflag.FlagSet, name string) {
	f.Lookup(name).Annotations = map[string][]string{noVariable: {}}
}

// fromEnvironment sets the flags that the command line does not have. A flag that a command
// requires says what is to be done, and not how things are here: a star's own name in the
// environment must not decide which star is taken out of use.
func fromEnvironment(c *cobra.Command, _ []string) error {
	var failed error
	c.Flags().VisitAll(func(f *pflag.Flag) {
		name := variable(f.Name)
		text, set := os.LookupEnv(name)
		_, required := f.Annotations[cobra.BashCompOneRequiredFlag]
		_, deprecated := f.Annotations[replacedBy] // These never had a variable.
		if !set || deprecated || f.Annotations[noVariable] != nil || f.Changed || required || f.Name == "help" {
			return
		}
		if err := c.Flags().Set(f.Name, text); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s in the environment: %w", name, err))
		}
	})
	if failed != nil {
		return usage(c, failed)
	}
	return nil
}
