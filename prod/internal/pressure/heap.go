package pressure

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"nova/core"
	"nova/internal/wait"
)

// Embedded describes a metastore that runs in this process; see daemon.Config. It is zero for any other.
type Embedded struct {
	MemoryBytes     int64 // of the process
	RowsOnDisk      bool
	MostWaitingRows int64
}

// rowsThatFit is how many rows the memory holds; 0: any number.
func (e Embedded) rowsThatFit() int64 {
	if e.RowsOnDisk {
		return 0
	}
	return e.MemoryBytes * RowsPerMiB >> 20
}

// Observed is Space for refusals, reports and messages. No disk lowers its quota, its MostRows is always a limit of
// the memory, and it has the heap even if no rewrite would lower that.
func (g *Gauge) Observed() core.Space {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.observedLocked()
}

func (g *Gauge) observedLocked() core.Space {
	return core.Space{InUse: g.space.InUse, Quota: g.space.Quota, MostRows: g.Embedded.rowsThatFit(), SpanRows: g.memory.spanRows, Heap: g.memory.heap}
}

// WatchHeap keeps core.Space.Heap up to date until ctx ends.
func (g *Gauge) WatchHeap(ctx context.Context, heap func() int64, log *slog.Logger) {
	for warned := false; wait.Sleep(ctx, sampleEvery) == nil; {
		percent := heap()
		g.mu.Lock()
		g.memory.noteHeap(time.Now(), g.spaceLocked(), percent)
		g.mu.Unlock()
		// The gap between the two thresholds keeps a server at its limit from filling the log.
		switch s := g.Observed(); {
		case !warned && s.Heap >= core.ShortOfMemory:
			warned = true
			warnOfShortage(s, log)
		case warned && s.Heap < needsRewrites:
			warned = false
			log.Info("the server has enough memory again", "heap_percent", s.Heap)
		}
	}
}

func warnOfShortage(s core.Space, log *slog.Logger) {
	if s.MostRows == 0 {
		log.Warn("the server is short of memory: it becomes slow", "advice", moreOwnMemory(s), "heap_percent", s.Heap)
		return
	}
	log.Warn("the server is short of memory: it becomes slow, and refuses some appends if rewrites can make room",
		"advice", moreOwnMemory(s), "heap_percent", s.Heap, "span_rows", s.SpanRows)
}

// orPostgres ends the advice if the heap has the rows.
const orPostgres = ", or move to PostgreSQL"

func moreMemory(s core.Space) string {
	if s.MostRows == 0 {
		return "double --memory-mib"
	}
	return fmt.Sprint("raise --memory-mib to ", 2*s.MostRows/RowsPerMiB, orPostgres)
}

// moreOwnMemory is the advice for this process. Go's variable overrides the limit that --memory-mib would set.
func moreOwnMemory(s core.Space) string {
	const advice = "raise or unset GOMEMLIMIT, which sets the limit of the heap"
	switch {
	case os.Getenv("GOMEMLIMIT") == "":
		return moreMemory(s)
	case s.MostRows == 0:
		return advice
	}
	return advice + orPostgres
}

func shortage(s core.Space) string {
	heap := "its heap"
	if s.MostRows > 0 {
		heap += ", with the metastore's rows,"
	}
	return fmt.Sprintf("the server is short of memory (%s is at %d%% of the limit)", heap, s.Heap)
}

// MemoryProblem names a shortage of memory and its remedy, or returns "". It is for another process, which has a
// report of Observed, and does not know the server's environment.
func MemoryProblem(s core.Space) string {
	if s.Heap < core.ShortOfMemory {
		return ""
	}
	return shortage(s) + ": if the server has GOMEMLIMIT, raise that; otherwise " + moreMemory(s)
}

// OverloadAdvice says what gives an overloaded server more capacity.
func (g *Gauge) OverloadAdvice() string {
	switch s := g.Observed(); {
	case g.Embedded.MemoryBytes == 0:
		return "add servers"
	case s.Heap >= core.ShortOfMemory:
		return moreOwnMemory(s)
	}
	return "give the server more processors"
}
