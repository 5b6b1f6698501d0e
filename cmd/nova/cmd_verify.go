package main

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"nova/prod/daemon"
)

func newVerify() *cobra.Command {
	cl := clusterFlags{looks: true}
	var logs logFlags
	var o daemon.VerifyOptions
	var data string
	var asJSON bool
	c := &cobra.Command{
		Use:   "verify [--json]",
		Short: "Check the invariants on a live bucket and metastore",
		Long: `Reads the metastore at one revision, lists every bucket, reads the footer of every
object and the bytes of every chunk that is live, and checks the invariants: no bytes
without a watcher, no ref without bytes that match it, cursors in order, one entry
an object. It changes nothing. Other processes may be at work meanwhile: a violation
counts only when three checks in a row show it.

If there are violations, it lists them and exits with 1. Give the same settings and
buckets as to the cluster's processes, or --data with the directory of nova demo or
nova dev while that is not running.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			log, err := logs.logger()
			if err != nil {
				return usage(c, err)
			}
			var on *cluster
			if data != "" {
				cfg, done, derr := dataConfig(ctx, c, data, log)
				if derr != nil {
					return derr
				}
				on, err = openConfig(ctx, cfg, done)
			} else {
				dials, derr := cl.chosenDials()
				if derr != nil {
					return usage(c, derr)
				}
				on, err = cl.open(ctx, dials, log)
			}
			if err != nil {
				return err
			}
			v, err := on.Verify(ctx, o)
			if err = errors.Join(err, on.close()); err != nil {
				return err
			}
			if asJSON {
				err = printJSON(c.OutOrStdout(), v)
			} else {
				err = v.Print(c.OutOrStdout())
			}
			if err == nil && !v.OK {
				err = exit(1)
			}
			return err
		}),
	}
	f := c.Flags()
	f.BoolVar(&asJSON, "json", false, "one JSON object instead of text")
	f.BoolVar(&o.Quick, "quick", false, "do not read the chunks' bytes: checksums are not compared")
	f.DurationVar(&o.Again, "look-again", 2*time.Second, "pause before a violation is checked again")
	f.StringVar(&data, "data", "", "directory of a demo or of nova dev, instead of an etcd and S3 that run")
	cl.register(f)
	logs.register(f, "warn")
	return c
}
