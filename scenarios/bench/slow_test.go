package bench

import (
	"flag"
	"path/filepath"
	"testing"
	"time"

	"nova/scenarios/internal/fleet"
)

var (
	slowRate = flag.Int("slow-rate", 2000, "appends a second of BenchmarkSlowStore")
	slowTail = flag.Float64("slow-tail", 1, "p99 of its store's latency, in medians")
)

// BenchmarkSlowStore runs nova serve on a store that takes 600 ms for each request. It fails at the
// first append that is refused.
func BenchmarkSlowStore(b *testing.B) {
	nova, streams, results := current(b), fleet.Streams{Prefix: "s", Count: 100}, samples{}
	f := fleet.Start(b, nova, fleet.Config{Buckets: []string{"slow"}, Tail: *slowTail})
	server := f.Server("serve", "--data", filepath.Join(b.TempDir(), "data"), "--bucket", "slow")
	server.SetLatency(600 * time.Millisecond)
	start := func(name string) {
		began := time.Now()
		check(b, server.Start(nova))
		results.add(name, time.Since(began).Seconds())
	}
	start("start-s")
	results.add("create-p50-ms", milliseconds(offer(b, server.URL, streams.Creates()).P50))
	results.add("first-p50-ms", milliseconds(offer(b, server.URL, streams.FirstAppends()).P50))
	for b.Loop() {
		// There are clients enough for an append to take two seconds.
		timing := offer(b, server.URL, fleet.Unary{Clients: 2 * *slowRate, Rate: *slowRate, For: 20 * time.Second, Request: streams.Append(1, 100)})
		results.add("appends", float64(timing.Requests))
		results.add("p50-ms", milliseconds(timing.P50))
		results.add("p99-ms", milliseconds(timing.P99))
	}
	server.Kill()
	start("restart-s")
	results.report(b)
}
