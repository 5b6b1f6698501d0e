package bench

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/testkit/bodies"
	"nova/prod/s2"
	"nova/scenarios/internal/cheapstore"
	"nova/scenarios/internal/fleet"
)

// BenchmarkPace measures the auditor of nova serve on a store that takes little processor time: how fast it
// rewrites a backlog, and what a light client notices. The lengths of its loads scale with -sample.
func BenchmarkPace(b *testing.B) {
	all := versions(b)
	for _, row := range []struct {
		name string
		load bulkLoad
		run  func(*pacedServer)
	}{
		{"one", bulkLoad{1, 1000, 32}, (*pacedServer).rewriteBacklog},
		{"1mb", bulkLoad{64, 1000, 32}, (*pacedServer).rewriteBacklog},
		{"300kb", bulkLoad{64, 300, 64}, (*pacedServer).rewriteBacklog},
		{"100kb", bulkLoad{64, 100, 200}, (*pacedServer).rewriteBacklog},
		{"small", bulkLoad{2000, 1, 500}, (*pacedServer).rewriteBacklog},
		{"steady", bulkLoad{64, 300, 128}, (*pacedServer).serveLightClient},
	} {
		b.Run(row.name, func(b *testing.B) {
			results := samples{}
			for b.Loop() {
				for _, v := range slices.Repeat(all, *rounds) {
					s := &pacedServer{turn: turn{version: v, b: b, results: results}, bulkLoad: row.load}
					row.run(s)
					s.note(mebibytes, float64(s.server.PeakMiB()))
					s.note("fetches/byte", float64(s.store.Fetched.Load())/s.rewritten())
					s.server.Kill()
				}
			}
			results.report(b, "append-MB/s", "append-cpu-s/GB", "streams/s")
		})
	}
}

// bulkLoad is batches of records of 1 KB.
type bulkLoad struct{ streams, records, clients int }

type pacedServer struct {
	turn
	bulkLoad
	store *cheapstore.Store
	dir   string
	bulk  fleet.Streams
}

func (s *pacedServer) start(flags ...string) {
	s.store, s.dir = cheapstore.New(), newDataDir(s.b)
	s.fleet = fleet.OnStore(s.b, s.store, withLatency(fleet.Config{}))
	s.server = s.fleet.Server("serve", append(flags, "--data", s.dir, "--bucket", "nova-standard")...)
	check(s.b, s.server.Start(s.nova))
	s.bulk = s.create("bulk", s.streams)
}

func (s *pacedServer) note(unit string, value float64) { s.results.add(s.name+"-"+unit, value) }
func (s *pacedServer) rewritten() float64              { return s.server.Metric("nova_auditor_settle_bytes_total") }
func (s *pacedServer) used() time.Duration             { return s.fleet.ProcessorTime(s.server.PID()) }

func (s *pacedServer) command(args ...string) {
	if out, err := s.fleet.Run(s.nova, append(args, "--data", s.dir)...); err != nil {
		s.b.Fatalf("nova %s: %v\n%s", args[0], err, out)
	}
}

// appendBulk sends protobuf, as S2's SDKs do, and returns the bytes that were acknowledged.
func (s *pacedServer) appendBulk(perSecond int, length time.Duration) (float64, time.Duration) {
	const size = 1000
	records := make([]s2.AppendRecord, s.records)
	for i := range records {
		records[i].Body = bodies.Random(size) // The rewrites' pace counts stored bytes.
	}
	body := string((&s2.AppendInput{Records: records}).EncodeProto())
	load := appends(s.clients, perSecond, length, func(i int) fleet.Request {
		return fleet.Request{Method: http.MethodPost, Path: s.bulk.Records(i), Body: body}
	})
	load.Protobuf, load.MayBeRefused = true, true
	timing := offer(s.b, s.server.URL, load)
	return float64(timing.Requests * s.records * size), timing.Took
}

// await returns when a condition holds.
func (s *pacedServer) await(what string, holds func() bool) time.Time {
	for began := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 5*time.Minute {
			s.b.Fatalf("the rewrites do not %s", what)
		}
	}
	return time.Now()
}

// rewriteBacklog appends at full speed while rewrites are paused, and then has them catch up.
func (s *pacedServer) rewriteBacklog() {
	s.start("--denorm-linger=1s", "--denorm-age-cap=1s")
	s.command("pause", "denorm", "--for=1h", "--reason=benchmark")
	time.Sleep(5 * time.Second) // The auditor polls.
	cpu := s.used()
	appended, appending := s.appendBulk(0, 8*time.Second)
	s.note("append-MB/s", appended/1e6/appending.Seconds())
	s.note("append-cpu-s/GB", (s.used()-cpu).Seconds()*1e9/appended)

	time.Sleep(12 * time.Second) // The star absorbs.
	cpu = s.used()
	s.command("resume", "all")
	began := s.await("begin", func() bool { return s.server.Metric("nova_auditor_markers_run_total", `"denorm"`) > 0 })
	defer profile(s.b, s.server, scaled(4*time.Second))()
	rewriting := s.await("end", func() bool { return s.rewritten() >= appended }).Sub(began)
	s.note("rewrite-MB/s", appended/1e6/rewriting.Seconds())
	s.note("rewrite-cpu-s/GB", (s.used()-cpu).Seconds()*1e9/appended)
	s.note("streams/s", rate(int64(s.streams), rewriting))
	s.note("pace", appending.Seconds()/rewriting.Seconds())
}

// serveLightClient sends 20 small appends a second beside 48 MB of bulk, for one linger and then during rewrites.
func (s *pacedServer) serveLightClient() {
	const linger = 30 * time.Second
	s.start("--denorm-linger=" + scaled(linger).String())
	light := s.create("light", 1)
	offer(s.b, s.server.URL, light.FirstAppends())
	phase := func(name string, length time.Duration) {
		var timing fleet.Timing
		var client errgroup.Group
		client.Go(func() (err error) {
			timing, err = appends(20, 20, length, light.Append(1, 100)).Run(s.server.URL)
			return err
		})
		appended, took := s.appendBulk(48_000/s.records, length)
		check(s.b, client.Wait())
		s.note(name+"-"+megabytes, appended/1e6/took.Seconds())
		s.note(name+"-"+p50, milliseconds(timing.P50))
		s.note(name+"-"+p99, milliseconds(timing.P99))
	}
	phase("before", linger)
	phase("during", 80*time.Second)
	s.await("begin", func() bool { return s.rewritten() > 0 })
}
