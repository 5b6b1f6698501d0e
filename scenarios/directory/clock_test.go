package directory

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"nova/core"
	"nova/core/serve"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/meta/etcd"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/store"
	"nova/prod/store/dir"
)

// heldBack is a log that notices requests which were not sent because of the clock.
type heldBack struct{ atomic.Bool }

func (h *heldBack) Write(line []byte) (int, error) {
	h.CompareAndSwap(false, bytes.Contains(line, []byte("set the clocks")))
	return len(line), nil
}

// That the hold ends after an hour is tested in prod/store/dir.
//
// Spec C7, G11.
func TestAClockAYearAheadDeletesNothing(t *testing.T) {
	tier.Long(t)
	const day = 24 * 3_600_000
	var ahead atomic.Int64
	var held heldBack
	now := func() core.Ms { return cluster.WallClock() + core.Ms(ahead.Load()) }
	ctx, folder, log := t.Context(), t.TempDir(), slog.New(slog.NewTextHandler(&held, &slog.HandlerOptions{Level: slog.LevelDebug}))
	objects, err := dir.Own(ctx, dir.Config{Dir: folder, Now: now, Log: log, OnFailure: func(err error) { t.Error(err) }})
	must(t, err)
	defer objects.Close()
	config := cluster.Config{
		Meta: etcd.Database{Client: embeddedtest.Start(t).Client(), Prefix: "nova/"}, S3: store.Config{Backend: objects},
		Buckets: [core.Classes][]string{{dir.Name}, {dir.Name}}, Dials: cluster.Local(), Clock: now, Log: log,
	}
	_, err = cluster.Init(ctx, config, cluster.InitOptions{Name: "test"})
	must(t, err)
	cluster, err := cluster.Open(ctx, config)
	must(t, err)
	defer cluster.Close()
	s, err := star.Start(cluster, star.Config{ID: "star"})
	must(t, err)
	defer s.Kill()
	auditor, err := auditor.Start(cluster, auditor.Config{ID: "auditor"})
	must(t, err)
	defer auditor.Kill()
	session, err := star.NewSession(cluster, nil)
	must(t, err)
	defer func() { must(t, session.Close(ctx)) }()

	id, err := session.Create(ctx, serve.Spec{Bucket: "basin", Name: "s", MaxAge: day})
	must(t, err)
	_, err = s.Open(ctx, id)
	must(t, err)
	pending, err := s.Append(ctx, id, star.Bodies([]byte("kept")))
	must(t, err)
	_, err = pending.Wait(ctx)
	must(t, err)
	var settled []string
	await(t, "the record is rewritten", func() bool {
		settled, _ = filepath.Glob(folder + "/local/*/data/*/*/*/*")
		return len(settled) > 0
	})

	ahead.Store(365 * day)
	await(t, "the auditor is held back", held.Load)
	theRecords := 0
	count := func(*records.Record) error { theRecords++; return nil }
	if _, err := session.Read(ctx, id, 0, 0, count); err == nil || !strings.Contains(err.Error(), "set the clocks") {
		t.Errorf("a read of records that only look expired: %v", err)
	}
	ahead.Store(0)
	_, err = session.Read(ctx, id, 0, 0, count)
	if _, gone := os.Stat(settled[0]); err != nil || theRecords != 1 || gone != nil {
		t.Errorf("%d records are read: %v; their object: %v", theRecords, err, gone)
	}
}
