package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/admin/verify"
	"nova/prod/meta"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

func cluster(t *testing.T) *Cluster {
	t.Helper()
	c, _ := clusterOn(t, shipped.Dials())
	return c
}

// clusterOn opens a new cluster on stores in memory.
func clusterOn(t *testing.T, d core.Dials) (*Cluster, *memstores.Stores) {
	t.Helper()
	stores := memstores.Start(t, d)
	return opened(t, configOf(t, stores)), stores
}

func configOf(t *testing.T, s *memstores.Stores) Config {
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	return Config{Meta: s.Meta, S3: s.S3, Buckets: s.Buckets, Dials: s.Dials, Log: log, Unprobed: true}
}

// emptyMetastore returns that of a cluster that does not exist yet.
func emptyMetastore(t *testing.T) meta.Database { return memstores.Start(t, shipped.Dials()).Meta }

// eventually looks once a second, for two hours.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); time.Sleep(time.Second) {
		if time.Since(began) > 2*time.Hour {
			t.Fatalf("timeout: %s", what)
		}
	}
}

// opened makes the cluster, if it is not there yet, and opens it.
func opened(t *testing.T, cfg Config) *Cluster {
	t.Helper()
	if _, err := Init(t.Context(), cfg, InitOptions{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	c, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestLocalDialsKeepTheirContracts(t *testing.T) {
	d := Local()
	if err := d.Check(); err != nil {
		t.Fatal(err)
	}
	if left := d.Admission - d.Confirm; left < 1000 {
		t.Errorf("a right that is about to be confirmed again leaves %d ms: a store cannot express less than a second", left)
	}
}

func TestAStarTakesRecordsIn(t *testing.T) { synctest.Test(t, testAStarTakesRecordsIn) }
func testAStarTakesRecordsIn(t *testing.T) {
	c := cluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	if err != nil {
		t.Fatal(err)
	}
	star, err := StartStar(c, StarConfig{ID: "s1"})
	if err != nil {
		t.Fatal(err)
	}
	if next, err := star.Open(ctx, id); err != nil || next != 0 {
		t.Fatalf("open: next %d, %v", next, err)
	}
	var last *ingest.Pending
	for i := range 1000 {
		if last, err = star.Append(ctx, id, Bodies(fmt.Appendf(nil, "record %d", i))); err != nil {
			t.Fatal(err)
		}
	}
	if a, err := last.Wait(ctx); err != nil || a.Start.SeqNum != 999 {
		t.Fatalf("the last record is at %+v, %v", a, err)
	}
	if err := star.Close(ctx); err != nil {
		t.Fatal(err)
	}
	in, err := s.Info(ctx, id)
	if err != nil || in.End != 1000 {
		t.Fatalf("absorbed to %d, %v", in.End, err)
	}
	v, err := Verify(ctx, c, verify.Options{Again: 10 * time.Millisecond})
	if err != nil || !v.OK {
		t.Fatalf("verify: %+v, %v", v, err)
	}
	t.Logf("%+v", v)
	if err := s.Close(ctx); err != nil {
		t.Fatal(err)
	}
}

// Spec RT11, RT12.
func TestRecordsComeBackInOrder(t *testing.T) { synctest.Test(t, testRecordsComeBackInOrder) }
func testRecordsComeBackInOrder(t *testing.T) {
	c := cluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	star, err := StartStar(c, StarConfig{ID: "s1", Batch: ingest.BatchLimits{Slot: 64 << 10}})
	if err != nil {
		t.Fatal(err)
	}
	const streams, theRecords = 3, 5000
	var ids [streams]uint64
	var wg sync.WaitGroup
	for k := range streams {
		if ids[k], err = s.Create(ctx, serve.Spec{Bucket: "b", Name: fmt.Sprint("n", k)}); err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			if _, err := star.Open(ctx, ids[k]); err != nil {
				t.Error(err)
				return
			}
			a := star.Appender(ids[k])
			for i := 0; i < theRecords; i += 10 {
				var bodies [][]byte
				for n := range 10 {
					bodies = append(bodies, fmt.Appendf(nil, "%d of %d", i+n, k))
				}
				if _, err := a.Add(ctx, Bodies(bodies...)); err != nil {
					t.Error(err)
					return
				}
			}
			last, err := a.Add(ctx, Bodies(make([]byte, 1<<20))) // larger than any slot
			if err != nil {
				t.Error(err)
				return
			}
			if a, err := last.Wait(ctx); err != nil || a.End.SeqNum != theRecords+1 {
				t.Errorf("acknowledged %+v: %v", a, err)
			}
		})
	}
	wg.Wait()
	if err := star.Close(ctx); err != nil {
		t.Fatal(err)
	}
	for k := range streams {
		want := uint64(100)
		next, err := s.Read(ctx, ids[k], want, 0, func(r *records.Record) error {
			if text := fmt.Sprintf("%d of %d", want, k); r.SeqNum != want || r.Timestamp < uint64(WallClock()-60_000) || want < theRecords && string(r.Body) != text {
				return fmt.Errorf("record %d at %d: %.40q, want %d: %q", r.SeqNum, r.Timestamp, r.Body, want, text)
			}
			want++
			return nil
		})
		if err != nil || next != theRecords+1 || want != next {
			t.Errorf("stream %d: read to %d of %d: %v", k, next, theRecords+1, err)
		}
	}
	n := 0
	if next, err := s.Read(ctx, ids[0], 7, 5, func(*records.Record) error { n++; return nil }); err != nil || next != 12 || n != 5 {
		t.Errorf("a bounded read: %d records, to %d, %v", n, next, err)
	}
	if _, err := s.Trim(ctx, ids[0], 50); err != nil {
		t.Error(err)
	}
	armed := false
	if _, err := c.Rows(ctx, 0, "due/retention/", "due/retention0", func(r core.Row) error {
		due, err := keys.ParseDue(r.Key)
		armed = armed || due.Stream == keys.TrimOf(ids[0])
		return err
	}); err != nil || !armed {
		t.Errorf("the trim has armed no marker: %v", err)
	}
	if _, err := s.Read(ctx, ids[0], 7, 5, func(*records.Record) error { return nil }); records.Reason(err) != serve.Trimmed {
		t.Errorf("a read below the watermark: %v", err)
	}
	if _, err := s.Trim(ctx, ids[0], theRecords+2); records.Reason(err) != serve.BeyondEnd {
		t.Errorf("a trim beyond the end: %v", err)
	}
	if err := s.Delete(ctx, ids[0]); err != nil {
		t.Error(err)
	}
	if _, err := s.Read(ctx, ids[0], 70, 5, func(*records.Record) error { return nil }); records.Reason(err) != serve.Deleted {
		t.Errorf("a read of a deleted stream: %v", err)
	}
	if v, err := Verify(ctx, c, verify.Options{Again: 10 * time.Millisecond}); err != nil || !v.OK {
		t.Errorf("verify: %+v, %v", v, err)
	}
}
