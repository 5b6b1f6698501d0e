package main

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const intro = `Nova keeps append-only streams in object storage.

Stars serve clients, and bundle the records of many streams into one object.
Auditors rewrite those into per-stream objects, and delete dead data.

To try it, run "nova dev": it needs nothing else. For production, "nova serve" needs
only a directory, and can move to a bucket later.`

// newRoot is the tree of commands.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "nova",
		Short: "Append-only streams in object storage",
		Long:  intro,
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		warnOfDeprecated(c)
		warnOfEmpty(c)
		warnOfUnknownVariables(c)
		if err := resolve(c); err != nil {
			return err
		}
		return confirmVariables(c)
	}
	root.SetUsageTemplate(root.UsageTemplate() + aboutVariables)
	root.AddCommand(newInit(), newUpgrade(), newBackup(), newRestore(), newStream(), newBasin(), newCopy(), newBench(), newToken(), newStatus(), newWhy(), newDeletions(), newPause(), newResume(), newNode(), newBucket(), newParked(), newLost(), newVerify(), newReclaim(), newIncident(), newVersion())
	root.AddCommand(untilStopped(newServe()), untilStopped(newStar()), untilStopped(newAuditor()), untilStopped(newCache()))
	addServeFlags(root)
	addAliases(root)
	addYesFlags(root)
	root.AddCommand(localCommands()...)
	groupHelp(root)
	return root
}

// addAliases lets the verbs below c be called by their other usual names.
func addAliases(c *cobra.Command) {
	c.Aliases = append(c.Aliases, map[string][]string{"ls": {"list"}, "delete": {"rm"}, "revoke": {"rm"}}[c.Name()]...)
	for _, sub := range c.Commands() {
		addAliases(sub)
	}
}

// logFlags say how a process logs.
type logFlags struct {
	level, format string
	among         *pflag.FlagSet
}

func (l *logFlags) register(f *pflag.FlagSet, level string) {
	l.among = f
	f.StringVar(&l.level, "log-level", level, "lowest level that is logged: debug, info, warn or error")
	f.StringVar(&l.format, "log-format", "text", "text or json")
}

// logger logs to standard error.
func (l *logFlags) logger() (*slog.Logger, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.level)); err != nil {
		return nil, fmt.Errorf("--log-level %q: give debug, info, warn or error", l.level)
	}
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: spellerOf(l.among).Attr(targetOf(l.among).Setup())}
	switch l.format {
	case "text":
		return slog.New(slog.NewTextHandler(os.Stderr, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(os.Stderr, o)), nil
	}
	return nil, fmt.Errorf("--log-format %q: give text or json", l.format)
}
