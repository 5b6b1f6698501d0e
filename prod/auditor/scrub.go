package auditor

import (
	"context"
	"errors"
	"log/slog"

	"nova/core"
	"nova/core/scrub"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/gate"
)

// keepScrubbing runs the auditor's share of the scrub until ctx ends. The environment is the auditor's, so the
// scrub knows which registration is its own.
func (a *Auditor) keepScrubbing(ctx context.Context, c *cluster.Cluster, env *core.Env, log *slog.Logger) {
	a.runBeside(c.ScrubHost, "this auditor does not scrub", log, func(h *cluster.Host) error {
		m := scrub.Scrub{ReadsAll: !c.Endpoint.About().Networked}
		return h.Run(ctx, func(t core.Turn) bool { return m.Step(t, env) })
	})
}

// runBeside runs a machine on a host of its own, and anew after each reconnection. If the machine cannot run, the status
// says so with a failure.
func (a *Auditor) runBeside(newHost func(*cluster.Host, *slog.Logger) (*cluster.Host, error), failure string, log *slog.Logger, run func(*cluster.Host) error) {
	h, err := newHost(a.Host, log)
	if err == nil {
		defer h.EndAsCrash() // It holds no lease.
		for err = gate.ErrReconnected; errors.Is(err, gate.ErrReconnected); {
			err = run(h)
		}
		if !errors.Is(err, driver.ErrBrokenMachine) {
			return
		}
	}
	log.Error(failure, "err", err)
	a.diary.SetFailure(failure, "restart the process")
}
