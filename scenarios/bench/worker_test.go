package bench

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	workerStreams = flag.Uint64("worker-streams", 50_000, "streams of BenchmarkWorker; its rounds also get ten times as many")
	workerTime    = flag.Duration("worker-for", 30*time.Second, "length of each measurement of BenchmarkWorker/follow")
)

// BenchmarkWorker runs nova stream read --prefix on PostgreSQL. It follows appends to two servers, of which one
// is then killed. And it compares a round over quiet streams with one over ten times as many.
func BenchmarkWorker(b *testing.B) {
	nova := current(b)
	b.Run("follow", once(func(b *testing.B) { follow(populate(b, nova, true, *workerStreams)) }))
	b.Run("rounds", once(func(b *testing.B) {
		fewSeconds, fewMiB := quietRound(b, nova, *workerStreams)
		manySeconds, manyMiB := quietRound(b, nova, 10**workerStreams)
		b.ReportMetric(manySeconds/fewSeconds, "time-ratio")
		b.ReportMetric(manyMiB/fewMiB, "memory-ratio")
	}))
}

// currentWorker returns the command of a worker that has delivered the one record of each stream.
func (c *populated) currentWorker(flags ...string) *exec.Cmd {
	conn, err := fleet.Dial(c.processes[0].URL)
	check(c.b, err)
	defer func() { _ = conn.Close() }()
	answer, err := conn.Send(fleet.Request{Method: http.MethodGet, Path: "/streams?tails=true&prefix=run_&limit=1"}, "application/json")
	check(c.b, err)
	var origin s2.ListOrigin
	check(c.b, json.NewDecoder(answer.Body).Decode(&origin))

	var lines []byte
	add := func(format string, args ...any) {
		text := fmt.Appendf(nil, format, args...)
		lines = fmt.Appendf(lines, "%08x %s\n", crc32.ChecksumIEEE(text), text)
	}
	add(`{"nova_positions":1,"cluster":%q,"positions":%d}`, origin.Cluster, c.streams)
	for id := uint64(1); id <= c.streams; id++ {
		add(`{"id":"%d","stream":%q,"created":%d,"next":1,"generation":%d,"scope":%q}`, id, c.name(id), c.birth(id), origin.Generation, origin.Scope)
	}
	positions := filepath.Join(c.b.TempDir(), "positions")
	check(c.b, os.WriteFile(positions, lines, 0o600))

	var servers []string
	for _, p := range c.processes {
		servers = append(servers, p.URL)
	}
	args := []string{"stream", "read", "--prefix", "run_", "--positions", positions, "--server", strings.Join(servers, ",")}
	worker := exec.CommandContext(c.b.Context(), string(c.nova), append(args, flags...)...)
	worker.Stderr = os.Stderr
	return worker
}

func quietRound(b *testing.B, nova novabin.Binary, streams uint64) (seconds, mib float64) {
	c := populate(b, nova, true, streams)
	c.start("24h")
	defer c.stop()
	worker, server := c.currentWorker(), c.processes[0]
	fetched := func() int64 { return server.Requests().Sum("GET slot") + server.Requests().Sum("GET settled") }
	gets, rev := fetched(), c.Number("SELECT max(rev) FROM nova.kv")
	used, began := c.ProcessorTime(server.PID()), time.Now()
	check(b, worker.Start())
	mib = awaitPeakMiB(b, worker)
	seconds, used = time.Since(began).Seconds(), c.ProcessorTime(server.PID())-used
	written := c.Postgres.SQL(fmt.Sprintf("SELECT string_agg(DISTINCT split_part(encode(key, 'escape'), '/', 1), ' ') FROM nova.kv WHERE rev > %d", rev))
	c.report("a run took %.1f s and %.0f MiB, and %.1f s of the server's processor; it read %d objects, and the kinds of row written meanwhile were %q",
		seconds, mib, used.Seconds(), fetched()-gets, strings.TrimSpace(written))
	if fetched() > gets || strings.Contains(written, "writer") || strings.Contains(written, "lease") {
		b.Error("a round over quiet streams has opened one")
	}
	return seconds, mib
}

