package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"nova/core"
	"nova/internal/wait"
	"nova/prod/overview"
)

func newStatus() *cobra.Command {
	var cl clusterFlags
	var asJSON, rowsOnly bool
	var watch time.Duration
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, backlog, garbage and cost",
		Long: `Checks etcd, the stores, stars, auditors and their duties, and reports each problem with
its remedy. It writes nothing, and returns within seconds even if etcd or a store does
not answer.

The exit code is 0 if the cluster is healthy, 1 if it needs attention, and 2 if etcd
or PostgreSQL does not answer.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			cfg, done, err := cl.overview(ctx, !rowsOnly)
			if err != nil {
				return usage(c, err)
			}
			defer done()
			for {
				s := overview.StatusOf(ctx, cfg)
				if watch > 0 && !asJSON {
					_, _ = io.WriteString(c.OutOrStdout(), "\x1b[H\x1b[2J") // clear the screen
				}
				if asJSON {
					err = printJSON(c.OutOrStdout(), s)
				} else {
					err = s.Print(c.OutOrStdout())
				}
				if err != nil || watch <= 0 {
					return errors.Join(err, statusExit(s.Verdict))
				}
				if wait.Sleep(ctx, watch) != nil {
					return nil
				}
			}
		}),
	}
	f := c.Flags()
	f.BoolVar(&asJSON, "json", false, "JSON instead of text")
	f.BoolVar(&rowsOnly, "no-stores", false, "do not contact the buckets")
	f.DurationVar(&watch, "watch", 0, "refresh at this interval")
	f.Lookup("watch").NoOptDefVal = "2s"
	cl.register(f)
	cl.prices = registerPrices(f)
	return c
}

// statusExit is the exit code of a verdict.
func statusExit(v overview.Verdict) error {
	switch v {
	case overview.Healthy:
		return nil
	case overview.NoAnswer:
		return exit(2)
	}
	return exit(1)
}

// overview says where the cluster is, for those who only look. It sends nothing yet: what does
// not answer is theirs to tell. Its error is one of the flags.
func (c *clusterFlags) overview(ctx context.Context, stores bool) (cfg overview.Config, done func(), err error) {
	dials, err := c.chosenDials()
	if err != nil {
		return cfg, nil, err
	}
	cfg = overview.Config{
		EtcdQuota: c.metastore().quota(), Prices: c.shownPrices(), Dials: dials,
		Buckets: [core.Classes][]string{core.Standard: c.standard, core.Express: c.express}, Directory: c.directory,
	}
	cfg.Setup = targetOf(c.flags).Setup()
	if asJSON, _ := c.flags.GetBool("json"); !asJSON {
		cfg.Spell = spellerOf(c.flags)
	}
	if done, err = c.metastore().observe(&cfg); err != nil {
		return cfg, nil, err
	}
	if cfg.NoS3 = overview.ErrNotWanted; stores {
		c.noteDefaultBuckets(ctx, slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
		within, cancel := context.WithTimeout(ctx, credentialsWithin)
		defer cancel()
		cfg.S3, cfg.NoS3 = c.s3(within)
		cfg.S3.Spell = cfg.Spell
	}
	return cfg, done, nil
}

// credentialsWithin bounds the search for credentials. Where there are none, machines of a cloud
// are asked for them.
const credentialsWithin = 3 * time.Second

// printJSON writes a value as indented JSON.
func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
