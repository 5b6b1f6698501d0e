package cmdio

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/target"
	"nova/internal/datadir"
	"nova/internal/remedy"
)

// Resolved keeps a target with its command's flags, which is all that a group of flags knows of the command.
// It is added after parsing, and never changes.
type Resolved struct {
	target.Target
	NeedsOf func(remedy.Command) target.Needs
}

const ResolvedFlag = "resolved target"

func (Resolved) String() string   { return "" }
func (Resolved) Type() string     { return "target" }
func (Resolved) Set(string) error { return errors.ErrUnsupported }

// TargetOf returns what resolve has chosen, or else the zero value.
func TargetOf(f *pflag.FlagSet) target.Target {
	if f == nil || f.Lookup(ResolvedFlag) == nil {
		return target.Target{}
	}
	return f.Lookup(ResolvedFlag).Value.(Resolved).Target
}

// Action makes a function a command's action. Its error gets the remedies that work for the command.
func Action(f func(ctx context.Context, c *cobra.Command, given []string) error) func(*cobra.Command, []string) error {
	return cli.Action(func(ctx context.Context, c *cobra.Command, given []string) error {
		return SpellerOf(c.Flags()).Error(f(ctx, c, given), TargetOf(c.Flags()).Setup())
	})
}

// Spell writes an advised command so that it reaches the cluster of the running one.
func Spell(c *cobra.Command, advised remedy.Command) string {
	return SpellerOf(c.Flags()).Command(advised)
}

func SpellerOf(f *pflag.FlagSet) remedy.Speller {
	return func(advised remedy.Command) []string {
		t := TargetOf(f)
		if t.Kind == target.Server && t.Dir != "" { // Its log is read in another working directory.
			dir, _ := filepath.Abs(t.Dir)
			settings, _ := datadir.ReadSettings(dir) // A server that is starting has none.
			t.Settings = map[string]target.Setting{"data": {Value: dir}, "server": {Value: settings[target.ServerURL]}}
		}
		return t.Args(AdvisedNeedsOf(f, advised))
	}
}

// AdvisedNeedsOf says how a command that the running one advises reaches its cluster.
func AdvisedNeedsOf(f *pflag.FlagSet, advised remedy.Command) target.Needs {
	if f == nil || f.Lookup(ResolvedFlag) == nil {
		return target.Needs{}
	}
	return f.Lookup(ResolvedFlag).Value.(Resolved).NeedsOf(advised)
}

// Short names for what every command uses.
type Exit = cli.Exit

var Usage, Args, ShellWord, Variable = cli.Usage, cli.Args, remedy.ShellWord, target.VariableOf
