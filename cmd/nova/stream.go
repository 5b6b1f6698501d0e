package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/prod/client"
	"nova/prod/s2"
)

const defaultServer = "127.0.0.1:7070"

// newStream is the client: it speaks to stars over HTTP.
func newStream() *cobra.Command {
	s := &streamCommand{}
	c := &cobra.Command{
		Use:   "stream",
		Short: "Create, list, append to, read, trim, configure and delete streams",
		Long: `A client of stars (nova star, nova dev).

Append reads lines from standard input, each a record; read writes records to
standard output, a line each, or with --json a JSON object each.

A star may want a token: put it into the environment as NOVA_TOKEN.`,
		Args: args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	s.register(c.PersistentFlags())
	s.registerBucket(c)
	c.AddCommand(s.create(), s.list(), s.append(), s.read(), s.trim(), s.set(), s.remove())
	return c
}

type streamCommand struct {
	server, basin string
	isBucket      bool // the basin was named as a bucket of the first release
}

func (s *streamCommand) register(f *pflag.FlagSet) {
	f.StringVar(&s.server, "server", defaultServer, "addresses of stars, with commas between them")
	f.StringVarP(&s.basin, "basin", "b", client.DefaultBasin, "basin of the streams")
}

// verb makes one verb of the client. Its first argument names a stream.
func (s *streamCommand) verb(use, short string, n int, run func(ctx context.Context, c *cobra.Command, st *client.Stream, given []string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: args(cobra.ExactArgs(n)),
		RunE: action(func(ctx context.Context, c *cobra.Command, given []string) error {
			cl, err := s.client()
			if err == nil {
				err = s2.CheckStreamName(given[0])
			}
			if err != nil {
				return usage(c, err)
			}
			return run(ctx, c, cl.Stream(s.basin, given[0]), given)
		}),
	}
}

func (s *streamCommand) client() (*client.Client, error) {
	return client.New(s.server, client.Token(os.Getenv("NOVA_TOKEN")))
}

// streamFlags are the parts of a configuration that have flags.
type streamFlags struct {
	maxAge     time.Duration
	timestamps string
}

func (c *streamFlags) register(f *pflag.FlagSet) {
	f.DurationVar(&c.maxAge, "max-age", 0, "drop records older than this (0: keep them for ever)")
	f.StringVar(&c.timestamps, "timestamps", string(s2.ClientPrefer), "whose clock records go by: client-prefer, client-require or arrival")
}

// patch is what the flags that were given say.
func (c *streamFlags) patch(f *pflag.FlagSet) (p s2.StreamPatch, err error) {
	if f.Changed("max-age") {
		if c.maxAge%time.Second != 0 || c.maxAge < 0 {
			return p, fmt.Errorf("--max-age is %v: give whole seconds", c.maxAge)
		}
		p.RetentionPolicy = s2.To(s2.RetentionPolicy{AgeSecs: uint64(c.maxAge / time.Second)})
	}
	if f.Changed("timestamps") {
		p.Timestamping = s2.To(s2.TimestampingPatch{Mode: s2.To(s2.TimestampingMode(c.timestamps))})
	}
	return p, p.Check()
}

func (s *streamCommand) create() *cobra.Command {
	var class string
	var flags streamFlags
	c := s.verb("create NAME", "Create a stream", 1, func(ctx context.Context, c *cobra.Command, st *client.Stream, given []string) error {
		p, err := flags.patch(c.Flags())
		if c.Flags().Changed("class") {
			p.StorageClass = s2.To(s2.StorageClass(class))
		}
		if err = errors.Join(err, p.Check()); err != nil {
			return usage(c, err)
		}
		if s.isBucket && !c.Flags().Changed("timestamps") {
			err = s.createInBucket(ctx, given[0], class, flags.maxAge)
		} else {
			err = st.Create(ctx, p.Apply(s2.StreamConfig{}))
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "created %s/%s\n", s.basin, given[0])
		return nil
	})
	c.Flags().StringVar(&class, "class", string(s2.Standard), "storage class of its chain: standard or express")
	flags.register(c.Flags())
	return c
}

func (s *streamCommand) set() *cobra.Command {
	var flags streamFlags
	c := s.verb("set NAME", "Change a stream's configuration, and show it", 1, func(ctx context.Context, c *cobra.Command, st *client.Stream, _ []string) error {
		p, err := flags.patch(c.Flags())
		if err != nil {
			return usage(c, err)
		}
		config, err := st.Configure(ctx, p)
		if err != nil {
			return err
		}
		return json.NewEncoder(c.OutOrStdout()).Encode(config)
	})
	flags.register(c.Flags())
	return c
}

func (s *streamCommand) list() *cobra.Command {
	var asJSON, all bool
	c := &cobra.Command{
		Use: "ls [PREFIX]", Short: "List the streams of a basin", Args: args(cobra.MaximumNArgs(1)),
		RunE: action(func(ctx context.Context, c *cobra.Command, given []string) error {
			if all {
				return s.listAll(ctx, c, append(given, "")[0], asJSON)
			}
			cl, err := s.client()
			if err != nil {
				return usage(c, err)
			}
			w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
			if !asJSON {
				fmt.Fprintln(w, "STREAM\tCREATED")
			}
			for info, err := range cl.Streams(ctx, s.basin, append(given, "")[0]) {
				if err == nil && asJSON {
					err = json.NewEncoder(c.OutOrStdout()).Encode(info)
				}
				if err != nil {
					return err
				}
				if !asJSON {
					fmt.Fprintf(w, "%s\t%s\n", info.Name, info.CreatedAt.UTC().Format(time.RFC3339))
				}
			}
			return w.Flush()
		}),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "a JSON object a line")
	c.Flags().BoolVar(&all, "all", false, "")
	deprecate(c.Flags(), "all", "--basin, for one basin at a time")
	return c
}

func (s *streamCommand) append() *cobra.Command {
	var asJSON bool
	var match uint64
	c := s.verb("append NAME", "Append the lines of standard input", 1, func(ctx context.Context, c *cobra.Command, st *client.Stream, _ []string) error {
		media, options := s2.Text, []client.WriterOption{}
		if asJSON {
			media = s2.Lines
		}
		if c.Flags().Changed("match") {
			options = append(options, client.Match(match))
		}
		w := st.Writer(ctx, options...)
		skipped, err := addLines(w, s2.NewLineReader(c.InOrStdin(), media, nil))
		if skipped > 0 {
			c.PrintErrf("skipped %d trim or fence records that were copied from a read; they are not counted as lines. To apply one to this stream, remove its seq_num\n", skipped)
		}
		if failed := w.Close(); failed != nil {
			err = failed
		}
		done := w.Progress()
		if err != nil {
			return fmt.Errorf("%s: %w", howFar(done), err)
		}
		fmt.Fprintf(c.OutOrStdout(), "appended %d records, sequence numbers from %d, the next is %d\n", done.Records, done.First.SeqNum, done.End.SeqNum)
		return nil
	})
	c.Flags().BoolVar(&asJSON, "json", false, `the lines are JSON objects: {"body": "…"} or {"base64": "…"}, with "timestamp" and "headers" if you like`)
	c.Flags().Uint64Var(&match, "match", 0, "append only if the first record gets this sequence number")
	return c
}

// addLines gives a Writer all lines but copied commands, which it counts.
func addLines(w *client.Writer, lines *s2.LineReader) (skipped int, err error) {
	for {
		r, err := lines.Next()
		switch {
		case errors.Is(err, io.EOF):
			return skipped, nil
		case errors.Is(err, s2.ErrCopiedCommand):
			skipped++
			continue
		case err == nil:
			err = w.Add(r)
		}
		if err != nil {
			return skipped, err
		}
	}
}

// howFar says which lines are in after an append that failed.
func howFar(p client.Progress) string {
	in := "no line is in"
	if p.Records > 0 {
		in = fmt.Sprintf("the first %d lines are in, the last at sequence number %d", p.Records, p.End.SeqNum-1)
	}
	if p.Undecided > 0 {
		in += fmt.Sprintf("; the next %d may be in, or come in later", p.Undecided)
	}
	return in
}

func (s *streamCommand) trim() *cobra.Command {
	return s.verb("trim NAME SEQUENCE", "Drop the records below a sequence number", 2, func(ctx context.Context, c *cobra.Command, st *client.Stream, given []string) error {
		first, err := strconv.ParseUint(given[1], 10, 64)
		if err != nil {
			return usage(c, fmt.Errorf("%q is no sequence number", given[1]))
		}
		end, err := st.Tail(ctx)
		if err != nil {
			return err
		}
		if first > end.SeqNum {
			return fmt.Errorf("%s/%s ends at %d, and %d lies beyond: to drop all of its records, give %d", s.basin, given[0], end.SeqNum, first, end.SeqNum)
		}
		if err := st.Trim(ctx, first); err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "trimmed %s/%s: the records below %d go within seconds\n", s.basin, given[0], first)
		return nil
	})
}

func (s *streamCommand) remove() *cobra.Command {
	return s.verb("delete NAME", "Delete a stream; its name is free at once", 1, func(ctx context.Context, c *cobra.Command, st *client.Stream, given []string) error {
		err := st.Delete(ctx)
		if err == nil {
			fmt.Fprintf(c.OutOrStdout(), "deleted %s/%s\n", s.basin, given[0])
		}
		return err
	})
}
