package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"nova/core"
	"nova/core/keys"
	"nova/prod/daemon"
	"nova/prod/streams"
)

// parseClass is the storage class with this name.
func parseClass(name string) (core.Class, error) {
	for c := range core.Class(core.Classes) {
		if c.String() == name {
			return c, nil
		}
	}
	return 0, fmt.Errorf("%q is no storage class: choose standard or express", name)
}

func newStar() *cobra.Command {
	var cl clusterFlags
	var logs logFlags
	var metrics metricsFlag
	var record journalFlags
	var memory memoryFlag
	var clients clientFlags
	var id, class string
	var linger time.Duration
	var slotMiB int64
	var putsPerSecond, minReplicas int
	c := &cobra.Command{
		Use:   "star",
		Short: "Run a star: it takes records in and serves reads",
		Long: `Runs a star of one storage class on a given etcd and S3. It serves clients over
HTTP (nova stream is one).

On SIGTERM the star ends in good order, so that another can lead its streams at
once. If it is killed, no acknowledged record is lost either, but others wait until
its lease has run out.

Every process of a cluster must be given the same buckets and the same dials.

` + aboutLostEtcd,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			var of core.Class
			check := func() (err error) {
				if of, err = parseClass(class); err != nil {
					return err
				}
				if err = keys.CheckStar(id); err != nil {
					return err
				}
				if linger <= 0 || slotMiB < 1 {
					return fmt.Errorf("--append-linger is %v and --slot-mib %d: both are above zero", linger, slotMiB)
				}
				if putsPerSecond < 0 {
					return fmt.Errorf("--slot-puts-per-second is %d: give a positive bound, or 0 for none", putsPerSecond)
				}
				if minReplicas < 1 {
					return fmt.Errorf("--min-replicas is %d: give 1 or more", minReplicas)
				}
				return errors.Join(clients.check(), memory.check(slotMiB), record.check())
			}
			return cl.withCluster(ctx, c, &logs, check, func(on *cluster, log *slog.Logger) error {
				var err error
				if on.Journal, err = record.open(log); err != nil {
					return err
				}
				defer func() { _ = on.Journal.Close() }()
				on.Memory, on.Dials.MinReplicas = memory.divide(), minReplicas
				tally, w := &daemon.Tally{}, newWeb(log)
				go w.watchFormat(on.Cluster)
				if w.Session, err = on.NewSession(tally); err != nil {
					return err
				}
				var star *daemon.Star
				var started atomic.Pointer[daemon.Star]
				service := streams.New(w.Session, func(c core.Class) *daemon.Star {
					if c == of {
						return started.Load()
					}
					return nil
				})
				url, err := clients.serve(w, service, on.Cluster, tally, nil)
				if err == nil {
					star, err = on.StartStar(daemon.StarConfig{ID: id, Class: of, URL: url, Tally: tally, Batch: daemon.BatchLimits{Linger: linger, Slot: slotMiB << 20, PerSecond: putsPerSecond}})
				}
				if err == nil {
					started.Store(star)
					w.Stars = []*daemon.Star{star}
					beginBasins(ctx, service, log)
					err = metrics.serve(w, tally, on.Cluster, nil)
				}
				if err == nil {
					select {
					case <-ctx.Done():
						log.Info("closing")
					case <-star.Done():
						err = errors.Join(errors.New("the star has ended"), star.Err())
					case err = <-w.failed:
					}
				}
				return errors.Join(err, w.Run())
			})
		}),
	}
	host, _ := os.Hostname()
	f := c.Flags()
	f.StringVar(&id, "star", host, "name of the star: only one process at a time may have it")
	f.StringVar(&class, "class", core.Standard.String(), "storage class of its chains: standard or express")
	clients.register(f)
	f.DurationVar(&linger, "append-linger", 4*time.Millisecond, "how long a record waits for others at least, while a slot is being written")
	f.IntVar(&putsPerSecond, "slot-puts-per-second", 0, "most PUTs a second to each store for slots that are not full: fewer cost less, and appends wait longer (0: paced by the store's latency alone)")
	f.Int64Var(&slotMiB, "slot-mib", 4, "size of a slot that is written at once, in MiB")
	f.IntVar(&minReplicas, "min-replicas", 1, "acknowledge no record that is in fewer buckets: while fewer take writes, appends are refused")
	memory.register(f)
	metrics.register(f)
	record.register(f)
	cl.register(f)
	logs.register(f, "info")
	return c
}
