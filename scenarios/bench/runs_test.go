package bench

import (
	"bufio"
	"crypto/rand"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/loadgen"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

var (
	runsTime = flag.Duration("runs-sample", 15*time.Second, "length of one sample of BenchmarkRuns")
	runsAge  = flag.Int("runs-age", 10, "seconds after which a run's records expire, and after which its empty stream is deleted")
)

// A run is the stream of one job. Its first use creates it. It has a follower, gets a few records,
// is read once more, expires, and is deleted when empty.
const (
	runRecords = 10
	runPause   = 200 * time.Millisecond
)

// BenchmarkRuns starts runs at a steady rate. Each version has the machine to itself, because its
// auditor works on between the samples.
func BenchmarkRuns(b *testing.B) {
	all := versions(b)
	for _, perSecond := range []int{20, 100} {
		for _, v := range all {
			b.Run(fmt.Sprintf("%d/%s", perSecond, v.name), func(b *testing.B) { measureRuns(b, v, perSecond) })
		}
	}
}

func measureRuns(b *testing.B, v version, perSecond int) {
	f := startFleet(b, v.nova, fleet.Config{})
	star, auditor := f.Star(v.nova, "star"), f.Auditor(v.nova, "auditor")
	createOnUse(b, star.URL, *runsAge)
	used := func() (cpu time.Duration, puts int64, etcd float64) {
		cpu = f.ProcessorTime(star.PID()) + f.ProcessorTime(auditor.PID()) + f.EtcdProcessorTime()
		return cpu, star.Requests().Sum("PUT") + auditor.Requests().Sum("PUT"), f.EtcdRequests()
	}
	results := samples{}
	for b.Loop() {
		cpu, puts, etcd := used()
		began := time.Now()
		r := startRuns(star.URL, perSecond, *runsTime)
		check(b, r.err)
		cpuAfter, putsAfter, etcdAfter := used()
		runs := r.runs
		results.add("first-p50-ms", milliseconds(r.first.P50))
		results.add("first-p99-ms", milliseconds(r.first.P99))
		results.add("cpu-ms/run", milliseconds(cpuAfter-cpu)/float64(runs))
		results.add("etcd-requests/run", (etcdAfter-etcd)/float64(runs))
		results.add("PUTs/s", rate(putsAfter-puts, time.Since(began)))
	}
	results.add("streams-left", float64(f.Rows("name/")))
	results.add("star-MiB", float64(star.PeakMiB()))
	results.add("auditor-MiB", float64(auditor.PeakMiB()))
	results.report(b)
}

// createOnUse has the default basin create streams that expire after some seconds.
func createOnUse(b *testing.B, url string, age int) {
	body := fmt.Sprintf(`{"create_stream_on_append":true,"create_stream_on_read":true,
		"default_stream_config":{"retention_policy":{"age":%d},"delete_on_empty":{"min_age_secs":%[1]d}}}`, age)
	offer(b, url, fleet.Unary{Clients: 1, Count: 1, Request: func(int) fleet.Request {
		return fleet.Request{Method: http.MethodPatch, Path: "/basins/" + client.DefaultBasin, Body: body}
	}})
}

type runsResult struct {
	runs   int
	first  loadgen.Percentiles // how long a first record took to its follower
	failed int                 // writers and followers
	err    error               // of the first
}

// startRuns starts runs for some time, and waits for their end.
func startRuns(url string, perSecond int, length time.Duration) runsResult {
	streams := fleet.Streams{Prefix: rand.Text()[:6] + "-", Count: max(1, int(length.Seconds()*float64(perSecond)))}
	delays, schedule := make([]time.Duration, streams.Count), loadgen.Begin(perSecond)
	var runs errgroup.Group
	var failed atomic.Int64
	count := func(err error) error {
		if err != nil {
			failed.Add(1)
		}
		return err
	}
	for i := range delays {
		began := schedule.Await(i)
		runs.Go(func() error {
			return count(followRun(url, streams.Records(i), func() { delays[i] = time.Since(began) }))
		})
		runs.Go(func() error { return count(writeRun(url, streams.Append(1, 100)(i))) })
	}
	err := runs.Wait()
	return runsResult{len(delays), loadgen.Summarise(delays), int(failed.Load()), err}
}

func writeRun(url string, record fleet.Request) error {
	_, err := fleet.Unary{Clients: 1, Count: runRecords + 1, Rate: int(time.Second / runPause), Request: func(i int) fleet.Request {
		if i < runRecords {
			return record
		}
		return fleet.Request{Method: http.MethodGet, Path: record.Path + "?seq_num=0"}
	}}.Run(url)
	return err
}

func followRun(url, records string, gotFirst func()) error {
	c, err := fleet.Dial(url)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	path := fmt.Sprintf("%s?seq_num=0&count=%d&wait=30", records, runRecords)
	answer, err := c.Send(fleet.Request{Method: http.MethodGet, Path: path}, "text/event-stream")
	if err != nil {
		return err
	}
	events := bufio.NewReader(answer.Body)
	for got := 0; got < runRecords; {
		line, err := events.ReadString('\n')
		if err != nil {
			return fmt.Errorf("the follower of %s has got %d records (%s): %w", records, got, answer.Status, err)
		}
		n := strings.Count(line, `"body"`)
		if got == 0 && n > 0 {
			gotFirst()
		}
		got += n
	}
	return nil
}
