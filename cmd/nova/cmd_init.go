package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"nova/prod/daemon"
)

// initWithin leaves time for two backups of a large cluster.
const initWithin = 10 * openWithin

func newInit() *cobra.Command {
	var cl clusterFlags
	var logs logFlags
	var o daemon.InitOptions
	c := &cobra.Command{
		Use:   "init --name NAME",
		Short: "Make a cluster, or add buckets to one",
		Long: `Makes a new cluster of an etcd prefix and empty buckets, and marks both as the
cluster's. No star and no auditor starts where the two do not agree: so a wrong
address, or a volume that is not mounted, does no harm.

If it was interrupted, run it again with the same flags. Run it with more buckets to
add them to the cluster. All buckets must exist.

A bucket that holds another cluster is refused, unless --beside says that two clusters
are to share it: each then sees only its own.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			log, err := logs.logger()
			if err != nil {
				return usage(c, err)
			}
			dials, err := cl.chosenDials()
			if err != nil {
				return usage(c, err)
			}
			ctx, cancel := context.WithTimeout(ctx, initWithin)
			defer cancel()
			cfg, done, err := cl.config(ctx, dials, log)
			if err != nil {
				return err
			}
			defer func() { _ = done() }()
			m, err := daemon.Init(ctx, cfg, o)
			if err != nil {
				return err
			}
			// What the stores cannot do, the operator hears now and not from the first star.
			on, err := daemon.Open(ctx, cfg)
			if err != nil {
				return errors.Join(fmt.Errorf("%s is made, but cannot be used yet", m.Cluster), err)
			}
			on.Close()
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s, in buckets %s\n", m.Cluster, m.Stores)
			return err
		}),
	}
	f := c.Flags()
	f.StringVar(&o.Name, "name", "", "name of the cluster, for people (none: that of the cluster which buckets are added to)")
	f.BoolVar(&o.Beside, "beside", false, "buckets may hold other clusters: this one lives beside them")
	cl.register(f)
	logs.register(f, "warn")
	return c
}
