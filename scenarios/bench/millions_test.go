package bench

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/poll"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	fewStreams      = flag.Uint64("few-streams", 50_000, "streams with which BenchmarkMillions compares; with 1000, nova verify checks their rows")
	postgresStreams = flag.Uint64("postgres-streams", 5_000_000, "streams of BenchmarkMillions/postgres")
	etcdStreams     = flag.Uint64("etcd-streams", 500_000, "streams of BenchmarkMillions/etcd")
	restoredStreams = flag.Uint64("restored-streams", 1_000_000, "streams of BenchmarkMillions/restore")
)

// BenchmarkMillions compares a cluster of very many idle streams with one of few, backs the large one
// up beside load, and restores one on PostgreSQL.
func BenchmarkMillions(b *testing.B) {
	nova := current(b)
	compare := func(postgres bool, streams uint64) func(*testing.B) {
		return once(func(b *testing.B) {
			few, many := populate(b, nova, postgres, *fewStreams), populate(b, nova, postgres, streams)
			few.verify()
			few.start("24h")
			many.start("24h")
			for _, op := range operations {
				op.compare(few, many)
			}
			few.stop()
			many.backUpBesideLoad()
			many.report("peak memory %d MiB, against %d MiB with few streams and no backup", many.peakMiB, few.peakMiB)
			b.ReportMetric(float64(many.peakMiB), "peak-MiB")
			if many.peakMiB >= 1024 {
				b.Error("the server took 1 GiB or more")
			}
		})
	}
	b.Run("postgres", compare(true, *postgresStreams))
	b.Run("etcd", compare(false, *etcdStreams))
	b.Run("restore", once(func(b *testing.B) { populate(b, nova, true, *restoredStreams).restore() }))
}

// once runs a benchmark once, whatever -benchtime says.
func once(f func(*testing.B)) func(*testing.B) {
	return func(b *testing.B) {
		for b.Loop() {
			continue
		}
		f(b)
		b.ReportMetric(0, "ns/op")
	}
}

// operation is something whose time must not grow with the number of streams.
type operation struct {
	name    string
	samples int
	do      func(c *populated, sample int)
}

const oneRecord = `{"records":[{"body":"x"}]}`

var operations = []operation{
	{"create", 41, func(c *populated, i int) {
		c.request(http.MethodPost, "/streams", fmt.Sprintf(`{"stream":"%s-new"}`, c.name(c.readable(i))), "-new")
	}},
	{"first-append", 41, func(c *populated, i int) {
		c.request(http.MethodPost, "/streams/"+c.name(c.readable(i))+"-new/records", oneRecord, `"seq_num":1,`)
	}},
	{"idle-append", 41, func(c *populated, i int) {
		c.request(http.MethodPost, "/streams/"+c.name(c.readable(100+i))+"/records", oneRecord, `"seq_num":2,`)
	}},
	{"cold-read", 41, func(c *populated, i int) { c.read(200 + i) }},
	{"first-page", 41, func(c *populated, _ int) { c.list(0) }},
	{"any-page", 41, func(c *populated, i int) { c.list(min(c.readable(300+i), c.streams-s2.MaxPage)) }},
	{"status", 11, func(c *populated, _ int) { c.run("status") }},
	{"scrape", 41, func(c *populated, _ int) { c.processes[len(c.processes)-1].Page("/metrics") }},
}

// compare times the clusters in turns, so that a busy machine slows both alike.
func (op operation) compare(few, many *populated) {
	ms := map[*populated][]float64{}
	for i := range op.samples {
		for _, c := range []*populated{few, many} {
			time.Sleep(60 * time.Millisecond) // for what the last sample has left to do, and the pace of PUTs
			began := time.Now()
			op.do(c, i)
			ms[c] = append(ms[c], time.Since(began).Seconds()*1000)
		}
	}
	ratio := median(ms[many]) / median(ms[few])
	many.report("%-12s median %6.1f ms against %6.1f, ratio %.2f; slowest %.0f against %.0f",
		op.name, median(ms[many]), median(ms[few]), ratio, slices.Max(ms[many]), slices.Max(ms[few]))
	many.b.ReportMetric(ratio, op.name+"-ratio")
	if ratio > 2 {
		many.b.Errorf("%s takes %.2f times as long", op.name, ratio)
	}
}

