package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/transfer"
	"nova/core"
	"nova/core/restore"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/prod/wiring"
)

const aboutRecover = `Undoes a deletion, a trim or a retention policy. It rebuilds the state of the time
--at from the buckets, and appends those records to --to, with their sequence numbers,
timestamps and headers. The result has no retention policy, and nothing else changes.

The time must be within the undo window (--auditor-read-grace, ten minutes by default).
It reads the buckets itself, so give --data, or the bucket as for nova serve. It writes
through --server, with the token in NOVA_TOKEN. To resume, run it with the same time.`

// recoverCommand is nova stream recover and nova basin recover.
type recoverCommand struct {
	*remote
	key      *keyFlag
	cluster  clusterFlags
	logs     logFlags
	which    string
	at       string
	from, to transfer.Name
}

// command makes the command. Names sets from and to, by its argument and --to.
func (r *recoverCommand) command(noun string, names func(from, to string) error) *cobra.Command {
	var to string
	c := &cobra.Command{
		Use: "recover NAME --at TIME --to NEW", Short: "Copy a " + noun + " as it was at an earlier time", Long: aboutRecover,
		Example: "  nova " + noun + " recover my-orders --at 5m --to my-orders-recovered --data data",
		Args:    args(cobra.ExactArgs(1)),
		// --bucket is the cluster's here, and not the old name of --basin.
		PersistentPreRunE: func(c *cobra.Command, given []string) error { return c.Root().PersistentPreRunE(c, given) },
		RunE: action(func(ctx context.Context, c *cobra.Command, given []string) error {
			if r.at == "" || to == "" {
				return usage(c, errors.New("give --at with a time before the mistake, and --to with the name for the result"))
			}
			at, err := human.ParseTime(r.at, time.Now(), human.Past)
			if err := cmp.Or(err, names(given[0], to)); err != nil {
				return usage(c, err)
			}
			return r.cluster.withConfig(ctx, c, &r.logs, func(cfg daemon.Config) error { return r.run(ctx, c, cfg, at) })
		}),
	}
	f := c.Flags()
	f.StringVar(&r.at, "at", "", "`time` to go back to: a date such as 2026-01-31T12:00:00Z, or an age such as 5m")
	f.StringVar(&to, "to", "", "`name` of the new "+noun)
	f.StringVar(&r.which, "cluster", "", aboutWhichCluster)
	onlyOnCommandLine(f, "at")
	onlyOnCommandLine(f, "to")
	r.cluster = clusterFlags{looks: true, withoutEtcd: true}
	r.cluster.register(f)
	r.logs.register(f, "warn")
	return c
}

func (s *streamCommand) recover() *cobra.Command {
	r := &recoverCommand{remote: &s.remote, key: &s.keyFlag}
	c := r.command("stream", func(from, to string) error {
		r.from, r.to = transfer.Name{Basin: s.basin, Stream: from}, transfer.Name{Basin: cmp.Or(r.to.Basin, s.basin), Stream: to}
		return cmp.Or(s2.CheckBasinName(s.basin), s2.CheckBasinName(r.to.Basin), s2.CheckStreamName(from), s2.CheckStreamName(to))
	})
	c.Flags().StringVar(&r.to.Basin, "to-basin", "", "basin of the new stream (none: --basin)")
	return c
}

func (r *remote) recoverBasin() *cobra.Command {
	o := &recoverCommand{remote: r, key: &keyFlag{}}
	c := o.command("basin", func(from, to string) error {
		o.from.Basin, o.to.Basin = from, to
		return cmp.Or(s2.CheckBasinName(from), s2.CheckBasinName(to))
	})
	o.key.register(c.Flags())
	return c
}

