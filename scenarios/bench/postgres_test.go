package bench

import (
	"cmp"
	"flag"
	"fmt"
	"testing"
	"time"

	"nova/scenarios/internal/fleet"
)

var (
	levelTime   = flag.Duration("level-for", 15*time.Minute, "length of BenchmarkPostgresRuns")
	levelPeriod = flag.Duration("level-period", time.Minute, "time between its lines")
	levelRate   = flag.Int("level-rate", 100, "streams that it creates a second")
)

// BenchmarkMetastores gives the same steady appends to a fleet on etcd and one on PostgreSQL, in turns.
func BenchmarkMetastores(b *testing.B) {
	nova, streams, results := current(b), fleet.Streams{Prefix: "s", Count: 200}, samples{}
	names, urls := []string{"postgres", "etcd"}, map[string]string{}
	for _, name := range names {
		f := startFleet(b, nova, fleet.Config{Postgres: name == "postgres"})
		f.Auditor(nova, "auditor")
		urls[name] = f.Star(nova, "star").URL
		offer(b, urls[name], streams.Creates())
		offer(b, urls[name], streams.FirstAppends())
	}
	for b.Loop() {
		for _, name := range names {
			timing := offer(b, urls[name], fleet.Unary{Clients: 200, Rate: 500, For: *sampleTime, Request: streams.Append(1, 100)})
			results.add(name+"-p50-ms", milliseconds(timing.P50))
			results.add(name+"-p99-ms", milliseconds(timing.P99))
		}
		names[0], names[1] = names[1], names[0]
	}
	results.report(b)
	b.ReportMetric(median(results["postgres-p50-ms"])/median(results["etcd-p50-ms"]), "ratio-p50")
}

// BenchmarkPostgresRuns gives nova serve the load of BenchmarkRuns without a pause, and prints whether
// streams and tables stay level. The history is shortened to 30 seconds.
func BenchmarkPostgresRuns(b *testing.B) {
	nova := current(b)
	f := startFleet(b, nova, fleet.Config{Postgres: true, NoInit: true, CompactEvery: 30 * time.Second})
	server := f.Server("server", "--bucket=nova-standard")
	check(b, server.Start(nova))
	createOnUse(b, server.URL, *runsAge)
	periods := make([]chan runsResult, max(1, *levelTime / *levelPeriod))
	for i := range periods {
		periods[i] = make(chan runsResult, 1)
		timer := time.AfterFunc(time.Duration(i)**levelPeriod, func() { periods[i] <- startRuns(server.URL, *levelRate, *levelPeriod) })
		defer timer.Stop()
	}
	began, failed := time.Now(), 0
	var firstFailure error
	for _, period := range periods {
		r := <-period
		failed, firstFailure = failed+r.failed, cmp.Or(firstFailure, r.err)
		fmt.Printf("%4.0f s: %d runs, %d failures, first record p50 %d ms | %d streams, %d descriptors, %d refs, %d markers | ",
			time.Since(began).Seconds(), r.runs, r.failed, r.first.P50.Milliseconds(),
			f.Rows("name/"), f.Rows("stream/"), f.Rows("ref/"), f.Rows("due/"))
		fmt.Printf("MiB: live %d, kv %d, past %d, head %d, server %d\n",
			f.EtcdUse().UsedBytes>>20, f.TableBytes("kv")>>20, f.TableBytes("past")>>20, f.TableBytes("head")>>20, server.PeakMiB())
	}
	if failed > 0 {
		b.Errorf("%d writers and followers have failed, the first with: %v", failed, firstFailure)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(f.Rows("name/")), "streams-left")
	b.ReportMetric(float64(f.EtcdUse().FileBytes>>20), "tables-MiB")
}
