package pressure

import (
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/prod/exec"
)

// Metastore tells a gauge of NoSpace, and slows range deletes down while etcd is nearly full.
// Each deleted row takes space until the next compaction, so a rewrite of a large backlog could
// fill the etcd that it is about to empty.
type Metastore struct {
	exec.Metastore
	Gauge *Gauge
}

// deleteDelay is half of the driver's timeout: rewrites go on even if nothing is compacted.
const deleteDelay = 5 * time.Second

// Txn implements exec.Metastore.
func (m Metastore) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	deletesRange := slices.ContainsFunc(ws, func(w core.Write) bool { return w.Verb == core.VDelRange })
	if deletesRange && m.Gauge.Space().Reaches(core.SlowRewrites) && !m.Gauge.Full() {
		delay := deleteDelay
		if deadline, ok := ctx.Deadline(); ok {
			delay = min(delay, time.Until(deadline)/2)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	reply, err := m.Metastore.Txn(ctx, ws)
	if reply.Outcome == core.NoSpace {
		m.Gauge.NoteFull()
	}
	return reply, err
}
