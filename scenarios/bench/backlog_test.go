package bench

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/core"
	waiting "nova/internal/testkit/backlog"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/scenarios/internal/fleet"
)

var (
	backlogRows    = flag.Uint64("backlog-rows", 1_400_000, "rows that wait for a rewrite in BenchmarkBacklog; each has two appends")
	backlogStreams = flag.Uint64("backlog-streams", 80_000, "streams of BenchmarkBacklog, a multiple of 100")
)

// BenchmarkBacklog verifies, recovers and restores a cluster on PostgreSQL whose appends all wait for a
// rewrite, in one chain. A quarter as many again were appended after the last backup.
func BenchmarkBacklog(b *testing.B) {
	once(func(b *testing.B) {
		c := loadBacklog(b)
		c.verify()
		c.recover()
		c.restore()
	})(b)
}

type backlogged struct {
	populated
	waiting waiting.Backlog
}

func loadBacklog(b *testing.B) *backlogged {
	const perSlot = 100
	streams, nova := *backlogStreams, current(b)
	if streams == 0 || streams%perSlot != 0 || *backlogRows < streams {
		b.Fatalf("give a multiple of %d streams, and at least as many rows", perSlot)
	}
	batches := (*backlogRows + streams - 1) / streams
	c := &backlogged{
		populated: populated{Fleet: fleet.Start(b, nova, fleet.Config{Postgres: true, QuotaBytes: 64 << 30}), population: population{streams: streams}, b: b, nova: nova},
		waiting: waiting.Backlog{
			Streams: streams, PerSlot: perSlot, Batches: batches, Unabsorbed: (batches + 3) / 4,
			Basin: client.DefaultBasin, Stores: []core.Store{"nova-standard"}, Shards: core.SpecDials().Shards, Time: daemon.WallClock(),
		},
	}
	c.run("backup", "now")
	began, dir := time.Now(), c.clusterDir()
	for slot := range c.waiting.Slots() {
		key, content := c.waiting.Slot(slot)
		check(b, os.MkdirAll(filepath.Dir(filepath.Join(dir, key)), 0o700))
		check(b, os.WriteFile(filepath.Join(dir, key), []byte(content), 0o600))
	}
	meta, closeMeta := c.openMetastore()
	defer closeMeta()
	_, err := meta.Txn(b.Context(), c.counters())
	check(b, err)
	copyInto(b, c.Postgres, c.waiting.Rows)
	c.report("%d waiting rows and %d slots are loaded in %.1f s", batches*streams, c.waiting.Slots(), time.Since(began).Seconds())
	c.run("backup", "now") // The change log lacks the rows, so both backups need them.
	c.timed("backup", "now")
	return c
}

// verify counts the scrub's requests as those that a quick run does not send.
func (c *backlogged) verify() {
	quickMiB, quick := c.timed("verify", "--quick")
	fullMiB, full := c.timed("verify")
	absorbed := c.waiting.Slots() / (c.waiting.Batches + c.waiting.Unabsorbed) * c.waiting.Batches
	gets := float64(full["GET slot"]-quick["GET slot"]) / float64(absorbed)
	c.report("the scrub sent %.2f GETs for each slot; requests in all: %v", gets, full)
	c.b.ReportMetric(max(quickMiB, fullMiB), "verify-MiB")
	c.b.ReportMetric(gets, "scrub-GETs/slot")
	if max(quickMiB, fullMiB) > 400 || gets > 2.01 { // A slow request is sent again.
		c.b.Error("want at most 400 MiB, and two GETs for each slot")
	}
}

// recover copies one stream. No auditor runs, because it would rewrite the backlog.
func (c *backlogged) recover() {
	star := c.Star(c.nova, "star")
	defer star.Stop()
	time.Sleep(2 * time.Second) // The time must be after the last backup.
	mib, _ := c.timed("stream", "recover", c.waiting.Name(1), "--at", "1s", "--to", "copy", "--server", star.URL)
	c.b.ReportMetric(mib, "recover-MiB")
	records := int(c.waiting.Batches+c.waiting.Unabsorbed) * waiting.SpansPerRow
	if got := c.run("stream", "read", "copy", "--server", star.URL); got != strings.Repeat(waiting.Record+"\n", records) {
		c.b.Errorf("the copy has %d lines, want %d records: %.300s", strings.Count(got, "\n"), records, got)
	}
}

func (c *backlogged) restore() {
	c.Postgres.SQL("DROP SCHEMA nova CASCADE")
	trialMiB, _ := c.timed("restore", "--dry-run")
	mib, _ := c.timed("restore", "--force")
	c.report("of that, the restore waited %d s for old requests", core.SpecDials().RequestLife/1000)
	c.b.ReportMetric(max(trialMiB, mib), "restore-MiB")
	if rows := c.Rows("ref/"); rows <= int64(c.waiting.Batches*c.streams) {
		c.b.Errorf("only %d refs are restored", rows)
	}
}
