package serve

import (
	"runtime"
	"testing"

	"nova/core"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// Each stream that is dropped costs a write of the change log at its next append.
func TestHalfAMillionIdleStreamsStayInMemory(t *testing.T) {
	const streams = 500_000
	env, star, before := core.Env{Dials: core.SpecDials()}, Star{}, liveHeap()
	for id := range uint64(streams) {
		star.streams.set(openStream{id: id})
	}
	star.evictIdle(2*env.Dials.StreamIdle, &env)
	if held, kept := liveHeap()-before, star.streams.count(); kept != streams || held > 100<<20 {
		t.Errorf("%d of %d streams are kept, in %d MiB", kept, streams, held>>20)
	}
}
