//go:build unix

package bench

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/embedded"
	"nova/prod/meta/etcd"
	"nova/prod/store"
)

// openMetastore begins a session, which ends with the benchmark.
func openMetastore(b *testing.B, c *clientv3.Client) *etcd.Store {
	b.Helper()
	meta, err := etcd.Open(etcd.Config{Client: c, Prefix: "nova/", SessionTTL: core.SpecDials().SessionTTL, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = meta.Close(context.Background()) })
	return meta
}

// write writes so many rows, many at a time.
func write(b *testing.B, meta *etcd.Store, rows int, row func(int) core.Write) {
	b.Helper()
	const page = 100
	callAbreast(b, 8, (rows+page-1)/page, func(p int) error {
		var ws []core.Write
		for i := p * page; i < min((p+1)*page, rows); i++ {
			ws = append(ws, row(i))
		}
		reply, err := meta.Txn(b.Context(), ws)
		if reply.Outcome != core.OK {
			return fmt.Errorf("write rows: %s: %w", reply.Outcome, err)
		}
		return nil
	})
}

// BenchmarkList lists 100,000 streams over HTTP, page by page.
func BenchmarkList(b *testing.B) {
	const streams = 100_000
	s := newServed(b)
	write(b, openMetastore(b, s.etcd), streams, func(i int) core.Write {
		name := format.Name{ID: uint64(i) + 1<<32, Birth: core.Ms(time.Now().UnixMilli())}
		return core.Put(keys.Name(client.DefaultBasin, fmt.Sprintf("users/%06d", i)), name.Encode())
	})
	for b.Loop() {
		begun, n := time.Now(), 0
		for _, err := range s.client.Streams(b.Context(), client.DefaultBasin, "users/") {
			if err != nil {
				b.Fatal(err)
			}
			n++
		}
		if n != streams {
			b.Fatalf("%d of %d streams were listed", n, streams)
		}
		b.ReportMetric(time.Since(begun).Seconds(), "s/listing")
	}
}

// backlog is an auditor's metastore, in which markers stand that are not ripe yet.
type backlog struct {
	etcd  *embedded.EtcdProcess
	s3    store.Config
	store driver.ObjectStore
	meta  *etcd.Store
	env   core.Env
	chain atomic.Uint64 // epoch of the chain that the last ripe marker is of
}

func newBacklog(b *testing.B, s3 store.Config, markers int) *backlog {
	b.Helper()
	etcd, err := embedded.StartEtcdProcess(b.Context(), embedded.ProcessConfig{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = etcd.Stop() })
	l := &backlog{etcd: etcd, s3: s3, store: openStore(b, s3)}
	l.env = core.Env{Dials: core.SpecDials(), Process: "auditor-1", Generation: 1}
	l.env.Stores.ByClass = [core.Classes][]core.Store{{storeKind}, {storeKind}}
	l.meta = openMetastore(b, l.client(b))
	later := core.Ms(time.Now().Add(time.Hour).UnixMilli())
	write(b, l.meta, markers, func(i int) core.Write { return l.marker(later+core.Ms(i%1000), uint64(i)+1<<32) })
	return l
}

func (l *backlog) client(b *testing.B) *clientv3.Client {
	b.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: l.etcd.Etcd})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	return c
}

// marker asks for a look at a chain. There is no such chain: one read and one transaction
// resolve the marker.
func (l *backlog) marker(at core.Ms, epoch uint64) core.Write {
	return core.Put(keys.DueTrimCheck(keys.ShardOfChain(starName, epoch, l.env.Dials.Shards), at, starName, epoch), format.TrimCheckMarker{}.Encode())
}

// ripen writes ten ripe markers.
func (l *backlog) ripen(b *testing.B) {
	b.Helper()
	write(b, l.meta, 10, func(int) core.Write { return l.marker(core.Ms(time.Now().UnixMilli())-1, l.chain.Add(1)) })
}

// drain resolves ten ripe markers, and returns how long that takes.
func (l *backlog) drain(b *testing.B) time.Duration {
	b.Helper()
	l.ripen(b)
	var resolved int64
	o := driver.Options{Dials: l.env.Dials, Meta: l.meta, Stores: map[core.Store]driver.ObjectStore{storeKind: l.store}, Log: slog.New(slog.DiscardHandler), OnNote: func(n core.Note) {
		if n.Kind == core.NoteBacklog {
			resolved += n.N
		}
	}}
	begun := time.Now()
	var drain duty.Drain[duty.TrimCheck]
	err := driver.Run(b.Context(), stepper(func(t core.Turn) bool {
		return drain.Pass(t, &l.env, keys.TrimCheck, (*duty.TrimCheck).Step)
	}), o)
	if err != nil || resolved != 10 {
		b.Fatalf("%d markers of 10 were ripe: %v", resolved, err)
	}
	return time.Since(begun)
}

// BenchmarkStanding drains ten ripe markers, among a thousand that are not ripe and among a
// million; and an auditor is at work beside the million for ten seconds.
func BenchmarkStanding(b *testing.B) {
	objects, err := embedded.StartVersityProcess(b.Context(), embedded.ProcessConfig{Buckets: []string{bucket}})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = objects.Stop() })
	few, many := newBacklog(b, configOf(objects.S3), 1000), newBacklog(b, configOf(objects.S3), 1_000_000)
	b.Run("drain", func(b *testing.B) {
		for b.Loop() {
			var times [2][]time.Duration
			for i := range 600 {
				times[i%2] = append(times[i%2], []*backlog{few, many}[i%2].drain(b))
			}
			among := [2]time.Duration{median(times[0]), median(times[1])}
			b.ReportMetric(float64(among[0].Microseconds()), "µs/thousand")
			b.ReportMetric(float64(among[1].Microseconds()), "µs/million")
			b.ReportMetric(float64(among[1])/float64(among[0]), "million/thousand")
		}
	})
	b.Run("auditor", func(b *testing.B) {
		for b.Loop() {
			b.ReportMetric(many.audit(b, 10*time.Second)/mib, "MiB-held")
		}
	})
}

// audit has an auditor at work for some time, and returns the most memory that this process
// held meanwhile.
func (l *backlog) audit(b *testing.B, long time.Duration) (held float64) {
	b.Helper()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	config := cluster.Config{
		Meta: etcd.Database{Client: l.client(b), Prefix: "nova/"}, Dials: l.env.Dials, Log: slog.New(slog.DiscardHandler),
		S3:      l.s3,
		Buckets: [core.Classes][]string{{bucket}, {bucket}},
	}
	_, err := cluster.Init(b.Context(), config, cluster.InitOptions{Name: "bench"})
	must(err)
	on, err := cluster.Open(b.Context(), config)
	must(err)
	defer on.Close()
	l.ripen(b)
	auditor, err := auditor.Start(on, auditor.Config{ID: "bench"})
	must(err)
	for begun := time.Now(); time.Since(begun) < long; time.Sleep(10 * time.Millisecond) {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		held = max(held, float64(m.Sys-m.HeapReleased))
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	must(auditor.Close(ctx))
	from, end := keys.DrainRange(keys.TrimCheck, 0, core.Ms(time.Now().UnixMilli()))
	if reply, err := l.meta.Scan(b.Context(), from, end, 1); reply.Outcome != core.OK || len(reply.Rows) > 0 {
		b.Fatalf("a ripe marker is left: %v, %v", reply, err)
	}
	return held
}
