package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/cmd/internal/target"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// workerFlags make nova stream read a worker.
type workerFlags struct {
	prefix, positions, exec string
	follow, asJSON          *bool
	limit                   *uint64
	since, until            *time.Time
	deletions               bool
}

// addWorker gives the command read its form without a name.
func (s *streamCommand) addWorker(read *cobra.Command, w *workerFlags) {
	f := read.Flags()
	f.StringVar(&w.prefix, "prefix", "", "instead of NAME: read all streams whose names begin with this ('': all)")
	f.StringVar(&w.positions, "positions", "", "with --prefix: `file` that keeps how far each stream has been read")
	f.StringVar(&w.exec, "exec", "", "with --prefix: shell `command` that gets each batch of records on standard input, and accepts it by exiting with 0")
	f.BoolVar(&w.deletions, "deletions", false, "with --positions and --json: also write a line for each stream that is gone")
	cmdio.OnlyOnCommandLine(f, "exec")
	cmdio.OnlyOnCommandLine(f, "deletions") // It changes what a program must expect.
	cmdio.OnlyOnCommandLine(f, "prefix")    // NOVA_PREFIX may be meant for another command.
	read.Long = aboutRead
	isWorker := func() bool {
		return f.Changed("prefix") || f.Changed("positions") || f.Changed("exec") || f.Changed("deletions")
	}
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
	case c.Flags().Changed("deletions") && !c.Flags().Changed("prefix"):
		return errors.New("--deletions needs --prefix P and --positions FILE, instead of a stream's name")
	case len(given) > 0:
		return errors.New("give either a stream's name, or --prefix")
	case !c.Flags().Changed("prefix"):
		return errors.New("--positions needs --prefix: give --prefix '' for all streams of the basin")
	}
	return nil
}

// check runs after variables have set their flags.
func (w *workerFlags) check(c *cmdio.Call) error {
	_, hasVariable := os.LookupEnv(target.VariableOf("positions"))
	switch isExport := w.positions == ""; {
	case isExport && (c.Flags().Changed("positions") || hasVariable):
		return fmt.Errorf("--positions or %s is empty: name a file, or leave it out to export all records", target.VariableOf("positions"))
	case isExport && w.exec != "":
		return errors.New("--exec needs --positions FILE, which keeps how far each stream has been read")
	case isExport && *w.follow:
		return errors.New("--follow with --prefix needs --positions FILE, which keeps how far each stream has been read")
	case c.Flags().Changed("limit") && w.exec == "":
		return errors.New("--limit is for a single stream, or for the batches of --exec")
	case w.deletions && (isExport || !*w.asJSON):
		return errors.New("--deletions needs --positions FILE, which knows the streams, and --json, in which no record can pose as an event")
	case !w.since.IsZero() && !w.until.IsZero() && !w.since.Before(*w.until):
		return errors.New("--since is not before --until, so no record can match")
	}
	for flag, at := range map[string]*time.Time{"since": w.since, "until": w.until} {
		switch {
		case !c.Flags().Changed(flag):
		case w.positions != "":
			return fmt.Errorf("--%s is for a single stream or an export: with --positions, the other records would never be delivered", flag)
		case at.IsZero():
			return fmt.Errorf("--%s is empty: give a time, or 10m for ten minutes ago", flag)
		}
	}
	for _, flag := range []string{"from", "last"} {
		if c.Flags().Changed(flag) {
			return fmt.Errorf("--%s is for a single stream: --prefix reads each stream from its start, or from its saved position", flag)
		}
	}
	return nil
}

func (s *streamCommand) work(ctx context.Context, c *cmdio.Call, w *workerFlags) error {
	if err := w.check(c); err != nil {
		return cli.Usage(c, err)
	}
	cl, err := s.keyedClient(c)
	if err != nil {
		return cli.Usage(c, err)
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var outage, harm error
	err = w.deliver(ctx, c, cl, client.Worker{
		Basin: s.basin, Prefix: w.prefix, Positions: w.positions, Follow: *w.follow, Since: *w.since, Until: *w.until,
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
	case interrupted && w.positions == "":
		return errors.New("interrupted: the export is incomplete")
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
		shell, err := chooseShell("/bin/sh", "bash", w.exec)
		if err != nil {
			return err
		}
		command := &workerCommand{
			ctx: ctx, shell: shell, script: w.exec, stdout: c.OutOrStdout(), stderr: c.ErrOrStderr(),
			format: format, getsCommands: *w.asJSON, limit: int(min(cmp.Or(*w.limit, maxBatchRecords), maxBatchRecords)),
		}
		stop, err := command.start()
		if err != nil {
			return err
		}
		defer stop()
		worker.Handle, worker.Flush, worker.Room = command.handle, command.flush, command.room
		if w.deletions {
			worker.HandleGone = command.handleGone
		}
		return cl.Work(ctx, worker)
	}
	records := newRecordWriter(ctx, c.OutOrStdout())
	if records.isPipe() && w.positions != "" {
		return cli.Usage(c, errors.New("with --positions the output cannot be a pipe or a socket, because its reader may fail after it has "+
			"taken records, which would never come again: move that program into --exec CMD, write to a file, or export without --positions"))
	}
	out, err := newWorkerOutput(records, format)
	if err != nil {
		return err
	}
	worker.Handle, worker.Flush = out.handle, out.flush
	if w.deletions {
		worker.HandleGone = out.handleGone
	}
	if w.positions == "" && !records.terminal {
		worker.Handle = withProgress(c, out.handle)
	}
	return cl.Work(ctx, worker)
}

// withProgress has an export say how far it is.
func withProgress(c *cmdio.Call, handle func(s2.StreamTail, []s2.SequencedRecord) error) func(s2.StreamTail, []s2.SequencedRecord) error {
	exported, progress := 0, newProgress()
	return func(stream s2.StreamTail, records []s2.SequencedRecord) error {
		exported += len(records)
		if progress.isDue() {
			c.PrintErrln("so far: exported", human.Count(exported, "record"))
		}
		return handle(stream, records)
	}
}
