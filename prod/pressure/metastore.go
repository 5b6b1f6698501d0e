package pressure

import (
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/driver"
	"nova/prod/meta"
)

// Metastore tells a gauge of NoSpace, and slows deletes of refs down while etcd is nearly full.
// Each deleted row takes space until the next compaction, so a large rewrite or teardown could
// fill the etcd that it is about to empty.
type Metastore struct {
	meta.Metastore
	Gauge *Gauge
}

// deleteDelay is half of the driver's timeout: rewrites go on even if nothing is compacted.
const deleteDelay = 5 * time.Second

// Delay is how long a transaction waits before it is sent. In Pebble a delete frees its row at once.
func (g *Gauge) Delay(ws []core.Write) time.Duration {
	if !g.Embedded && slices.ContainsFunc(ws, deletesRefs) && g.Space().Reaches(core.SlowRewrites) && !g.Full() {
		return deleteDelay
	}
	return 0
}

// Txn implements meta.Metastore.
func (m Metastore) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if delay := m.Gauge.Delay(ws); delay > 0 && !driver.WasDelayed(ctx) {
		if deadline, ok := ctx.Deadline(); ok {
			delay = min(delay, time.Until(deadline)/2)
		}
		_ = retry.Sleep(ctx, delay)
	}
	reply, err := m.Metastore.Txn(ctx, ws)
	if reply.Outcome == core.NoSpace {
		m.Gauge.NoteFull()
	}
	return reply, err
}

var refsFrom, refsEnd = keys.RefsRange()

func deletesRefs(w core.Write) bool {
	return (w.Verb == core.VDel || w.Verb == core.VDelRange) && refsFrom <= w.Version.Key && w.Version.Key < refsEnd
}
