package pressure

import (
	"context"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/retry"
	"nova/prod/meta"
)

// countEvery is the time between two counts of the span rows. A count visits each row.
const countEvery = time.Minute

// CountSpanRows keeps core.Space.SpanRows up to date until ctx ends.
func (g *Gauge) CountSpanRows(ctx context.Context, meta meta.Database) {
	for retry.Sleep(ctx, countEvery) == nil {
		rows, err := countSpanRows(ctx, meta, g.Space())
		if err != nil { // The last count stays. Other requests report the metastore's failures.
			continue
		}
		g.mu.Lock()
		g.spanRows = rows
		g.mu.Unlock()
	}
}

// countSpanRows counts the refs, less one catalog row for each stream. No round frees rows of any other kind.
func countSpanRows(ctx context.Context, meta meta.Database, s core.Space) (int64, error) {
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
