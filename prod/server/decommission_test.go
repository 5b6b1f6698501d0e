package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

// A star is decommissioned: while it lives it is refused; once it
// is closed everything of it goes but the record, and its name serves nobody.
//
// Spec ST20, ST2.
func TestAStarIsDecommissioned(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testAStarIsDecommissioned)
}

func testAStarIsDecommissioned(t *testing.T) {
	c, _ := clustertest.On(t, memstores.ForLongWaits(shipped.Dials()))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	if err != nil {
		t.Fatal(err)
	}
	tally := &cluster.Counters{}
	leader, err := star.Start(c, star.Config{ID: "s1", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Open(ctx, id); err != nil {
		t.Fatal(err)
	}
	var last *ingest.Pending
	for i := range 100 {
		if last, err = leader.Append(ctx, id, star.Bodies(fmt.Appendf(nil, "record %d", i))); err != nil {
			t.Fatal(err)
		}
	}
	if a, err := last.Wait(ctx); err != nil || a.Start.SeqNum != 99 {
		t.Fatalf("the last record is at %+v, %v", a, err)
	}
	order := coreadmin.Order{Star: "s1", Wait: true}
	done, r, err := admin.Decommission(ctx, s.Cluster, order, nil)
	if done || err != nil || len(r.Blockers) != 1 || r.Blockers[0].Reason != coreadmin.NotDrained {
		t.Fatalf("of a star that lives: %v %+v, %v", done, r, err)
	}
	stop := NewShutdown(c.Log)
	stop.Stars = []*star.Star{leader}
	if err := stop.Stop(); err != nil || tally.Of(core.NoteChainClosed) != 1 {
		t.Fatalf("the shutdown has armed no settle marker: %v", err)
	}
	aud, err := auditor.Start(c, auditor.Config{ID: "aud"})
	if err != nil {
		t.Fatal(err)
	}
	if done, r, err = admin.Decommission(ctx, s.Cluster, order, nil); !done || err != nil || r.Reaped != 1 {
		t.Fatalf("%v %+v, %v", done, r, err)
	}
	var left []string
	if _, err := c.Rows(ctx, 0, "", "", func(r core.Row) error {
		if strings.Contains(r.Key, "s1") {
			left = append(left, r.Key)
		}
		return nil
	}); err != nil || !slices.Equal(left, []string{keys.Decommission("s1")}) {
		t.Errorf("left: %v, %v", left, err)
	}
	if leader, err = star.Start(c, star.Config{ID: "s1"}); err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Open(ctx, id); records.Reason(err) != serve.Gone {
		t.Errorf("an open on the star that is gone: %v", err)
	}
	if err := leader.Close(ctx); err != nil {
		t.Error(err)
	}
	n := 0
	if next, err := s.Read(ctx, id, 0, 0, func(*records.Record) error { n++; return nil }); err != nil || next != 100 || n != 100 {
		t.Errorf("read %d records, to %d, %v", n, next, err)
	}
	if err := aud.Close(ctx); err != nil {
		t.Error(err)
	}
	if v, err := admin.Verify(ctx, c, verify.Options{Again: 10 * time.Millisecond}); err != nil || !v.OK {
		t.Errorf("verify: %+v, %v", v, err)
	}
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
}
