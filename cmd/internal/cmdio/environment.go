package cmdio

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
)

func HasVariable(f *pflag.Flag) bool {
	_, required := f.Annotations[cobra.BashCompOneRequiredFlag]
	_, deprecated := f.Annotations[ReplacedBy] // These never had a variable.
	return !required && !deprecated && f.Annotations[noVariable] == nil && f.Name != "help"
}

const noVariable = "no variable"

// OnlyOnCommandLine keeps the environment from setting a flag.
func OnlyOnCommandLine(f *pflag.FlagSet, name string) {
	f.Lookup(name).Annotations = map[string][]string{noVariable: {}}
}

// SetByVariable reports whether a flag has its value from the environment.
func SetByVariable(c *cobra.Command, name string) bool {
	return TargetOf(c.Flags()).Source(name) == target.Variable
}

// This file has the flags of the first release that later ones replaced.

// ReplacedBy is the annotation of a deprecated flag: what to use instead.
const ReplacedBy = "replaced by"