// request fails unless the answer is a success that has a text.
func (c *populated) request(method, path, body, want string) {
	conn, err := fleet.Dial(c.processes[0].URL)
	check(c.b, err)
	defer func() { _ = conn.Close() }()
	answer, err := conn.Send(fleet.Request{Method: method, Path: path, Body: body}, "application/json")
	check(c.b, err)
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode/100 != 2 || !strings.Contains(string(text), want) {
		c.b.Fatalf("%s %s: %s, %v; want %s in %.300s", method, path, answer.Status, err, want, text)
	}
}

func (c *populated) read(i int) {
	c.request(http.MethodGet, "/streams/"+c.name(c.readable(i))+"/records?seq_num=0&count=1", "", idleRecord)
}

// list reads the page after a stream; 0: the first.
func (c *populated) list(after uint64) {
	path := "/streams"
	if after > 0 {
		path += "?start_after=" + c.name(after)
	}
	c.request(http.MethodGet, path, "", c.name(after+s2.MaxPage*9/10)) // New streams are among them.
}

// backUpBesideLoad restarts the server with a backup due, and appends until the garbage is deleted.
func (c *populated) backUpBesideLoad() {
	const streams, perSecond = 200, 200
	load := c.NewLoad(c.Client(time.Minute, c.processes[0]), streams)
	stop := load.OfferTo(c.processes[0], perSecond)
	time.Sleep(5 * time.Second)
	stop()
	alone := load.Stats()
	c.stop()
	if !c.hasGarbage() {
		c.b.Fatal("the garbage was deleted before the backup")
	}

	restarted := cluster.WallClock()
	c.start("30s")
	load.ReadFrom(c.Client(time.Minute, c.processes[0]))
	stop = load.OfferTo(c.processes[0], perSecond)
	var newest keys.Backup
	c.await("a backup", func() bool {
		newest, _ = keys.ParseManifest(keys.ManifestsPrefix + filepath.Base(slices.Max(c.Objects("nova/backup/*"))))
		return newest.Began >= restarted
	})
	ended, took := time.Now(), float64(cluster.WallClock()-newest.Began)/1000
	c.report("a backup took %.1f s beside %d appends a second", took, perSecond)
	c.b.ReportMetric(took, "backup-s")
	c.await("the deletion of the garbage", func() bool { return !c.hasGarbage() })
	c.report("the garbage was deleted %.0f s after it", time.Since(ended).Seconds())
	stop()
	beside := load.StatsSince(alone)
	c.report("appends\n  alone: %v\n  from the restart on: %v\n%s", alone, beside, c.run("backup", "ls"))
	if len(beside.Failed) > 0 {
		c.b.Errorf("appends failed beside the backup: %v", beside.Failed)
	}
	check(c.b, load.ReadBack(2))
	c.stop()
}

func (c *populated) await(what string, done func() bool) {
	poll.Within(45*time.Minute).Until(c.b, what, done)
}

// timed runs a command, and reports its time and memory.
func (c *populated) timed(args ...string) (mib float64, _ fleet.Requests) {
	cmd, requests := c.CountedCommand(c.nova, args...)
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		c.b.Fatalf("nova %s: %v\n%s", args, err, out)
	}
	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	c.report("nova %s took %.1f s, %.1f s of processor and %.0f MiB",
		strings.Join(args, " "), time.Since(began).Seconds(), used.Seconds(), peakMiB(cmd.ProcessState))
	return peakMiB(cmd.ProcessState), requests()
}

// restore backs the cluster up, drops its schema, and restores it.
func (c *populated) restore() {
	c.timed("backup", "now")
	c.Postgres.SQL("DROP SCHEMA nova CASCADE")
	c.timed("restore", "--dry-run")
	c.timed("restore", "--force")
	c.report("of that, the restore waited %d s for old requests", core.SpecDials().RequestLife/1000)
	if n := c.Rows("stream/"); n != int64(c.streams) {
		c.b.Errorf("%d streams were restored", n)
	}
	c.start("24h")
	c.read(1)
}
