package clientcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/prod/client"
)

// workerFlags make nova stream read a worker.
type workerFlags struct {
	prefix, positions string
	follow, asJSON    *bool
}

// addWorker gives the command read its form without a name.
func (s *streamCommand) addWorker(read *cobra.Command, follow, asJSON *bool) {
	w := &workerFlags{follow: follow, asJSON: asJSON}
	f := read.Flags()
	f.StringVar(&w.prefix, "prefix", "", "instead of NAME: read the new records of all streams whose names begin with this ('': all)")
	f.StringVar(&w.positions, "positions", "", "with --prefix: `file` that keeps how far each stream has been read")
	cmdio.OnlyOnCommandLine(f, "prefix") // NOVA_PREFIX may be meant for another command.
	read.Long = read.Short + `.

With --prefix P --positions FILE instead of NAME, it writes the new records of
all streams whose names begin with P, each at least once, and with its stream's
name. A record appears some seconds after its append.`

	isWorker := func() bool { return f.Changed("prefix") || f.Changed("positions") }
	oneName, readOne := read.Args, read.RunE
	read.Args = func(c *cobra.Command, given []string) error {
		if isWorker() {
			return cli.Args(checkWorkerArgs)(c, given)
		}
		return oneName(c, given)
	}
	read.RunE = func(c *cobra.Command, given []string) error {
		if isWorker() {
			return cmdio.Action(func(ctx context.Context, c *cmdio.Call, _ []string) error { return s.work(ctx, c, w) })(c, given)
		}
		return readOne(c, given)
	}
}

// checkWorkerArgs runs before variables set any flag.
func checkWorkerArgs(c *cobra.Command, given []string) error {
	switch {
	case len(given) > 0:
		return errors.New("give either a stream's name, or --prefix and --positions")
	case !c.Flags().Changed("prefix"):
		return errors.New("--positions needs --prefix: give --prefix '' for all streams of the basin")
	}
	return nil
}

func (s *streamCommand) work(ctx context.Context, c *cmdio.Call, w *workerFlags) error {
	if w.positions == "" {
		return cli.Usage(c, errors.New("--prefix needs --positions FILE, which keeps how far each stream has been read"))
	}
	for _, flag := range []string{"from", "last", "since", "until", "limit"} {
		if c.Flags().Changed(flag) {
			return cli.Usage(c, fmt.Errorf("--%s is for a single stream: with --prefix, the positions say which records are read", flag))
		}
	}
	if err := s.chooseBasin(c); err != nil {
		return err
	}
	cl, err := s.keyedClient(c)
	if err != nil {
		return cli.Usage(c, err)
	}
	ctx, stop := whileRead(ctx, c.OutOrStdout())
	defer stop()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	out := newWorkerOutput(ctx, c.OutOrStdout(), *w.asJSON)
	var outage, harm error
	err = cl.Work(ctx, client.Worker{
		Basin: s.basin, Prefix: w.prefix, Positions: w.positions, Follow: *w.follow, Handle: out.print, Flush: out.flush,
		Report: func(n client.Notice) {
			if n.Kind == client.ListFailed && c.Flags().Changed("patience") {
				outage = n.Err
				giveUp()
				return
			}
			if n.Kind == client.Lost || n.Kind == client.Diverged {
				harm = errors.New("all is read, but the cluster has lost records: see above")
			}
			n.Err = withRemedy(c, n.Err)
			c.PrintErrln("nova:", n)
		},
	})
	interrupted := errors.Is(err, context.Canceled)
	switch {
	case outage != nil:
		return withRemedy(c, outage)
	case interrupted && *w.follow:
		return nil // Whoever follows ends it so.
	case interrupted:
		return errors.New("interrupted: the next run goes on from the saved positions")
	case err == nil:
		return harm
	}
	return withRemedy(c, err)
}
