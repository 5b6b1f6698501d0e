package realstores

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/meta/etcd"
	"nova/prod/status"
)

const minute = 60_000

// countingKV notes a read for which etcd visits many rows. Compaction overtakes each backup.
type countingKV struct {
	clientv3.KV
	prefix string
	walk   atomic.Pointer[string]
}

func (kv *countingKV) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	from, continues := strings.TrimPrefix(key, kv.prefix), clientv3.OpGet(key, options...).Rev() != 0
	if continues && from == backup.FirstKey {
		return nil, rpctypes.ErrCompacted
	}
	r, err := kv.KV.Get(ctx, key, options...)
	most := int64(2000)
	switch {
	case strings.HasPrefix(from, "name/"): // Ten pages share a prefix.
		most = 10_000
	case continues || from == keys.Stream(0) || from == keys.Ref(0, 0):
		return r, err // Basins are measured exactly up to more streams than these. Package usage tests that.
	}
	if err == nil && r.Count > most {
		kv.walk.Store(new(fmt.Sprintf("%d rows from %q", r.Count, from)))
	}
	return r, err
}

// putStreams writes streams with an age policy, which have 1,000 bytes each.
func (b *bench) putStreams(n uint64) {
	entry := format.Entry{Count: 1, Bytes: 1000, Footer: format.FooterWindow{Off: 900, Len: 100}}
	ref := format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{entry}}.Encode()
	rows := []core.Write{core.Put(keys.StreamCounter(n), format.EncodeNumber(n))}
	for id := uint64(1); id <= n; id++ {
		s := format.Stream{Bucket: "b", Name: fmt.Sprintf("%05d", id), MaxAge: 24 * 60 * minute}
		rows = append(rows,
			core.Put(keys.Stream(id), s.Encode()),
			core.Put(keys.Name(s.Bucket, s.Name), format.Name{ID: id}.Encode()),
			core.Put(keys.Ref(id, 0), ref),
			plan.ArmRetention(&b.config.Dials, id, &s, cluster.WallClock()+60*minute))
	}
	for txn := range slices.Chunk(rows, core.TxnOps) {
		b.put(txn...)
	}
}

func TestNothingFrequentVisitsAllStreams(t *testing.T) {
	tier.Processes(t)
	const streams = 21_000
	b := newBench(t)
	b.putStreams(streams)
	_, _, err := b.open().Streams(b.ctx, "b/", 10) // A process walks a list once.
	b.must(err)

	db, err := clientv3.New(clientv3.Config{Endpoints: b.stack.Etcd})
	b.must(err)
	defer func() { _ = db.Close() }()
	kv := &countingKV{KV: db.KV, prefix: prefix}
	db.KV = kv
	meta := etcd.Database{Client: db, Prefix: kv.prefix}
	b.config.Meta = status.Connected(meta)
	visitsFew := func(what string, done func() bool) {
		t.Helper()
		for ; !done(); time.Sleep(300 * time.Millisecond) {
			b.must(b.ctx.Err())
		}
		if walk := kv.walk.Swap(nil); walk != nil {
			t.Errorf("%s visits %s", what, *walk)
		}
	}

	on, err := cluster.Open(b.ctx, cluster.Config{Meta: meta, S3: b.config.S3, Buckets: b.config.Buckets, Dials: b.config.Dials, Log: slog.New(slog.DiscardHandler)})
	b.must(err)
	defer on.Close()
	auditor, err := auditor.Start(on, auditor.Config{ID: "a"})
	b.must(err)
	defer func() { _ = auditor.Close(b.ctx) }()
	metrics := status.Metrics(&cluster.Counters{}, on)
	visitsFew("a start or a scrape", func() bool {
		w := httptest.NewRecorder()
		metrics.ServeHTTP(w, httptest.NewRequestWithContext(b.ctx, "GET", "/metrics", nil))
		text := w.Body.String()
		return strings.Contains(text, "nova_queue_backlog{") && strings.Contains(text, `nova_estimated{metric="nova_etcd_rows"} 1`)
	})
	visitsFew("a list", func() bool {
		page, more, err := b.open().Streams(b.ctx, "b/", 10)
		return err == nil && more && len(page) == 10
	})
	var s status.Status
	visitsFew("a status", func() bool {
		s = status.StatusOf(b.ctx, b.config)
		return len(s.Unread) == 0 && s.Usage.BackupOvertaken
	})

	reasonWith(t, &s, "--auto-compaction-retention")
	got := map[string]int64{"bytes": s.Space.Settled}
	for _, r := range s.Usage.Rows {
		got[r.Kind] = r.Rows
	}
	for what, each := range map[string]float64{"bytes": 1000, "streams": 2, "catalog": 1, "markers": 1} {
		if math.Abs(float64(got[what])/(each*streams)-1) > .02 {
			t.Errorf("%s: %d, want about %.0f", what, got[what], each*streams)
		}
	}
	if s.Space.Exact || !s.Usage.Estimated {
		t.Errorf("estimates pass for exact: %+v, %+v", s.Space, s.Usage)
	}
}
