package bench

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/shipped"
	waiting "nova/internal/testkit/backlog"
	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/meta/pebble"
	"nova/scenarios/internal/cheapstore"
	"nova/scenarios/internal/fleet"
)

var largestShare = flag.Int64("largest-share", 1, "BenchmarkLargestBacklog loads one in so many of the rows")

// BenchmarkLargestBacklog gives a default nova serve as many waiting appends as its quota allows, each in a row of its
// own, and in random order of the streams. The server takes a backup and is stopped. A second one restores that into an
// empty directory, and rewrites the backlog beside appends to all streams. So it has no local copy, and fetches each slot.
func BenchmarkLargestBacklog(b *testing.B) {
	const perSlot, settled = 100, 16
	streams, nova, dir := *backlogStreams, current(b), newDataDir(b)
	rows := uint64(plan.SpanBudget(core.Space{InUse: 1, Quota: shipped.PebbleQuota / *largestShare}))
	store := &scrubbedStore{Store: cheapstore.New()}
	store.Shrinks = true
	c := &backlogged{
		populated: populated{Fleet: fleet.OnStore(b, store, withLatency(fleet.Config{})), population: population{streams: streams}, b: b, nova: nova},
		waiting: waiting.Backlog{
			Streams: streams, PerSlot: perSlot, Settled: settled, Batches: rows/streams + 1, Shuffled: true, Basin: client.DefaultBasin,
			Stores: []core.Store{"nova-standard"}, Shards: core.SpecDials().Shards, Time: cluster.WallClock() - core.Ms(time.Hour.Milliseconds()),
		},
		store: store,
	}
	server := c.Server("server", "--data", dir, "--bucket", "nova-standard", "--restore")
	server.Cgroup = *backlogCgroup
	check(b, server.Start(nova))
	c.run("pause", "denorm", "--for=3h", "--reason=benchmark", "--data", dir)
	server.Stop()
	began := time.Now()
	c.loadPebble(dir)
	c.report("%d waiting rows and %d slots are loaded in %.0f s", c.waiting.Batches*streams, c.waiting.Slots(), time.Since(began).Seconds())

	lastBackup := c.newestBackup()
	check(b, server.Start(nova))
	backup := c.meter(server)
	poll.Within(time.Hour).Until(b, "the server has taken a backup", func() bool { return c.newestBackup() != lastBackup })
	backup("a backup")
	server.Stop()
	check(b, os.RemoveAll(dir))

	began = time.Now()
	check(b, server.Launch(nova))
	poll.Within(time.Hour).Until(b, "the restored server is ready", server.IsReady)
	defer server.Stop()
	b.ReportMetric(time.Since(began).Seconds(), "restore-s")
	c.report("the restore took %.0f s, %.0f s of processor and %d MiB", time.Since(began).Seconds(), c.ProcessorTime(server.PID()).Seconds(), server.PeakMiB())

	c.run("pause", "denorm", "--for=1h", "--reason=benchmark", "--data", dir)
	c.leadAll(server)
	round := c.meter(server)
	c.run("resume", "denorm", "--data", dir)
	profiled := profileAs(b, "round", server, time.Minute)
	c.rewriteBesideAppends(server, round, func() bool {
		return server.Metric("nova_auditor_settle_spans_total") >= float64(c.waiting.Batches*streams) && server.Metric("nova_queue_backlog", `queue="denorm"`) == 0
	})
	profiled()
	b.ReportMetric(server.Metric("nova_auditor_settle_objects_total"), "objects")
	b.ReportMetric(float64(server.PeakMiB()), "MiB")
}

// newestBackup returns the path of the last manifest.
func (c *backlogged) newestBackup() string { return c.store.Last(c.store.root + keys.ManifestsPrefix) }

// loadPebble adds the backlog to the bucket, and to the metastore of a stopped server.
func (c *backlogged) loadPebble(dir string) {
	c.putObjects()
	config := pebble.Config{
		Dir: datadir.PebbleDir(dir), MemoryBytes: 512 << 20, History: time.Minute, Quota: shipped.PebbleQuota,
		Now: cluster.WallClock(), Exit: func(err error) { c.b.Fatal(err) },
	}
	db, err := pebble.Open(config)
	check(c.b, err)
	old, err := db.Rows(c.b.Context(), 0, "\x00", "\xff", 1<<20)
	check(c.b, cmp.Or(err, db.Close(), os.RemoveAll(config.Dir), os.Mkdir(config.Dir, 0o700)))
	check(c.b, pebble.Import(config, loadedRows{c, old}))
}

// loadedRows is a cluster's own rows, and those of the backlog.
type loadedRows struct {
	*backlogged
	own core.Reply
}

func (l loadedRows) Revision() int64 { return l.own.Rev }

func (l loadedRows) Each(visit func(core.Row, core.Ms) error) (err error) {
	held := map[string]core.Row{} // All but the refs, which come in order.
	add := func(key, value string) core.Row {
		return core.Row{Version: core.Version{Key: key, Rev: l.own.Rev}, Val: value}
	}
	flush := func(end string) {
		for _, key := range slices.Sorted(maps.Keys(held)) {
			if key < end {
				err = cmp.Or(err, visit(held[key], 0))
				delete(held, key)
			}
		}
	}
	for _, w := range l.counters() {
		held[w.Version.Key] = add(w.Version.Key, w.Val)
	}
	for _, row := range l.own.Rows {
		held[row.Key] = row
	}
	flushOnce := true
	l.waiting.Rows(func(key, value string) {
		if !strings.HasPrefix(key, "ref/") {
			held[key] = add(key, value)
			return
		}
		if flushOnce {
			flush("ref/")
		}
		flushOnce, err = false, cmp.Or(err, visit(add(key, value), 0))
	})
	flush("\xff")
	return err
}
