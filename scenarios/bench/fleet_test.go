package bench

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"nova/internal/loadgen"
	"nova/internal/testkit/novabin"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// The benchmarks of this file run real processes with production defaults and cloud latency. With
// -old they measure the last release ("old") beside the working tree ("new").

type version struct {
	name string
	nova novabin.Binary
}

var (
	newBinary = flag.String("nova", "", "absolute path of a nova binary to measure instead of the working tree")
	withOld   = flag.Bool("old", false, "also measure the last release")
	fixed     = flag.Bool("fixed-latency", false, "add exactly 30 ms to each write and 15 ms to each read")
)

func startFleet(b *testing.B, nova novabin.Binary, c fleet.Config) *fleet.Fleet {
	return fleet.Start(b, nova, withLatency(c))
}

// withLatency gives stores about the latency of Amazon S3: medians of 30 ms for a write and 26 ms
// for a read, and a p99 of three times that.
func withLatency(c fleet.Config) fleet.Config {
	if !*fixed {
		c.ReadLatency, c.Tail = cmp.Or(c.ReadLatency, 26*time.Millisecond), 3
	}
	return c
}

func current(b *testing.B) novabin.Binary {
	if *newBinary != "" {
		return novabin.Binary(*newBinary)
	}
	return novabin.Current(b)
}

func versions(b *testing.B) (all []version) {
	if *withOld {
		all = append(all, version{"old", novabin.Release(b, novabin.Latest)})
	}
	return append(all, version{"new", current(b)})
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// readWorkload is one stream, written by one append after another.
type readWorkload struct {
	name                 string
	appends, batch, size int
	readLatency          time.Duration
	linger               time.Duration // an auditor runs, and gets time for what is due after this linger; 0: none runs
}

// write starts a fleet, writes the stream, and returns the star.
func (w *readWorkload) write(b *testing.B, nova novabin.Binary) (*fleet.Process, *client.Stream) {
	f := startFleet(b, nova, fleet.Config{ReadLatency: w.readLatency})
	var flags []string
	if w.linger > 0 {
		flags = []string{"--denorm-linger", w.linger.String()}
		f.Auditor(nova, "auditor", flags...)
	}
	star := f.Star(nova, "star", flags...)
	stream := f.Client(time.Minute, star).Stream(client.DefaultBasin, "read")
	check(b, stream.Create(b.Context(), s2.StreamConfig{}))
	batch := client.Batch{Records: events(w.batch, w.size)}
	for range w.appends {
		_, err := stream.Append(b.Context(), batch)
		check(b, err)
	}
	time.Sleep(w.linger * 3 / 2)
	return star, stream
}

// events returns records of a size that compress like an application's.
func events(count, size int) []client.Record {
	all := make([]client.Record, count)
	for i := range all {
		all[i] = client.Bytes(loadgen.Event(i, size))
	}
	return all
}

// BenchmarkFleetReads reads a stream page by page after a restart of its star, and then again. The
// versions take turns, and medians are reported.
func BenchmarkFleetReads(b *testing.B) {
	all := versions(b)
	for _, w := range []readWorkload{
		{name: "singles", appends: 1000, batch: 1, size: 100},
		// On few cores the S3 server's processor time bounds a wide fetch. Here latency does.
		{name: "singles-slow-store", appends: 1000, batch: 1, size: 100, readLatency: 10 * fleet.ReadLatency},
		{name: "singles-after-linger", appends: 1000, batch: 1, size: 100, linger: 30 * time.Second},
		{name: "bulk", appends: 100, batch: 250, size: 4000},
	} {
		b.Run(w.name, func(b *testing.B) {
			stars, streams := make([]*fleet.Process, len(all)), make([]*client.Stream, len(all))
			for i, v := range all {
				stars[i], streams[i] = w.write(b, v.nova)
			}
			results := samples{}
			for b.Loop() {
				for i, v := range all {
					star, stream := stars[i], streams[i]
					star.Restart(v.nova)
					_, err := stream.Tail(b.Context()) // The star opens the stream.
					check(b, err)
					for _, pass := range []string{v.name, v.name + "-again"} {
						profiled := func() {}
						if pass == "new" {
							profiled = profile(b, star, time.Second)
						}
						gets, began := star.Requests().Sum("GET"), time.Now()
						readPages(b, star, uint64(w.appends*w.batch))
						results.add(pass+"-ms", milliseconds(time.Since(began)))
						results.add(pass+"-GETs", float64(star.Requests().Sum("GET")-gets))
						profiled()
					}
				}
			}
			if w.batch == 1 && median(results["new-again-GETs"]) > 0 {
				b.Error("a small stream is read again, and not from the cache")
			}
			results.report(b, "ms")
		})
	}
}

// readPages reads the stream with one unary JSON request after another.
func readPages(b *testing.B, star *fleet.Process, records uint64) {
	for next := uint64(0); next < records; {
		request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, fmt.Sprint(star.URL, "/v1/streams/read/records?seq_num=", next), nil)
		check(b, err)
		request.Header.Set("S2-Basin", client.DefaultBasin)
		request.Header.Set("Accept-Encoding", "identity")
		answer, err := http.DefaultClient.Do(request)
		check(b, err)
		body := make([]byte, answer.ContentLength)
		_, err = io.ReadFull(answer.Body, body)
		check(b, err)
		check(b, answer.Body.Close())
		var page struct{ Records []s2.Position }
		check(b, json.Unmarshal(body, &page))
		if len(page.Records) == 0 || page.Records[0].SeqNum != next {
			b.Fatalf("the page from %d: %s, %.200s", next, answer.Status, body)
		}
		next += uint64(len(page.Records))
	}
}
