package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/internal/human"
)

// variable is the name by which a flag is set in the environment.
func variable(flag string) string {
	return "NOVA_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// aboutVariables is the end of every command's help.
const aboutVariables = `{{if .HasAvailableFlags}}
Flags can be set in the environment as well: --etcd-prefix is NOVA_ETCD_PREFIX. The
command line takes precedence.{{with withoutVariable .}} Never read from the environment: {{.}}.{{end}}
{{end}}`

func init() { cobra.AddTemplateFunc("withoutVariable", withoutVariable) }

// withoutVariable lists the flags of a command that the environment cannot set.
func withoutVariable(c *cobra.Command) string {
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !hasVariable(f) && !f.Hidden && f.Name != "help" {
			names = append(names, "--"+f.Name)
		}
	})
	return strings.Join(names, ", ")
}

func hasVariable(f *pflag.Flag) bool {
	_, required := f.Annotations[cobra.BashCompOneRequiredFlag]
	_, deprecated := f.Annotations[replacedBy] // These never had a variable.
	return !required && !deprecated && f.Annotations[noVariable] == nil && f.Name != "help"
}

const noVariable = "no variable"

// onlyOnCommandLine keeps the environment from setting a flag.
func onlyOnCommandLine(f *pflag.FlagSet, name string) {
	f.Lookup(name).Annotations = map[string][]string{noVariable: {}}
}

const fromVariable = "from variable"

// setByVariable reports whether a flag has its value from the environment.
func setByVariable(c *cobra.Command, name string) bool {
	_, set := c.Flags().Lookup(name).Annotations[fromVariable]
	return set
}

// fromEnvironment sets the flags that the command line does not have. A flag that a command
// requires says what is to be done, and not how things are here: a star's own name in the
// environment must not decide which star is taken out of use.
func fromEnvironment(c *cobra.Command, _ []string) error {
	var failed error
	var given []string // the flags that the environment has set
	c.Flags().VisitAll(func(f *pflag.Flag) {
		name := variable(f.Name)
		text, set := os.LookupEnv(name)
		if !set || f.Changed || !hasVariable(f) {
			return
		}
		if err := c.Flags().Set(f.Name, text); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s in the environment: %w", name, err))
		}
		if given = append(given, f.Name); f.Annotations == nil {
			f.Annotations = map[string][]string{}
		}
		f.Annotations[fromVariable] = nil
	})
	if failed != nil {
		return usage(c, failed)
	}
	return confirmVariables(c, given)
}

// changingFlags lists, by command, the flags that destroy or change what is stored. Their variables
// may have been exported for another command.
var changingFlags = map[string][]string{
	"nova stream set":        {"max-age", "delete-on-empty", "timestamps"},
	"nova basin set":         {"max-age", "delete-on-empty", "timestamps", "create-on-append", "create-on-read"},
	"nova lost accept":       {"all"},
	"nova parked retry":      {"all"},
	"nova bucket retire":     {"force", "accept-loss"},
	"nova bucket repair":     {"accept-loss", "drop-damaged"},
	"nova node decommission": {"force"},
	"nova restore":           {"accept-loss", "lost-bucket"},
	"nova upgrade":           {"accept-lost", "lost-bucket"},
	"nova serve":             {"accept-loss"},
	"nova dev":               {"accept-loss"},
}

// addYesFlags gives --yes to the commands below c that have changingFlags. Servers never ask.
func addYesFlags(c *cobra.Command) {
	if changingFlags[c.CommandPath()] != nil && c.Flags().Lookup("yes") == nil && c.Flags().Lookup("listen") == nil {
		mayAsk(c)
	}
	for _, sub := range c.Commands() {
		addYesFlags(sub)
	}
}

// confirmVariables names the variables that have set changingFlags, and asks at a terminal.
func confirmVariables(c *cobra.Command, given []string) error {
	changes := false
	for _, name := range given {
		value := c.Flags().Lookup(name).Value.String()
		isOff := c.Name() != "set" && (value == "false" || value == "[]")
		changing := slices.Contains(changingFlags[c.CommandPath()], name)
		if !isOff && changing || name == "yes" && value == "true" && isInteractive(c) {
			warn(c, "%s=%s in the environment acts as --%s", variable(name), human.Quote(os.Getenv(variable(name))), name)
			changes = changes || changing
		}
	}
	if dryRun, _ := c.Flags().GetBool("dry-run"); changes && !dryRun && asks(c) {
		return askToGoOn(c)
	}
	return nil
}