func (r *recoverCommand) run(ctx context.Context, c *cobra.Command, cfg daemon.Config, at time.Time) error {
	key, err := r.key.key()
	var options []client.Option
	if key != nil {
		options = append(options, client.EncryptionKey(*key))
	}
	target, badServer := r.client(append(options, client.Patience(2*time.Minute))...)
	if err := cmp.Or(err, badServer); err != nil {
		return usage(c, err)
	}
	copier := &transfer.Copier{Parallel: 16, HasKey: key != nil, Report: func(text string) { warn(c, "%s", text) }}
	var phase atomic.Uint32
	defer every(5*time.Second, func() {
		if p := restore.Phase(phase.Load()); p != restore.Finished {
			c.PrintErrln(p)
		} else {
			c.PrintErrln("so far", &copier.Progress)
		}
	})()
	o := daemon.RestoreOptions{Cluster: r.which, Progress: func(p restore.Report) { phase.Store(uint32(p.Phase)) }}
	o.Until = core.Ms(max(at.UnixMilli(), 1))
	past, err := daemon.OpenPast(ctx, cfg, o)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	defer past.Close()
	for _, loss := range past.Losses {
		warn(c, "%s", human.EscapeLine(loss))
	}
	source, stop := wiring.ServePast(past, options...)
	defer stop()
	if _, err = source.BasinConfig(ctx, r.from.Basin); err == nil && r.from.Stream != "" {
		_, err = source.Stream(r.from.Basin, r.from.Stream).Config(ctx)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed: at %s: %w\nCheck the name, and give a time between its creation and its deletion", human.Instant(at), err)
	}
	copier.Source = func(string) (*client.Client, error) { return source, nil }
	copier.Target = func(string) (*client.Client, error) { return target, nil }
	err = copier.Copy(ctx, r.from, r.to)
	switch n := copier.Progress.Problems.Load() + int64(len(past.Losses)); {
	case err != nil:
		return fmt.Errorf("%w\nTo resume, run the command with --at %s", withRemedy(err), human.Instant(at))
	case n > 0:
		return fmt.Errorf("%s may be incomplete (%s): see the %s above. To try again, give --at %s", r.to, &copier.Progress, human.Count(n, "warning"), human.Instant(at))
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "recovered %s as of %s into %s: %s\n", r.from, human.Instant(at), r.to, &copier.Progress)
	c.PrintErrln("The recovered records do not expire, until nova stream set --max-age says so.")
	return err
}

// every calls f at an interval, until stop is called.
func every(interval time.Duration, f func()) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for tick := time.Tick(interval); ; {
			select {
			case <-tick:
				f()
			case <-stopped:
				return
			}
		}
	}()
	return func() { stopped <- struct{}{} }
}

// undo is what a server has said about undoing the last request.
type undo struct {
	before time.Time
	window time.Duration
}

// undoable is the answer of the server that this command calls; nil: it cannot undo anything.
type undoable struct{ atomic.Pointer[undo] }

func (u *undoable) option() client.Option {
	return client.OnUndo(func(before time.Time, window time.Duration) { u.Store(&undo{before, window}) })
}

// prospect says before a change whether it can be undone.
func (u *undoable) prospect() string {
	if last := u.Load(); last != nil {
		return fmt.Sprintf("This can be undone for %v.", last.window)
	}
	return "This cannot be undone."
}

// hint says how to undo a change that has just succeeded. An empty stream means the whole basin.
func (u *undoable) hint(c *cobra.Command, failed error, basin, stream string) error {
	if last := u.Load(); last != nil && failed == nil {
		what := "basin recover " + basin
		if stream != "" {
			what = "stream recover --basin " + basin + " " + shellWord(stream)
		}
		c.PrintErrf("To undo this, run before %s, with the server's --data or bucket:\n  nova %s --at %s --to NEW\n",
			timeCell(new(last.before.Add(last.window))), what, human.Instant(last.before))
	}
	return failed
}

// shellWord quotes a name for a shell, unless it is plain.
func shellWord(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-") == "" {
		return name
	}
	return "'" + strings.ReplaceAll(human.EscapeLine(name), "'", `'\''`) + "'"
}
