package bench

import (
	"bytes"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	waiting "nova/internal/testkit/backlog"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/scenarios/internal/cheapstore"
	"nova/scenarios/internal/fleet"
)

var (
	backlogRows    = flag.Uint64("backlog-rows", 1_400_000, "rows that wait for a rewrite in BenchmarkBacklog; each has two appends")
	backlogStreams = flag.Uint64("backlog-streams", 80_000, "streams of BenchmarkBacklog, a multiple of 100")
)

// BenchmarkBacklog measures a cluster on PostgreSQL whose appends wait for a rewrite, in one chain. Each stream also
// has a small settled object. The bucket is in memory, and has the latency of a cloud.
//
// The recovery and the restore share a cluster, in which a quarter as many appends again have come after the last backup.
func BenchmarkBacklog(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(40)) // The bucket has gigabytes.
	b.Run("verify", once(func(b *testing.B) { loadBacklog(b, false).verify() }))
	b.Run("rebuild", func(b *testing.B) {
		c := loadBacklog(b, true)
		b.Run("recover", once(func(b *testing.B) { c.b = b; c.recover() }))
		b.Run("restore", once(func(b *testing.B) { c.b = b; c.restore() }))
	})
	b.Run("erase", once(func(b *testing.B) { loadBacklog(b, false).erase() }))
}

type backlogged struct {
	populated
	waiting waiting.Backlog
	store   *scrubbedStore
}

// scrubbedStore counts the GETs of slots and settled objects, until the whole cluster is first listed. A
// scrub does not do that, and the check of the invariants that follows it begins with it.
type scrubbedStore struct {
	*cheapstore.Store
	root   string // of the cluster's paths
	listed atomic.Bool
	gets   atomic.Int64
}

func (s *scrubbedStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch query := r.URL.Query(); {
	case s.listed.Load():
	case query.Has("list-type") && !query.Has("delimiter") && path.Join(r.URL.Path, query.Get("prefix")) == path.Clean(s.root):
		s.listed.Store(true)
	case strings.HasPrefix(r.URL.Path, s.root+"chain/") || strings.HasPrefix(r.URL.Path, s.root+"data/"):
		s.gets.Add(1)
	}
	s.Store.ServeHTTP(w, r)
}

func loadBacklog(b *testing.B, appendedSinceBackup bool) *backlogged {
	const perSlot, settled = 100, 16
	streams, nova := *backlogStreams, current(b)
	if streams == 0 || streams%perSlot != 0 || *backlogRows < streams {
		b.Fatalf("give a multiple of %d streams, and at least as many rows", perSlot)
	}
	batches, store := (*backlogRows+streams/2)/streams, &scrubbedStore{Store: cheapstore.New()}
	c := &backlogged{
		populated: populated{
			Fleet:      fleet.Start(b, nova, withLatency(fleet.Config{Postgres: true, Store: store})),
			population: population{streams: streams}, b: b, nova: nova,
		},
		waiting: waiting.Backlog{
			Streams: streams, PerSlot: perSlot, Settled: settled, Batches: batches, Basin: client.DefaultBasin,
			Stores: []core.Store{"nova-standard"}, Shards: core.SpecDials().Shards, Time: cluster.WallClock() - core.Ms(time.Hour.Milliseconds()),
		},
		store: store,
	}
	if appendedSinceBackup {
		c.waiting.Unabsorbed = (batches + 2) / 4
	}
	c.run("backup", "now")
	began := time.Now()
	c.putObjects()
	meta, closeMeta := c.openMetastore()
	defer closeMeta()
	_, err := meta.Txn(b.Context(), c.counters())
	check(b, err)
	copyInto(b, c.Postgres, c.waiting.Rows)
	c.report("%d waiting rows and %d slots are loaded in %.1f s", batches*streams, c.waiting.Slots(), time.Since(began).Seconds())
	c.run("backup", "now") // The change log lacks the rows, so both backups need them.
	c.measure("backup", "now")
	return c
}