// awaitPeakMiB waits for a command, and returns its highest resident memory. Rusage would include this process's.
func awaitPeakMiB(b *testing.B, cmd *exec.Cmd) (mib float64) {
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			check(b, err)
			return mib
		case <-time.After(10 * time.Millisecond):
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // It may have ended.
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		var kib float64
		_, _ = fmt.Sscan(peak, &kib)
		mib = max(mib, kib/1024)
	}
}

// deliveries are the records that are sent and not yet delivered, and the delays of the others.
type deliveries struct {
	sync.Mutex
	sent    map[string]time.Time // by the line that the worker must print
	seconds []float64
}

func (d *deliveries) outstanding() int {
	d.Lock()
	defer d.Unlock()
	return len(d.sent)
}

func (d *deliveries) read(lines *bufio.Scanner) {
	for lines.Scan() {
		d.Lock()
		if at, ok := d.sent[lines.Text()]; ok {
			d.seconds = append(d.seconds, time.Since(at).Seconds())
			delete(d.sent, lines.Text())
		}
		d.Unlock()
	}
}

// offer appends 20 records a second, each to another stream, and through the servers in turn.
func (d *deliveries) offer(c *populated, first, records int) {
	var appends sync.WaitGroup
	clients := []*client.Client{c.Client(time.Minute, c.processes[0]), c.Client(time.Minute, c.processes[1])}
	for n, tick := first, time.Tick(time.Second/20); n < first+records; n++ {
		name, body := c.name(1+uint64(n)*7919%c.streams), fmt.Sprint("record ", n)
		d.Lock()
		d.sent[name+"\t"+body] = time.Now()
		d.Unlock()
		appends.Go(func() {
			batch := client.Batch{Records: []client.Record{client.Text(body)}}
			if _, err := clients[n%2].Stream(client.DefaultBasin, name).Append(c.b.Context(), batch); err != nil {
				c.b.Error(err)
			}
		})
		<-tick
	}
	appends.Wait()
}

func follow(c *populated) {
	c.start("24h")
	c.processes = append(c.processes, c.Server("second", "--backup-every", "24h", "--bucket", "nova-standard"))
	check(c.b, c.processes[1].Start(c.nova))
	cores := func() (servers, postgres float64) {
		used := func() time.Duration {
			return c.ProcessorTime(c.processes[0].PID()) + c.ProcessorTime(c.processes[1].PID())
		}
		before, postgresBefore := used(), c.EtcdProcessorTime()
		time.Sleep(*workerTime)
		return float64(used()-before) / float64(*workerTime), float64(c.EtcdProcessorTime()-postgresBefore) / float64(*workerTime)
	}
	idle, idlePostgres := cores()

	worker, d := c.currentWorker("--follow", "--exec", "cat"), &deliveries{sent: map[string]time.Time{}}
	out, err := worker.StdoutPipe()
	check(c.b, err)
	check(c.b, worker.Start())
	go d.read(bufio.NewScanner(out))
	listing, listingPostgres := cores()
	c.report("lists take %.3f cores of the servers, beside %.3f when idle, and %.3f of PostgreSQL", listing-idle, idle, listingPostgres-idlePostgres)

	delivered := func() bool { return d.outstanding() == 0 }
	records := int(20 * workerTime.Seconds())
	d.offer(c, 0, records)
	poll.Within(5*time.Minute).Until(c.b, "the worker has every record", delivered)
	delay := median(d.seconds)
	c.report("%d records came after %.1f s at the median, and %.1f s at most", len(d.seconds), delay, slices.Max(d.seconds))

	d.offer(c, records, 40) // After the kill nobody touches these streams.
	c.processes[0].Kill()
	killed, missing := time.Now(), d.outstanding()
	poll.Within(10*time.Minute).Until(c.b, "the worker has the killed server's records", delivered)
	afterKill := time.Since(killed).Seconds()
	c.report("the %d records that it lacked at the kill had come %.1f s later", missing, afterKill)
	check(c.b, worker.Process.Signal(syscall.SIGTERM))
	check(c.b, worker.Wait())

	c.b.ReportMetric(listing-idle, "list-cores")
	c.b.ReportMetric(delay, "median-s")
	c.b.ReportMetric(afterKill, "after-kill-s")
	if listing-idle > 0.25 || delay > 10 || afterKill > 60 {
		c.b.Error("the bounds are a quarter of a core, ten seconds at the median, and a minute after the kill")
	}
}
