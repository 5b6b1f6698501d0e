package cmdio

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"nova/cmd/internal/target"
	"nova/internal/remedy"
	"nova/prod/datadir"
)

// Call is one run of a command, with the cluster that it acts on.
type Call struct {
	*cobra.Command
	Target target.Target

	advised needsByPath // of the commands that this one may advise
}

// Work is what a command does, given its positional arguments.
type Work func(ctx context.Context, c *Call, given []string) error

// Action makes some work a command's action. It first resolves the command's target, and sets flags
// from variables. The work's error gets the remedies that fit the target.
func Action(work Work) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, given []string) error {
		c, err := Resolve(command)
		if err != nil {
			return err
		}
		if c.Target.Source("data") == target.Implied {
			c.PrintErrln("nova: using the nova dev that runs in", c.Target.Dir)
		}
		if err := confirmVariables(c); err != nil {
			return err
		}
		return c.WithAdvice(work(c.Context(), c, given))
	}
}

// SuggestData helps a user whose command has asked the default etcd in vain.
func (c *Call) SuggestData() {
	if !c.Target.NamesCluster() {
		c.PrintErrln("nova: no flag names a cluster, so the default --etcd was asked. For a nova serve or nova dev, give its --data")
	}
}

// SetByVariable reports whether a flag has its value from the environment.
func (c *Call) SetByVariable(flag string) bool { return c.Target.Source(flag) == target.Variable }

// Spell writes an advised command so that it reaches the cluster of the running one.
func (c *Call) Spell(advised remedy.Command) string { return c.Speller().Command(advised) }

// Advice words a remedy for the way in which the cluster is run.
func (c *Call) Advice(a remedy.Advice) string { return c.Speller().Advice(a, c.Target.Setup()) }

// WithAdvice words the remedies of an error likewise.
func (c *Call) WithAdvice(err error) error { return c.Speller().Error(err, c.Target.Setup()) }

// Speller gives the arguments by which an advised command reaches the cluster. It is safe for concurrent use.
func (c *Call) Speller() remedy.Speller {
	return func(advised remedy.Command) []string {
		t := c.Target
		if t.Kind == target.Server && t.Dir != "" { // Its log is read in another working directory.
			dir, _ := filepath.Abs(t.Dir)
			settings, _ := datadir.ReadSettings(dir) // A server that is starting has none.
			t.Settings = map[string]target.Setting{"data": {Value: dir}, "server": {Value: settings[target.ServerURL]}}
		}
		return t.Args(c.advised.find(advised))
	}
}
