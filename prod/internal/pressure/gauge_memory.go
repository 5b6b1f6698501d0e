package pressure

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/wait"
	"nova/prod/exec"
	"nova/prod/internal/tenant"
)

// countEvery is the time between two counts of the span rows. etcd visits each row, and delays writes meanwhile.
const countEvery = time.Minute

// CountSpanRows keeps core.Space.SpanRows up to date until ctx ends.
func (g *Gauge) CountSpanRows(ctx context.Context, meta exec.Database) {
	for wait.Sleep(ctx, countEvery) == nil {
		rows, err := countSpanRows(ctx, meta, g.Space())
		if err != nil { // The last count stays. Other requests report the metastore's failures.
			continue
		}
		g.mu.Lock()
		g.memory.spanRows = rows
		g.mu.Unlock()
	}
}

// countSpanRows counts the refs, less one catalog row for each stream. No round frees rows of any other kind.
func countSpanRows(ctx context.Context, meta exec.Database, s core.Space) (int64, error) {
	if !plan.NeedsRowCount(s) {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, countEvery)
	defer cancel()
	count := func(from, end string) (int64, error) { return meta.Count(ctx, from, end) }
	refs, err := count(keys.RefsRange())
	if err != nil {
		return 0, err
	}
	streams, err := count(keys.StreamsRange())
	return max(refs-streams, 0), err
}

func (g *Gauge) noteRefsDeleted() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.memory.progress = time.Now()
}

// AdmitRow returns why there is no memory for an append, or nil. It calls addsRow only while memory is short, and
// only if the rows are in memory.
func (g *Gauge) AdmitRow(sender tenant.ID, addsRow func() bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, s := time.Now(), g.spaceLocked()
	if !g.memory.slowsAppends(now, s) || !addsRow() || g.memory.admit(now, s, sender) {
		return nil
	}
	return fmt.Errorf("nothing was appended, so retry when rewrites have made room; %s: %s", shortage(s), moreOwnMemory(s))
}
