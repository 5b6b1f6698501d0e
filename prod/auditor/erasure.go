package auditor

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/witness"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/gate"
)

// watchErasure raises the cluster's erasure time until ctx ends. The environment is the auditor's, so the watch
// knows which registration is its own.
func (a *Auditor) watchErasure(ctx context.Context, c *cluster.Cluster, env *core.Env, log *slog.Logger) {
	stop := func(err error) {
		const what = "this auditor does not raise the erasure time"
		log.Error(what, "err", err)
		a.diary.SetFailure(what, "restart the process")
	}
	h, err := c.ErasureHost(a.Host, log)
	if err != nil {
		stop(err)
		return
	}
	defer h.EndAsCrash() // It holds no lease.
	var watch witness.Watch
	for err == nil {
		switch err = h.Run(ctx, func(t core.Turn) bool { return watch.Step(t, env) }); {
		case err == nil:
			watch.KeepsVersions = mayKeepVersions(ctx, c)
		case errors.Is(err, gate.ErrReconnected):
			watch, err = witness.Watch{}, nil
		}
	}
	if errors.Is(err, driver.ErrBrokenMachine) {
		stop(err)
	}
}

// mayKeepVersions asks each store anew, since somebody may just have turned versioning on. For a store that hides its
// settings it goes by the last probe.
func mayKeepVersions(ctx context.Context, c *cluster.Cluster) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, name := range c.StoreNames() {
		store := c.Bucket(name).Store
		if store == nil {
			return true
		}
		versioned, known := store.ReadVersioned(ctx)
		if !known {
			versioned, known = store.Versioned()
		}
		if versioned || !known {
			return true
		}
	}
	return false
}
