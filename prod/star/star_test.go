package star_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/clustertest"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

func TestAStarTakesRecordsIn(t *testing.T) { synctest.Test(t, testAStarTakesRecordsIn) }
func testAStarTakesRecordsIn(t *testing.T) {
	c := clustertest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	if err != nil {
		t.Fatal(err)
	}
	leader, err := star.Start(c, star.Config{ID: "s1"})
	if err != nil {
		t.Fatal(err)
	}
	if next, err := leader.Open(ctx, id); err != nil || next != 0 {
		t.Fatalf("open: next %d, %v", next, err)
	}
	var last *ingest.Pending
	for i := range 1000 {
		if last, err = leader.Append(ctx, id, star.Bodies(fmt.Appendf(nil, "record %d", i))); err != nil {
			t.Fatal(err)
		}
	}
	if a, err := last.Wait(ctx); err != nil || a.Start.SeqNum != 999 {
		t.Fatalf("the last record is at %+v, %v", a, err)
	}
	if err := leader.Close(ctx); err != nil {
		t.Fatal(err)
	}
	in, err := s.Info(ctx, id)
	if err != nil || in.End != 1000 {
		t.Fatalf("absorbed to %d, %v", in.End, err)
	}
	v, err := admin.Verify(ctx, c, verify.Options{Again: 10 * time.Millisecond})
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
	c := clustertest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	leader, err := star.Start(c, star.Config{ID: "s1", Batch: ingest.BatchLimits{Slot: 64 << 10}})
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
			if _, err := leader.Open(ctx, ids[k]); err != nil {
				t.Error(err)
				return
			}
			a := leader.Appender(ids[k])
			for i := 0; i < theRecords; i += 10 {
				var bodies [][]byte
				for n := range 10 {
					bodies = append(bodies, fmt.Appendf(nil, "%d of %d", i+n, k))
				}
				if _, err := a.Add(ctx, star.Bodies(bodies...)); err != nil {
					t.Error(err)
					return
				}
			}
			last, err := a.Add(ctx, star.Bodies(bodies.Random(1<<20))) // larger than any slot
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
	if err := leader.Close(ctx); err != nil {
		t.Fatal(err)
	}
	for k := range streams {
		want := uint64(100)
		next, err := s.Read(ctx, ids[k], want, 0, func(r *records.Record) error {
			if text := fmt.Sprintf("%d of %d", want, k); r.SeqNum != want || r.Timestamp < uint64(cluster.WallClock()-60_000) || (want < theRecords && string(r.Body) != text) {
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
	if v, err := admin.Verify(ctx, c, verify.Options{Again: 10 * time.Millisecond}); err != nil || !v.OK {
		t.Errorf("verify: %+v, %v", v, err)
	}
}
