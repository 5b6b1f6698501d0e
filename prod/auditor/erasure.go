package auditor

import (
	"context"
	"log/slog"
	"time"

	"nova/core"
	"nova/core/witness"
	"nova/prod/cluster"
)

// watchErasure raises the cluster's erasure time until ctx ends. The environment is the auditor's, so the watch
// knows which registration is its own.
func (a *Auditor) watchErasure(ctx context.Context, c *cluster.Cluster, env *core.Env, log *slog.Logger) {
	a.runBeside(c.ErasureHost, "this auditor does not raise the erasure time", log, func(h *cluster.Host) (err error) {
		for watch := new(witness.Watch); ; watch.KeepsVersions = mayKeepVersions(ctx, c) {
			if err = h.Run(ctx, func(t core.Turn) bool { return watch.Step(t, env) }); err != nil {
				return err
			}
		}
	})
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
