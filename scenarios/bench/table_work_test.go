package bench

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/scenarios/internal/fleet"
)

// The units of the table.
const (
	p50, p99  = "p50-ms", "p99-ms"
	processor = "cpu-µs" // of the server, for each request or record
	perSecond = "ops/s"
	megabytes = "MB/s"
	puts      = "PUTs/s"
	elapsed   = "ms"
	mebibytes = "MiB"
)

var tableRows = []struct{ work, unit, label string }{
	{"tokens", p50, "500 sessions of 30 tokens a second, p50 ms to their followers"},
	{"tokens", p99, "the same, p99 ms"},
	{"tokens", processor, "the same, µs of processor time a record"},
	{"steady", p50, "1,000 appends a second, p50 ms"},
	{"steady", processor, "the same, µs an append"},
	{"steady", puts, "the same, PUTs a second"},
	{"burst", p50, "one client for a second, p50 ms"},
	{"onestream", perSecond, "64 clients on one stream, a second"},
	{"peak", perSecond, "appends a second in a short burst"},
	{"session", processor, "one session, µs a record of 1 KB"},
	{"bulk", megabytes, "bulk append, MB/s"},
	{"creates", perSecond, "creates a second"},
	{"first", perSecond, "first appends a second"},
	{"tails", processor, "a tail, µs"},
	{"last", processor, "the last record, µs"},
	{"fanout", p50, "1,000 followers of one stream, p50 ms"},
	{"coldsmall", elapsed, "single appends (1,000 for each 3 s of -sample) read after a restart, ms"},
	{"coldbulk", megabytes, "bulk read after a restart, MB/s"},
	{"memory", mebibytes, "peak memory, MiB"},
}

// turn is one server, which does each kind of work once.
type turn struct {
	version
	b       *testing.B
	fleet   *fleet.Fleet
	server  *fleet.Process
	results samples
}

// scaled returns a number as it is for the default of -sample, and in proportion for another.
func scaled[T int | time.Duration](n T) T { return max(T(float64(n)*sampleTime.Seconds()/3), 1) }

func appends(clients, rate int, length time.Duration, request func(int) fleet.Request) fleet.Unary {
	return fleet.Unary{Clients: clients, Rate: rate, For: scaled(length), Request: request}
}

// run does the work that is wanted, and what that needs.
func (t *turn) run(wanted *regexp.Regexp) {
	const second = time.Second
	many, one := fleet.Streams{Prefix: "s", Count: 2000}, fleet.Streams{Prefix: "s", Count: 1}
	last := func(i int) fleet.Request {
		return fleet.Request{Method: http.MethodGet, Path: many.Records(i) + "?tail_offset=1&count=1"}
	}
	t.offer("creates", many.Creates())
	t.offer("first", many.FirstAppends())
	time.Sleep(scaled(2 * second))
	for _, w := range []struct {
		name string
		load fleet.Unary
	}{
		{"burst", appends(1, 0, second, one.Append(1, 100))},
		{"onestream", appends(64, 0, 3*second, one.Append(1, 100))},
		{"steady", appends(500, 1000, 6*second, many.Append(1, 100))},
		{"peak", appends(1000, 0, 5*second, many.Append(1, 100))},
		{"tails", fleet.Unary{Clients: 32, For: scaled(2 * second), Request: many.Tail}},
		{"last", fleet.Unary{Clients: 32, For: scaled(2 * second), Request: last}},
	} {
		if wanted.MatchString(w.name) {
			t.offer(w.name, w.load)
		}
	}
	t.runSessions(wanted)
	t.runBulkAndCold(wanted)
}

