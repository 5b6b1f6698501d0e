package bench

import (
	"cmp"
	"crypto/rand"
	"flag"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/scenarios/internal/fleet"
)

var (
	sampleTime = flag.Duration("sample", 3*time.Second, "length of one sample of BenchmarkTable")
	server     = flag.String("server", "", "BenchmarkTable loads the S2 server at this http://HOST:PORT, which has the basin nova-default, instead of Nova")
	profiles   = flag.String("profiles", "", "directory for a CPU profile of the new star, for each benchmark of a fleet")
)

// tableRow is one kind of work.
type tableRow struct {
	name    string
	streams int
	before  int      // how many of these are done before the timing: create the streams, append to each
	flags   []string // of the star; the old release does not run such a row
	load    func(fleet.Streams) fleet.Unary
}

const (
	created  = 1
	appended = 2
)

func appends(clients, perSecond, records, size int) func(fleet.Streams) fleet.Unary {
	return func(s fleet.Streams) fleet.Unary {
		return fleet.Unary{Clients: clients, Rate: perSecond, For: *sampleTime, Request: s.Append(records, size)}
	}
}

var table = []tableRow{
	{"creates", 2000, 0, nil, fleet.Streams.Creates},
	{"first-appends", 2000, created, nil, fleet.Streams.FirstAppends},
	{"one-client", 1, appended, nil, appends(1, 0, 1, 100)},
	{"one-stream", 1, appended, nil, appends(64, 0, 1, 100)},
	{"steady", 2000, appended, nil, appends(500, 1000, 1, 100)},
	{"bounded-20", 2000, appended, []string{"--slot-puts-per-second=20"}, appends(500, 1000, 1, 100)},
	{"bounded-5", 2000, appended, []string{"--slot-puts-per-second=5"}, appends(500, 1000, 1, 100)},
	{"many-streams", 20_000, appended, nil, appends(1000, 4000, 1, 100)},
	{"peak", 2000, appended, nil, appends(1000, 0, 1, 100)},
	{"tails", 2000, appended, nil, func(s fleet.Streams) fleet.Unary {
		return fleet.Unary{Clients: 32, For: *sampleTime, Request: s.Tail}
	}},
	{"bulk", 8, appended, nil, appends(16, 0, 250, 4000)}, // A request is 1 MB.
}

// subject is a server under load.
type subject struct {
	name, url string
	star      *fleet.Process // nil: another server than Nova
	streams   fleet.Streams
}

// samples is the measured values by their unit.
type samples map[string][]float64

func (s samples) add(unit string, value float64) { s[unit] = append(s[unit], value) }

// report reports the medians, and the ratio of new to old for some units.
func (s samples) report(b *testing.B, ratios ...string) {
	b.ReportMetric(0, "ns/op")
	for unit, values := range s {
		b.ReportMetric(median(values), unit)
	}
	for _, unit := range ratios {
		if old := s["old-"+unit]; old != nil && median(old) > 0 {
			b.ReportMetric(median(s["new-"+unit])/median(old), "ratio-"+unit)
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// BenchmarkTable measures each kind of work on a fleet of its own. The versions take turns.
func BenchmarkTable(b *testing.B) {
	var all []version
	if *server == "" {
		all = versions(b)
	}
	for _, row := range table {
		b.Run(row.name, func(b *testing.B) {
			subjects, results := row.start(b, all), samples{}
			for b.Loop() {
				for _, s := range subjects {
					row.prepare(b, s)
					row.sample(b, s, results)
				}
			}
			results.report(b, "req/s", "p50-ms", "PUTs/s")
		})
	}
}

func (r *tableRow) start(b *testing.B, all []version) (subjects []*subject) {
	if *server != "" {
		if r.flags != nil {
			b.Skip("the row needs a setting of Nova")
		}
		return []*subject{{name: "server", url: *server}}
	}
	for _, v := range all {
		if v.name == "new" || r.flags == nil {
			f := startFleet(b, v.nova, fleet.Config{})
			star := f.Star(v.nova, "star", r.flags...)
			f.Auditor(v.nova, "auditor")
			subjects = append(subjects, &subject{name: v.name, url: star.URL, star: star})
		}
	}
	return subjects
}

// prepare gives a subject streams in the state that the row needs.
func (r *tableRow) prepare(b *testing.B, s *subject) {
	if r.before < appended || s.streams.Count == 0 {
		s.streams = fleet.Streams{Prefix: rand.Text()[:6] + "-", Count: r.streams}
		for _, load := range []fleet.Unary{s.streams.Creates(), s.streams.FirstAppends()}[:r.before] {
			offer(b, s.url, load)
		}
	}
	time.Sleep(1500 * time.Millisecond) // The stars absorb what came before.
}

func (r *tableRow) sample(b *testing.B, s *subject, results samples) {
	load, puts := r.load(s.streams), int64(0)
	if s.star != nil {
		puts = s.star.Requests().Sum("PUT")
	}
	if s.name == "new" {
		defer profile(b, s.star, cmp.Or(load.For, time.Second))()
	}
	timing := offer(b, s.url, load)
	results.add(s.name+"-req/s", rate(int64(timing.Requests), timing.Took))
	results.add(s.name+"-p50-ms", milliseconds(timing.P50))
	results.add(s.name+"-p99-ms", milliseconds(timing.P99))
	if s.star != nil {
		results.add(s.name+"-PUTs/s", rate(s.star.Requests().Sum("PUT")-puts, timing.Took))
	}
	if r.flags != nil { // The server's own time comes on top of the added latency.
		const metric, create = "nova_request_duration_seconds", `operation="create"`
		results.add("PUT-ms", 1000*s.star.Metric(metric+"_sum", create)/s.star.Metric(metric+"_count", create))
	}
}

// profile begins a CPU profile of a process, if profiles are wanted.
func profile(b *testing.B, p *fleet.Process, length time.Duration) (wait func()) {
	if *profiles == "" {
		return func() {}
	}
	done := make(chan error, 1)
	go func() {
		done <- p.Profile(filepath.Join(*profiles, b.Name()[strings.LastIndexByte(b.Name(), '/')+1:]), length)
	}()
	return func() { check(b, <-done) }
}