// putObjects puts the slots and settled objects into the bucket.
func (c *backlogged) putObjects() {
	c.store.root = regexp.MustCompile(`^/nova-standard/\w+`).FindString(c.store.First("/nova-standard/")) + "/"
	put := func(key, content string) { c.store.Put(c.store.root+key, []byte(content)) }
	for slot := range c.waiting.Slots() {
		put(c.waiting.Slot(slot))
	}
	for id := range c.streams {
		put(c.waiting.Object(id + 1))
	}
}

// measure runs a command, and returns its peak memory. It asks /proc, since a child's rusage includes the
// memory of its parent, which has the bucket.
func (c *backlogged) measure(args ...string) (mib float64) {
	cmd, requests := c.CountedCommand(c.nova, args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	began, database := time.Now(), c.EtcdProcessorTime()
	check(c.b, cmd.Start())
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	var peak footprint
	for tick := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-tick:
			peak.raise(cmd.Process.Pid)
		case err := <-ended:
			if err != nil {
				c.b.Fatalf("nova %s: %v\n%s", args, err, &out)
			}
			took, used := time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
			time.Sleep(time.Second) // A backend of PostgreSQL that is just ending is not counted.
			c.report("nova %s took %.0f s, %.0f s of processor and %.0f s of PostgreSQL's, %v; requests: %v",
				strings.Join(args, " "), took.Seconds(), used.Seconds(), (c.EtcdProcessorTime() - database).Seconds(), peak, requests())
			return float64(peak.memory >> 20)
		}
	}
}

// footprint is the bytes of a process's resident memory, and of its open files.
type footprint struct{ memory, files int64 }

func (f footprint) String() string {
	return fmt.Sprintf("%d MiB of memory and %d MiB of files", f.memory>>20, f.files>>20)
}

// raise ignores errors, since the process may have ended.
func (f *footprint) raise(pid int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib, files int64
	_, _ = fmt.Sscan(peak, &kib)
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range open {
		if file, err := os.Stat(link); err == nil && file.Mode().IsRegular() {
			files += file.Size()
		}
	}
	f.memory, f.files = max(f.memory, kib<<10), max(f.files, files)
}

func (c *backlogged) verify() {
	c.store.listed.Store(false)
	c.store.gets.Store(0)
	mib := c.measure("verify")
	gets := float64(c.store.gets.Load()) / float64(c.waiting.Slots()+c.streams)
	c.report("the scrub sent %d GETs for %d slots and %d objects", c.store.gets.Load(), c.waiting.Slots(), c.streams)
	c.b.ReportMetric(mib, "MiB")
	c.b.ReportMetric(gets, "scrub-GETs/object")
	if mib > 400 || gets < 1 || gets > 2.01 { // A slow request is sent again.
		c.b.Error("want at most 400 MiB, and one or two GETs for each slot and object")
	}
}

// recover copies one stream. No auditor runs, because it would rewrite the backlog.
func (c *backlogged) recover() {
	star := c.Star(c.nova, "star")
	defer star.Stop()
	time.Sleep(2 * time.Second) // The time must be after the last backup.
	c.b.ReportMetric(c.measure("stream", "recover", c.waiting.Name(1), "--at", "1s", "--to", "copy", "--server", star.URL), "MiB")
	records := int(c.waiting.Settled + (c.waiting.Batches+c.waiting.Unabsorbed)*waiting.SpansPerRow)
	if got := c.run("stream", "read", "copy", "--server", star.URL); got != strings.Repeat(waiting.Record+"\n", records) {
		c.b.Errorf("the copy has %d lines, want %d records: %.300s", strings.Count(got, "\n"), records, got)
	}
}

func (c *backlogged) restore() {
	c.Postgres.SQL("DROP SCHEMA nova CASCADE")
	c.b.ReportMetric(c.measure("restore", "--force"), "MiB")
	c.report("of that, the restore waited %d s for old requests", core.SpecDials().RequestLife/1000)
	if rows := c.Rows("ref/"); rows <= int64((1+c.waiting.Batches)*c.streams) {
		c.b.Errorf("only %d refs are restored", rows)
	}
}