func (t *turn) runSessions(wanted *regexp.Regexp) {
	url := t.server.URL
	if wanted.MatchString("tokens") {
		chats, records := fleet.Streams{Prefix: "s", Count: 500}, scaled(8*30)
		followers, err := chats.Follow(url, chats.Count, records)
		check(t.b, err)
		t.measure("tokens", scaled(8*time.Second), func() (fleet.Timing, error) { return chats.Tokens(url, followers, 30, records) })
	}
	if wanted.MatchString("session") {
		stream, length := t.create("session", 1), scaled(2*time.Second)
		t.measure("session", length, func() (fleet.Timing, error) { return stream.Push(url, 1000, length) })
	}
	if wanted.MatchString("fanout") {
		stream, records := t.create("fanout", 1), scaled(4*10)
		followers, err := stream.Follow(url, 1000, records)
		check(t.b, err)
		time.Sleep(scaled(time.Second))
		t.measure("fanout", scaled(4*time.Second), func() (fleet.Timing, error) { return stream.FanOut(url, followers, 10, records) })
	}
}

func (t *turn) runBulkAndCold(wanted *regexp.Regexp) {
	const batch = 250 // records of 4,000 bytes, so a request is 1 MB
	var small, large fleet.Streams
	singles, batches := scaled(1000), 0
	if wanted.MatchString("coldsmall") {
		small = t.create("small", 1)
		offer(t.b, t.server.URL, fleet.Unary{Clients: 8, Rate: 100, Count: singles, Request: small.Append(1, 100)})
	}
	if wanted.MatchString("bulk") || wanted.MatchString("coldbulk") {
		large = t.create("large", 8)
		timing := t.offer("bulk", appends(16, 0, 3*time.Second, large.Append(batch, 4000)))
		t.results.add("bulk-"+megabytes, rate(int64(timing.Requests), timing.Took))
		batches = max(timing.Requests/large.Count-1, 1) // Each stream has at least these.
	}
	t.results.add("memory-"+mebibytes, float64(t.server.PeakMiB()))
	if !wanted.MatchString("coldsmall") && !wanted.MatchString("coldbulk") {
		return
	}
	time.Sleep(scaled(3 * time.Second))
	t.server.Restart(t.nova)
	time.Sleep(time.Second)
	read := func(s fleet.Streams, records int) (int64, time.Duration) {
		began := time.Now()
		bytes, err := s.ReadPages(t.server.URL, records)
		check(t.b, err)
		return int64(bytes), time.Since(began)
	}
	if wanted.MatchString("coldsmall") {
		_, took := read(small, singles)
		t.results.add("coldsmall-"+elapsed, milliseconds(took))
	}
	if wanted.MatchString("coldbulk") {
		t.results.add("coldbulk-"+megabytes, rate(read(large, batches*batch))/1e6)
	}
}

func (t *turn) create(prefix string, count int) fleet.Streams {
	s := fleet.Streams{Prefix: prefix, Count: count}
	offer(t.b, t.server.URL, s.Creates())
	return s
}

func (t *turn) offer(work string, load fleet.Unary) fleet.Timing {
	return t.measure(work, load.For, func() (fleet.Timing, error) { return load.Run(t.server.URL) })
}

// measure runs a load of about some length, and notes its figures.
func (t *turn) measure(work string, length time.Duration, load func() (fleet.Timing, error)) fleet.Timing {
	if t.name == "new" {
		store := strings.Split(t.b.Name(), "/")[1]
		defer profileAs(t.b, store+"-"+work, t.server, length)()
	}
	cpu, sent := t.fleet.ProcessorTime(t.server.PID()), t.server.Requests().Sum("PUT")
	timing, err := load()
	if err != nil {
		t.b.Fatalf("%s: %v", work, err)
	}
	cpu, sent = t.fleet.ProcessorTime(t.server.PID())-cpu, t.server.Requests().Sum("PUT")-sent
	figures := map[string]float64{
		p50: milliseconds(timing.P50), p99: milliseconds(timing.P99), perSecond: rate(int64(timing.Requests), timing.Took),
		processor: float64(cpu.Microseconds()) / float64(timing.Requests), puts: rate(sent, timing.Took),
	}
	for unit, value := range figures {
		if value > 0 {
			t.results.add(work+"-"+unit, value)
		}
	}
	return timing
}
