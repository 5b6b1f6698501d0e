//go:build !server

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/spf13/cobra"

	"nova/core"
	"nova/prod/daemon"
	"nova/prod/embedded"
	"nova/prod/overview"
	"nova/prod/streams"
)

func newDev() *cobra.Command {
	var logs logFlags
	cfg := embedded.Config{}
	var clients clientFlags
	var memory memoryFlag
	var restores, acceptLoss bool
	c := &cobra.Command{
		Use:   "dev [--data DIR]",
		Short: "A whole cluster in one process, kept running",
		Long: `Runs an embedded etcd and S3, a star of each storage class and two auditors, until
it is interrupted. Use it with nova stream from another terminal, and look at it in a
browser: /console/ of the same address shows how it fares, and explains streams and
objects. With --tokens the console has an address of its own, which is printed. Metrics
are at /metrics. Times are as short as in nova demo.

A directory of an older release is upgraded first; that release cannot open it again.

Other processes can join the cluster: give them the addresses that are printed, and
--local-dials.

The directory journal in --data has a record of what happened last, of at most
64 MiB: nova sim replay steps through it again.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			log, err := logs.logger()
			if err == nil {
				err = errors.Join(memory.check(0), clients.check())
			}
			if err != nil {
				return usage(c, err)
			}
			var restore *daemon.RestoreOptions
			if restores {
				restore = &daemon.RestoreOptions{}
				restore.AcceptLoss = acceptLoss
			} else if acceptLoss {
				return usage(c, errors.New("--accept-loss needs --restore"))
			}
			on, stack, err := openDataDirectory(ctx, c, cfg, log, restore)
			if err != nil {
				return err
			}
			on.Memory = memory.divide()
			w := newWeb(log)
			go w.watchFormat(on.Cluster)
			d := &dev{Shutdown: w.Shutdown, on: on, tally: &daemon.Tally{}}
			console := overview.NewConsole(localOverview(stack))
			url, page := "", ""
			if on.Journal, err = journalData(stack.Dir, log); err == nil {
				var metrics http.Handler
				if metrics, err = daemon.Metrics(d.tally, on.Cluster); err == nil {
					beside := map[string]http.Handler{"GET /metrics": metrics}
					if page, err = clients.serveConsole(w, console, beside); err == nil {
						url, err = d.start(ctx, &clients, w, beside, log)
					}
				}
			}
			if err == nil {
				fmt.Fprintf(c.OutOrStdout(), "streams  nova stream --server %s …\nconsole  %s%s\nmetrics  %s/metrics\netcd     --etcd %s\nS3       --s3 %s   AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\ndata     %s\n",
					url, cmp.Or(page, url), overview.ConsolePath, url, stack.Etcd[0], stack.S3.URL, stack.S3.AccessKey, stack.S3.SecretKey, stack.Dir)
				select {
				case <-ctx.Done():
					log.Info("closing")
				case err = <-w.failed:
				case err = <-stack.Lost():
				case <-d.Stars[core.Standard].Done():
					err = fmt.Errorf("a star has ended: %w", d.Stars[core.Standard].Err())
				case <-d.Stars[core.Express].Done():
					err = fmt.Errorf("a star has ended: %w", d.Stars[core.Express].Err())
				}
			}
			console.Close()
			return errors.Join(err, w.Run(), on.Journal.Close(), on.close())
		}),
	}
	f := c.Flags()
	f.StringVar(&cfg.Dir, "data", ".nova/dev", "directory for everything that is kept")
	f.BoolVar(&restores, "restore", false, "rebuild the lost etcd of --data from its buckets first, as nova restore does")
	f.BoolVar(&acceptLoss, "accept-loss", false, aboutAcceptLoss)
	clients.register(f)
	f.StringVar(&cfg.EtcdAddr, "etcd-listen", "", "loopback address of etcd (none: a free port)")
	f.StringVar(&cfg.S3Addr, "s3-listen", "", "loopback address of S3 (none: a free port)")
	memory.register(f)
	logs.register(f, "warn")
	return c
}

// dev is the stars and auditors of nova dev, as they run and as they end.
type dev struct {
	*daemon.Shutdown
	on    *cluster
	tally *daemon.Tally
}

// start starts all of them, a star of each class, and serves clients at the URL that it returns.
func (d *dev) start(ctx context.Context, clients *clientFlags, w *web, beside map[string]http.Handler, log *slog.Logger) (url string, err error) {
	if d.Session, err = d.on.NewSession(d.tally); err != nil {
		return "", err
	}
	var started [core.Classes]atomic.Pointer[daemon.Star]
	service := streams.New(d.Session, func(c core.Class) *daemon.Star { return started[c].Load() })
	if url, err = clients.serve(w, service, d.on.Cluster, d.tally, beside); err != nil {
		return "", err
	}
	for class := range core.Class(core.Classes) {
		s, err := d.on.StartStar(daemon.StarConfig{ID: "dev-" + class.String(), Class: class, URL: url, Tally: d.tally})
		if err != nil {
			return "", err
		}
		d.Stars = append(d.Stars, s)
		started[class].Store(s)
	}
	for _, id := range []string{"auditor-a", "auditor-b"} {
		a, err := d.on.StartAuditor(daemon.AuditorConfig{ID: id, Cache: 64 << 20, Tally: d.tally})
		if err != nil {
			return "", err
		}
		d.Auditors = append(d.Auditors, a)
	}
	beginBasins(ctx, service, log)
	return url, nil
}
