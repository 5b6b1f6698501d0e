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
	stop := func(err error) {
		const what = "this auditor does not scrub"
		log.Error(what, "err", err)
		a.diary.SetFailure(what, "restart the process")
	}
	h, err := c.ScrubHost(a.Host, log)
	if err != nil {
		stop(err)
		return
	}
	defer h.EndAsCrash() // It holds no lease.
	for err = gate.ErrReconnected; errors.Is(err, gate.ErrReconnected); {
		m := scrub.Scrub{ReadsAll: !c.Endpoint.About().Networked}
		err = h.Run(ctx, func(t core.Turn) bool { return m.Step(t, env) })
	}
	if errors.Is(err, driver.ErrBrokenMachine) {
		stop(err)
	}
}
