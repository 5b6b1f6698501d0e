package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/cmd/internal/target"
	"nova/internal/human"
	"nova/prod/client"
)

// progressEvery is how often a command that acts on a prefix says how far it is.
const progressEvery = 5 * time.Second

// addPrefix gives a verb its form with --prefix instead of a stream's name.
func (s *streamCommand) addPrefix(verb *cobra.Command, usage string, run func(context.Context, *cmdio.Call, *client.Prefix) error) *cobra.Command {
	f := verb.Flags()
	text := f.String("prefix", "", "instead of NAME: "+usage+" whose names begin with this, such as users/42/")
	cmdio.OnlyOnCommandLine(f, "prefix") // NOVA_PREFIX may be meant for nova token.
	oneName, runOne := verb.Args, verb.RunE
	verb.Args = func(c *cobra.Command, given []string) error {
		switch {
		case !f.Changed("prefix"):
			return oneName(c, given)
		case len(given) > 0:
			return cli.Usage(c, errors.New("give either a stream's name, or --prefix"))
		}
		return nil
	}
	runAll := cmdio.Action(func(ctx context.Context, c *cmdio.Call, _ []string) error {
		cl, err := s.keyedClient(c)
		if err != nil {
			return cli.Usage(c, err)
		}
		prefix, err := cl.Prefix(s.basin, *text)
		if err != nil {
			return cli.Usage(c, err)
		}
		return withRemedy(c, run(ctx, c, prefix))
	})
	verb.RunE = func(c *cobra.Command, given []string) error {
		if f.Changed("prefix") {
			return runAll(c, given)
		}
		return runOne(c, given)
	}
	return verb
}

// describeExtent names the basin, the whole prefix and the number of streams.
func describeExtent(e client.Extent) string {
	return fmt.Sprintf("%s of basin %s with the prefix %q", human.Count(e.Streams, "stream"), e.Basin, e.Prefix)
}

func errNoMatch(e client.Extent, what string) error {
	return fmt.Errorf("basin %s has no %s with the prefix %q, so nothing was changed: check --basin and --prefix", e.Basin, what, e.Prefix)
}

// askForPrefix fails unless the user agrees. NOVA_YES does not count: it may be meant for smaller changes.
func askForPrefix(c *cmdio.Call) error {
	yes, _ := c.Flags().GetBool("yes") // Both verbs have the flag.
	switch {
	case yes && c.Target.Source("yes") == target.Typed:
		return nil
	case cmdio.IsInteractive(c):
		return cmdio.AskToGoOn(c)
	}
	return errors.New("nothing was changed: without a terminal, add --yes to the command line")
}

// progress paces the lines of a command that can say how far it is between its own steps.
type progress struct{ last time.Time }

func newProgress() *progress { return &progress{last: time.Now()} }

func (p *progress) isDue() bool {
	if time.Since(p.last) < progressEvery {
		return false
	}
	p.last = time.Now()
	return true
}
