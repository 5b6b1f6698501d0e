package pressure

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"nova/core"
	"nova/internal/retry"
)

const (
	// heapSamples is how many samples in a row a heap must reach to count: compactions and backups are brief.
	heapSamples = 15
	// ShortOfMemory is the core.Space.Heap from which the garbage collector takes much of the processor.
	ShortOfMemory = 65
	// enoughMemory ends a warning. The gap keeps a server at its limit from filling the log.
	enoughMemory = ShortOfMemory - 15

	moreMemory = "double --memory-mib"
)

// Observed is Space for refusals, reports and messages. No disk lowers its quota, and it has the heap.
func (g *Gauge) Observed() core.Space {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.observedLocked()
}

func (g *Gauge) observedLocked() core.Space {
	return core.Space{InUse: g.space.InUse, Quota: g.space.Quota, Heap: g.heap}
}

// WatchHeap keeps core.Space.Heap up to date until ctx ends.
func (g *Gauge) WatchHeap(ctx context.Context, heap func() int64, log *slog.Logger) {
	var samples [heapSamples]int64
	for n, warned := 0, false; retry.Sleep(ctx, sampleEvery) == nil; n++ {
		samples[n%heapSamples] = heap()
		percent := slices.Min(samples[:])
		g.mu.Lock()
		g.heap = percent
		g.mu.Unlock()
		switch {
		case !warned && percent >= ShortOfMemory:
			warned = true
			log.Warn("the server is short of memory: it becomes slow", "advice", moreOwnMemory(), "heap_percent", percent)
		case warned && percent < enoughMemory:
			warned = false
			log.Info("the server has enough memory again", "heap_percent", percent)
		}
	}
}

// moreOwnMemory is the advice for this process. Go's variable overrides the limit that --memory-mib would set.
func moreOwnMemory() string {
	if os.Getenv("GOMEMLIMIT") == "" {
		return moreMemory
	}
	return "raise or unset GOMEMLIMIT, which sets the limit of the heap"
}

// MemoryProblems names a shortage of memory and its remedy. It is for another process, which has a report of
// Observed, and does not know the server's environment.
func MemoryProblems(heap int64) []string {
	if heap < ShortOfMemory {
		return nil
	}
	return []string{fmt.Sprintf("the server is short of memory (its heap is at %d%% of the limit): "+
		"if the server has GOMEMLIMIT, raise that; otherwise %s", heap, moreMemory)}
}

// OverloadAdvice says what gives an overloaded server more capacity.
func (g *Gauge) OverloadAdvice() string {
	switch {
	case !g.Embedded:
		return "add servers"
	case g.Observed().Heap >= ShortOfMemory:
		return moreOwnMemory()
	}
	return "give the server more processors"
}
