package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/prod/client"
)

// workerFlags make nova stream read a worker.
type workerFlags struct {
	prefix, positions, exec string
	follow, asJSON          *bool
	limit                   *uint64
}

// addWorker gives the command read its form without a name.
func (s *streamCommand) addWorker(read *cobra.Command, w *workerFlags) {
	f := read.Flags()
	f.StringVar(&w.prefix, "prefix", "", "instead of NAME: read the new records of all streams whose names begin with this ('': all)")
	f.StringVar(&w.positions, "positions", "", "with --prefix: `file` that keeps how far each stream has been read")
	f.StringVar(&w.exec, "exec", "", "with --prefix: shell `command` that gets each batch of records on standard input, and accepts it by exiting with 0")
	cmdio.OnlyOnCommandLine(f, "exec")
	cmdio.OnlyOnCommandLine(f, "prefix") // NOVA_PREFIX may be meant for another command.
	read.Long = read.Short + `.

To handle each new record of many streams at least once, give instead of NAME:

  --prefix P --positions FILE --exec CMD

CMD runs once for each batch of records from the streams whose names begin
with P. It gets them on standard input, each with its stream's name, some
seconds after their append. If it exits with 0, FILE notes the batch as done.
Otherwise nova exits with 1, and the next run repeats the batch.

A batch has up to 1000 records. --limit N lowers that, and does not limit the
run. --limit 1 finds a record at which CMD always fails.

A pipeline has only its last program's exit status. To notice every failure,
also that of a grep without matches, or to limit the time of a batch, write:

  --exec 'bash -o pipefail -c "a | b"'
  --exec 'timeout --foreground -k 5 60 job'

Within those double quotes, write \$ and \", or move the pipeline into a script.

With --json, CMD also gets trims and fences. Their only header has an empty
name, so this skips them: jq -c 'select(.headers[0][0] != "")'

Without --exec the records go to standard output. A file gets each at least
once. Behind a pipe, a program that stops loses what it has read ahead.`

	isWorker := func() bool { return f.Changed("prefix") || f.Changed("positions") || f.Changed("exec") }
	oneName, readOne := read.Args, read.RunE
	read.Args = func(c *cobra.Command, given []string) error {
		if !isWorker() {
			return oneName(c, given)
		}
		if err := checkWorkerArgs(c, given); err != nil { // cli.Args would show the form with a name.
			return cli.Usage(c, err)
		}
		return nil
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
	case c.Flags().Changed("exec") && !c.Flags().Changed("prefix"):
		return errors.New("--exec needs --prefix P and --positions FILE, instead of a stream's name")
	case c.Flags().Changed("exec") && strings.TrimSpace(c.Flag("exec").Value.String()) == "":
		return errors.New("--exec is empty, and would discard every record: give a command")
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
	for _, flag := range []string{"from", "last", "since", "until"} {
		if c.Flags().Changed(flag) {
			return cli.Usage(c, fmt.Errorf("--%s is for a single stream: with --prefix, the positions say which records are read", flag))
		}
	}
	if c.Flags().Changed("limit") && w.exec == "" {
		return cli.Usage(c, errors.New("--limit is for a single stream, or for the batches of --exec"))
	}
	if err := s.chooseBasin(c); err != nil {
		return err
	}
	cl, err := s.keyedClient(c)
	if err != nil {
		return cli.Usage(c, err)
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var outage, harm error
	err = w.deliver(ctx, c, cl, client.Worker{
		Basin: s.basin, Prefix: w.prefix, Positions: w.positions, Follow: *w.follow,
		Report: func(n client.Notice) {
			if n.Missed {
				harm = errors.New("some records were gone before they were read, or may be lost: see above. All others are delivered")
			}
			switch {
			case n.Kind == client.ListFailed && c.Flags().Changed("patience") && s.patience.limit > 0:
				outage = n.Err
				giveUp()
			case n.Kind == client.NoStreams:
				cmdio.Warn(c, "basin %s has no stream whose name begins with %q: check --basin, the token's scope, and --prefix, which takes no wildcards", s.basin, w.prefix)
			default:
				n.Err = withRemedy(c, n.Err)
				c.PrintErrln("nova:", n)
			}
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

// deliver runs a worker whose records go to the command of --exec, or else to standard output.
func (w *workerFlags) deliver(ctx context.Context, c *cmdio.Call, cl *client.Client, worker client.Worker) error {
	format := textLines
	if *w.asJSON {
		format = jsonLines
	}
	if w.exec != "" {
		if hidesFailures(w.exec) {
			cmdio.Warn(c, `--exec has a pipeline: if any program but its last fails, the batch still counts as done. To lose no record, write --exec 'bash -o pipefail -c "a | b"'`)
		}
		command := &workerCommand{
			ctx: ctx, shell: "/bin/sh", script: w.exec, stdout: c.OutOrStdout(), stderr: c.ErrOrStderr(),
			format: format, getsCommands: *w.asJSON, limit: int(min(cmp.Or(*w.limit, maxBatchRecords), maxBatchRecords)),
		}
		stop, err := command.start()
		if err != nil {
			return err
		}
		defer stop()
		worker.Handle, worker.Flush, worker.Room = command.handle, command.flush, command.room
		return cl.Work(ctx, worker)
	}
	ctx, stop := whileRead(ctx, c.OutOrStdout())
	defer stop()
	out, err := newWorkerOutput(newRecordWriter(ctx, c.OutOrStdout()), format, sync.OnceFunc(func() {
		cmdio.Warn(c, "the output is a pipe: if its reader stops, the records that it has read ahead do not come again. To lose none, give --exec CMD")
	}))
	if err != nil {
		return err
	}
	worker.Handle, worker.Flush, worker.Room = out.handle, out.flush, out.room
	return cl.Work(ctx, worker)
}
