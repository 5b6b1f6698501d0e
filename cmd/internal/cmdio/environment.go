package cmdio

import (
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
	"nova/internal/human"
)

func HasVariable(f *pflag.Flag) bool {
	_, required := f.Annotations[cobra.BashCompOneRequiredFlag]
	_, deprecated := f.Annotations[ReplacedBy] // These never had a variable.
	return !required && !deprecated && f.Annotations[noVariable] == nil && f.Name != "help"
}

const noVariable = "no variable"

// OnlyOnCommandLine keeps the environment from setting a flag.
func OnlyOnCommandLine(f *pflag.FlagSet, name string) {
	annotate(f.Lookup(name), noVariable)
}

// ReplacedBy is the annotation of a deprecated flag: what to use instead.
const ReplacedBy = "replaced by"

// NoEffect is the annotation of a flag that somebody may wrongly rely on: what to do instead.
const NoEffect = "no effect"

// variablesFor reads the environment, by flag. A flag that a command
// requires says what is to be done, and not how things are here: a star's own name in the
// environment must not decide which star is taken out of use.
func variablesFor(f *pflag.FlagSet) map[string]string {
	all := map[string]string{}
	read := func(flag string) {
		if text, set := os.LookupEnv(target.VariableOf(flag)); set {
			all[flag] = text
		}
	}
	read("server") // An advised command may need it.
	f.VisitAll(func(flag *pflag.Flag) {
		if HasVariable(flag) {
			read(flag.Name)
		}
	})
	return all
}

// The annotations of flags that change what is stored. Their variables may have been exported for another command.
const destructive, setting = "destructive", "setting"

// MarkDestructive names the flags of a command that destroy data unless they are false or empty.
func MarkDestructive(c *cobra.Command, flags ...string) {
	for _, name := range flags {
		annotate(c.Flag(name), destructive)
	}
}

// MarkSettings names the flags of a command that change a stored setting, whatever their value.
func MarkSettings(c *cobra.Command, flags ...string) {
	for _, name := range flags {
		annotate(c.Flag(name), setting)
	}
}

// confirmVariables names the variables that make a command change what is stored, and asks at a terminal.
func confirmVariables(c *Call) error {
	changes := false
	for _, name := range slices.Sorted(maps.Keys(c.Target.Settings)) {
		if !c.SetByVariable(name) || !c.Flags().Changed(name) {
			continue
		}
		flag, variable := c.Flag(name), target.VariableOf(name)
		isOn := flag.Value.String() != "false" && flag.Value.String() != "[]"
		changing := flag.Annotations[setting] != nil || (isOn && flag.Annotations[destructive] != nil)
		skipsQuestions := name == "yes" && isOn && IsInteractive(c)
		if changing || skipsQuestions {
			Warn(c, "%s=%s in the environment acts as --%s", variable, human.Quote(os.Getenv(variable)), name)
		}
		changes = changes || changing
	}
	if dryRun, _ := c.Flags().GetBool("dry-run"); changes && !dryRun && Asks(c) {
		return AskToGoOn(c)
	}
	return nil
}
