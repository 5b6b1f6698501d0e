package pressure

import (
	"context"
	"fmt"
	"log/slog"
	"os"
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

// ShareMemory tells the gauge that the metastore runs in this process, which has so many bytes; see daemon.Config.
// Call it before the first use.
func (g *Gauge) ShareMemory(bytes int64, rowsOnDisk bool, mostWaitingRows int64) {
	g.MostRows, g.rowsOnDisk = bytes*RowsPerMiB>>20, rowsOnDisk
	if rowsOnDisk {
		g.MostRows = 3 * mostWaitingRows // plan.RowBudget is a third.
	}
}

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

// WatchHeap keeps core.Space.Heap up to date until ctx ends.
func (g *Gauge) WatchHeap(ctx context.Context, heap func() int64, log *slog.Logger) {
	for warned := false; wait.Sleep(ctx, sampleEvery) == nil; {
		percent := heap()
		g.mu.Lock()
		g.memory.noteHeap(time.Now(), g.spaceLocked(), percent)
		g.mu.Unlock()
		// The gap between the two thresholds keeps a server at its limit from filling the log.
		switch s := g.Space(); {
		case !warned && s.Heap >= core.ShortOfMemory:
			warned = true
			log.Warn("the server is short of memory: it becomes slow, and refuses some appends if rewrites can make room",
				"advice", moreOwnMemory(s), "heap_percent", s.Heap, "span_rows", s.SpanRows)
		case warned && s.Heap < needsRewrites:
			warned = false
			log.Info("the server has enough memory again", "heap_percent", s.Heap)
		}
	}
}

func moreMemory(s core.Space) string {
	return fmt.Sprintf("raise --memory-mib to %d, or move to PostgreSQL", 2*s.MostRows/RowsPerMiB)
}

// moreOwnMemory is the advice for this process. Go's variable overrides the limit that --memory-mib would set.
func moreOwnMemory(s core.Space) string {
	if os.Getenv("GOMEMLIMIT") != "" {
		return "raise or unset GOMEMLIMIT, which sets the limit of the heap, or move to PostgreSQL"
	}
	return moreMemory(s)
}

func shortage(s core.Space) string {
	return fmt.Sprintf("the server is short of memory (its heap, with the metastore's rows, is at %d%% of the limit)", s.Heap)
}

// MemoryProblem names a shortage of memory and its remedy, or returns "". It is for another process, which does not
// know the server's environment.
func MemoryProblem(s core.Space) string {
	if s.Heap < core.ShortOfMemory {
		return ""
	}
	return shortage(s) + ": if the server has GOMEMLIMIT, raise that; otherwise " + moreMemory(s)
}

// AdmitRow returns why there is no memory for an append, or nil. It calls addsRow only while memory is short.
func (g *Gauge) AdmitRow(sender tenant.ID, addsRow func() bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, s := time.Now(), g.spaceLocked()
	if g.rowsOnDisk || !g.memory.slowsAppends(now, s) || !addsRow() || g.memory.admit(now, s, sender) {
		return nil
	}
	return fmt.Errorf("nothing was appended, so retry when rewrites have made room; %s: %s", shortage(s), moreOwnMemory(s))
}

// OverloadAdvice says what gives an overloaded server more capacity.
func (g *Gauge) OverloadAdvice() string {
	switch s := g.Space(); {
	case s.MostRows == 0:
		return "add servers"
	case s.Heap >= core.ShortOfMemory:
		return moreOwnMemory(s)
	}
	return "give the server more processors"
}
