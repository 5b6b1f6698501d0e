package bench

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/novabin"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/meta/etcd"
	"nova/prod/meta/postgres"
	"nova/scenarios/internal/fleet"
)

// readableStreams is how many streams of a population get their object.
const readableStreams = 1000

// populated is a cluster with a population, and with one dead object that waits for one more backup.
type populated struct {
	*fleet.Fleet
	population
	b         *testing.B
	nova      novabin.Binary
	garbage   string           // the object's file
	processes []*fleet.Process // the first serves clients, and the last audits
	peakMiB   int64            // of those that were stopped, together
}

func populate(b *testing.B, nova novabin.Binary, postgres bool, streams uint64) *populated {
	if streams < readableStreams {
		b.Fatalf("give at least %d streams", readableStreams)
	}
	config := fleet.Config{Postgres: postgres}
	c := &populated{Fleet: fleet.Start(b, nova, config), population: population{streams, cluster.WallClock()}, b: b, nova: nova}
	c.run("backup", "now")
	for i := range readableStreams {
		c.writeObject(c.readable(i))
	}
	meta, closeMeta := c.openMetastore()
	defer closeMeta()
	_, err := meta.Txn(b.Context(), append(c.counters(), c.writeGarbage()))
	check(b, err)
	c.run("backup", "now")

	began := time.Now()
	if postgres {
		copyInto(b, c.Postgres, c.rows)
		c.report("loaded in %.1f s; the database has %s", time.Since(began).Seconds(), c.Postgres.SQL("SELECT pg_size_pretty(pg_database_size('nova'))"))
	} else {
		c.putInto(b, meta)
		c.report("loaded in %.1f s; etcd uses %d MiB", time.Since(began).Seconds(), c.EtcdUse().UsedBytes>>20)
	}
	return c
}

// verify checks the rows, if every ref has its object.
func (c *populated) verify() {
	if c.streams == readableStreams {
		c.run("backup", "now") // The change log lacks the rows, so both backups need them.
		c.run("backup", "now")
		c.run("verify")
	}
}

func (c *populated) openMetastore() (_ meta.Metastore, done func()) {
	var db meta.Database = etcd.Database{Client: c.Etcd, Prefix: "nova/"}
	closeDB := func() {}
	if c.Postgres != nil {
		pg, err := postgres.Open(c.b.Context(), postgres.Config{URL: c.Postgres.URL()})
		check(c.b, err)
		db, closeDB = pg, pg.Close
	}
	session, err := db.Session(core.SpecDials().SessionTTL, slog.Default())
	check(c.b, err)
	return session, func() {
		_ = session.Close(context.Background()) // It has no lease.
		closeDB()
	}
}

// readable is the id of the i-th stream that has its object. Consecutive ones are far apart.
func (c *populated) readable(i int) uint64 {
	const coprime = 617
	return 1 + uint64(i*coprime%readableStreams)*(c.streams/readableStreams)
}

// clusterDir has the files of the cluster's objects.
func (c *populated) clusterDir() string {
	return filepath.Dir(filepath.Dir(c.Objects("nova/backup")[0]))
}

func (c *populated) writeObject(id uint64) (file string) {
	key, content, _ := c.object(id)
	file = filepath.Join(c.clusterDir(), key)
	check(c.b, os.MkdirAll(filepath.Dir(file), 0o700))
	check(c.b, os.WriteFile(file, []byte(content), 0o600))
	return file
}

// writeGarbage writes an object of no stream, and returns its marker as it is after both read graces.
func (c *populated) writeGarbage() core.Write {
	const noStream = 0
	c.garbage = c.writeObject(noStream)
	key, _, footer := c.object(noStream)
	marker := format.ReapMarker{Footer: footer, Confirmed: true}
	return core.Put(keys.DueReap(keys.ShardOfObject(key, core.SpecDials().Shards), c.now, key), marker.Encode())
}

func (c *populated) hasGarbage() bool {
	_, err := os.Stat(c.garbage)
	return !os.IsNotExist(err)
}

// start starts nova serve on PostgreSQL, or a star and an auditor on etcd.
func (c *populated) start(backupEvery string) {
	began, flags := time.Now(), []string{"--backup-every", backupEvery}
	if c.Postgres == nil {
		c.processes = []*fleet.Process{c.Star(c.nova, "star", flags...), c.Auditor(c.nova, "auditor", flags...)}
	} else {
		c.processes = []*fleet.Process{c.Server("server", append(flags, "--bucket", "nova-standard")...)}
		check(c.b, c.processes[0].Start(c.nova))
	}
	c.report("started in %.1f s", time.Since(began).Seconds())
}

func (c *populated) stop() {
	var peak int64
	for _, p := range c.processes {
		peak += p.PeakMiB()
		p.Stop()
	}
	c.peakMiB = max(c.peakMiB, peak)
}

func (c *populated) run(args ...string) string {
	out, err := c.Run(c.nova, args...)
	if err != nil {
		c.b.Fatalf("nova %s: %v\n%s", args, err, out)
	}
	return out
}

// report prints at once. A benchmark's log comes only at its end, and is cut short.
func (c *populated) report(format string, args ...any) {
	fmt.Printf("%s, %d streams: %s\n", c.b.Name(), c.streams, fmt.Sprintf(format, args...))
}
