package bench

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"testing"
	"time"

	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

var sustainFor = flag.Duration("sustain", 0, "length of the load of BenchmarkSustained, instead of its own")

// sustainedLoad is small appends to many streams in turn.
type sustainedLoad struct {
	name                string
	streams, rate       int
	quotaMiB, memoryMiB int64
	length              time.Duration
}

// BenchmarkSustained loads one star, beside an auditor and an etcd that compacts every minute. It prints a
// line for each half minute. The star carries the load if it refuses nothing, and its unabsorbed slots stay level.
func BenchmarkSustained(b *testing.B) {
	for _, l := range []sustainedLoad{
		{"20k", 20_000, 4000, 256, 512, 6 * time.Minute}, // The quota is small, so that rewrites begin.
		{"200k", 200_000, 2000, 2048, 1024, 4 * time.Minute},
	} {
		l.streams, l.length = cmp.Or(*manyStreams, l.streams), cmp.Or(*sustainFor, l.length)
		b.Run(l.name, func(b *testing.B) {
			for b.Loop() {
				l.run(b)
			}
		})
	}
}

func (l sustainedLoad) run(b *testing.B) {
	nova, streams := current(b), fleet.Streams{Prefix: "s", Count: l.streams}
	f := startFleet(b, nova, fleet.Config{QuotaBytes: l.quotaMiB << 20, CompactEvery: time.Minute})
	star, auditor := f.Star(nova, "star", fmt.Sprint("--memory-mib=", l.memoryMiB)), f.Auditor(nova, "auditor")
	offer(b, star.URL, fleet.Unary{Clients: 1, Count: 1, Request: func(int) fleet.Request {
		return fleet.Request{Method: http.MethodPatch, Path: "/basins/" + client.DefaultBasin, Body: `{"create_stream_on_append":true}`}
	}})
	created := offer(b, star.URL, fleet.Unary{Clients: 512, Count: l.streams, Request: streams.Append(1, 100), MayBeRefused: true})
	fmt.Printf("%d streams are created by their first append in %.0f s\n", created.Requests, created.Took.Seconds())

	used := func() [3]time.Duration {
		return [...]time.Duration{f.ProcessorTime(star.PID()), f.ProcessorTime(auditor.PID()), f.EtcdProcessorTime()}
	}
	results, period, record := samples{}, min(l.length, 30*time.Second), streams.Append(1, 100)
	began, first, acked, refused := time.Now(), used(), 0, 0
	for range l.length / period {
		rewritten, sent := auditor.Requests()["PUT settled"], acked+refused
		t := offer(b, star.URL, fleet.Unary{Clients: 1000, Rate: l.rate, For: period, MayBeRefused: true, Request: func(i int) fleet.Request { return record(sent + i) }})
		acked, refused = acked+t.Requests, refused+t.Refused
		results.add(p50, milliseconds(t.P50))
		results.add(p99, milliseconds(t.P99))
		fmt.Printf("%4.0f s: %.0f acknowledged a second, %d refused, p50 %d ms, p99 %d ms | %.0f slots unabsorbed, %.0f rewrites a second, etcd %d MiB\n",
			time.Since(began).Seconds(), rate(int64(t.Requests), t.Took), t.Refused, t.P50.Milliseconds(), t.P99.Milliseconds(),
			star.Metric("nova_star_slots_committed_total")-star.Metric("nova_star_slots_absorbed_total"),
			rate(auditor.Requests()["PUT settled"]-rewritten, t.Took), f.EtcdUse().UsedBytes>>20)
	}
	for i, cpu := range used() {
		results.add([]string{"star", "auditor", "etcd"}[i]+"-cores", (cpu-first[i]).Seconds()/time.Since(began).Seconds())
	}
	results.add("acked/s", rate(int64(acked), time.Since(began)))
	results.add("refused", float64(refused))
	results.add("star-MiB", float64(star.PeakMiB()))
	results.add("auditor-MiB", float64(auditor.PeakMiB()))
	results.report(b)
}
