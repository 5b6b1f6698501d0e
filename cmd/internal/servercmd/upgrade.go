package servercmd

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"nova/cmd/internal/cmdio"
	"nova/cmd/internal/connect"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/server"
)

// lookForUpgrade is how often a waiting process reads the cluster's format.
const lookForUpgrade = 2 * time.Second

// afterUpgrade is WithCluster for a star or an auditor. While the cluster has an old format, it answers the probes,
// and waits.
func afterUpgrade(ctx context.Context, c *cmdio.Call, cl *connect.ClusterFlags, logs *cmdio.LogFlags, p *probes,
	check func() error, work func(*connect.Cluster, *slog.Logger) error,
) error {
	defer p.undo.run()
	for said := (time.Time{}); ; {
		err := cl.WithCluster(ctx, c, logs, check, func(on *connect.Cluster, log *slog.Logger) error {
			p.undo.run()
			return work(on, log)
		})
		if !errors.Is(err, cluster.ErrOldFormat) {
			return err
		}
		if time.Since(said) > time.Minute {
			p.log, _ = logs.Logger(c) // WithCluster has checked the flags.
			p.log.Warn(server.NeedsUpgrade+": waiting", "err", err.Error())
			said = time.Now()
		}
		p.unready(server.NeedsUpgrade)
		if err := retry.Sleep(ctx, lookForUpgrade); err != nil {
			return err
		}
	}
}
