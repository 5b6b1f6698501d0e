package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"nova/prod/daemon"
)

// auditorMemory is what an auditor needs beside its fetch cache.
const auditorMemory = 128 << 20

func newAuditor() *cobra.Command {
	var cl clusterFlags
	var logs logFlags
	var metrics metricsFlag
	var record journalFlags
	var cfg daemon.AuditorConfig
	var cacheMiB int64
	var mibPerSecond float64
	c := &cobra.Command{
		Use:   "auditor",
		Short: "Run an auditor: it settles streams and reclaims what is dead",
		Long: `Runs the eight duties on a given etcd and S3. Run several: they share the work, and
when one dies the others take over its part within seconds. An auditor may be
stopped or killed at any time: another goes on where it was.

Every process of a cluster must be given the same buckets and the same dials.

` + aboutLostEtcd,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			check := func() error {
				if cfg.DeletesPerSecond < 0 {
					return fmt.Errorf("--deletes-per-second is %g: give a rate, or 0 for no bound", cfg.DeletesPerSecond)
				}
				if cacheMiB < 1 || mibPerSecond < 0 || cfg.RequestsPerSecond < 0 {
					return fmt.Errorf("--fetch-cache-mib is %d, --rewrite-mib-per-second %g, --requests-per-second %g: the cache has at least 1 MiB, and no rate is below zero", cacheMiB, mibPerSecond, cfg.RequestsPerSecond)
				}
				if cfg.ID == "" {
					return errors.New("--auditor is empty: give the auditor a name")
				}
				return record.check()
			}
			cfg.Cache, cfg.BytesPerSecond = cacheMiB<<20, mibPerSecond*(1<<20)
			return cl.withCluster(ctx, c, &logs, check, func(on *cluster, log *slog.Logger) error {
				need := cfg.Cache + cfg.Cache/8 + auditorMemory
				limitMemory(need)
				warnAboveCgroup(log, "--fetch-cache-mib", need)
				console, done, err := metrics.console(ctx, &cl)
				if err != nil {
					return err
				}
				defer done()
				r := roles{auditors: []daemon.AuditorConfig{cfg}, metrics: metrics, console: console, journal: record.config()}
				return r.run(ctx, on.Cluster, log)
			})
		}),
	}
	host, _ := os.Hostname()
	f := c.Flags()
	f.StringVar(&cfg.ID, "auditor", host, "name of the auditor, for logs and placement")
	f.Int64Var(&cacheMiB, "fetch-cache-mib", 256, "memory for objects of which many pieces are read, in MiB")
	f.Float64Var(&mibPerSecond, "rewrite-mib-per-second", 0, "data that rewrites may move through the process, in MiB a second (0: no bound)")
	f.Float64Var(&cfg.DeletesPerSecond, "deletes-per-second", 1000, "keys deleted in each store, at most, and no more than --requests-per-second (0: as many as it takes)")
	f.Float64Var(&cfg.RequestsPerSecond, "requests-per-second", 0, "requests to each store, at most (0: as many as it takes)")
	metrics.register(f)
	cl.prices = registerPrices(f)
	record.register(f)
	cl.register(f)
	logs.register(f, "info")
	return c
}
