package admin

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
)

func TestNodesOfRows(t *testing.T) {
	f := nodeFold{stars: map[string]*Node{}}
	put := func(key, val string) {
		if err := f.takeRow(core.Row{Version: core.Version{Key: key, Rev: 1}, Val: val}); err != nil {
			t.Fatal(err)
		}
	}
	stores := []core.Store{"a"}
	gone := func(p format.DecommissionPhase) string { return format.Decommission{Phase: p, Stores: stores}.Encode() }
	put(keys.Star("live"), format.Star{Process: "p"}.Encode())
	put(keys.Auditor("aud"), "")
	put(keys.Decommission("half"), gone(format.DecommissionDraining))
	put(keys.Decommission("late"), gone(format.DecommissionSwept))
	put(keys.Decommission("over"), gone(format.DecommissionDone))
	put(keys.Mint("dead/star", core.Express), format.EncodeNumber(5))
	put(keys.Mint("dead/star", core.Standard), format.EncodeNumber(4))
	chain := func(star string, epoch uint64, h format.ChainHead, tr format.ChainTrim) {
		put(keys.ChainConst(star, epoch), format.ChainConst{Stores: stores, Pipeline: 1}.Encode())
		put(keys.ChainHead(star, epoch), h.Encode())
		put(keys.ChainTrim(star, epoch), tr.Encode())
	}
	chain("dead/star", 1, format.ChainHead{State: format.ChainSettled, Checkpoint: 9, Cut: 9}, format.ChainTrim{Trimmed: 9, Rewritten: 9})
	chain("dead/star", 2, format.ChainHead{State: format.ChainSwept, Checkpoint: 7, Cut: 7}, format.ChainTrim{Trimmed: 2, Rewritten: 3})
	chain("dead/star", 3, format.ChainHead{State: format.ChainCut, Checkpoint: 4, Cut: 7}, format.ChainTrim{Trimmed: 4, Rewritten: 4})
	put(keys.ChainConst("dead/star", 4), "?")
	put(keys.ChainHead("dead/star", 4), "?")
	put(keys.ChainTrim("dead/star", 4), "?")
	chain("live", 6, format.ChainHead{State: format.ChainOpen, Checkpoint: 8}, format.ChainTrim{Trimmed: 5, Rewritten: 5})
	put("elsewhere", "")
	want := []Node{
		{Name: "dead/star", Kind: "star", State: "dead", Classes: []string{"express", "standard"}, Chains: 4, Cut: 1, Swept: 1, Settled: 1, Unsettled: 2, ToAbsorb: 3, ToTrim: 5},
		{Name: "half", Kind: "star", State: "draining"},
		{Name: "late", Kind: "star", State: "swept"},
		{Name: "live", Kind: "star", State: "alive", Alive: true, Chains: 1, Open: 1, Unsettled: 1, ToTrim: 3},
		{Name: "over", Kind: "star", State: "decommissioned"},
		{Name: "aud", Kind: "auditor", State: "alive", Alive: true},
	}
	if d := cmp.Diff(want, f.listNodes()); d != "" {
		t.Error(d)
	}
}

// A marker on which its duty fails for good is parked and listed with its reason;
// once the cause is gone an operator puts it back, and the duty works on it.
//
// Spec G8.
func TestAParkedMarkerIsPutBack(t *testing.T) { synctest.Test(t, testAParkedMarkerIsPutBack) }
func testAParkedMarkerIsPutBack(t *testing.T) {
	c, stores := clustertest.On(t, shipped.Dials())
	stores.AllowDamage()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n", MaxAge: 3_600_000})
	if err != nil {
		t.Fatal(err)
	}
	m, err := c.BeginSession()
	if err != nil {
		t.Fatal(err)
	}
	marker := keys.DueRetention(keys.ShardOfStream(id, c.Dials.Shards), cluster.WallClock(), id)
	if _, err := m.Txn(ctx, []core.Write{core.Put(keys.Trim(id), "\xff damaged"), core.Put(marker, format.RetentionMarker{}.Encode())}); err != nil {
		t.Fatal(err)
	}
	a, err := auditor.Start(c, auditor.Config{ID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	parked := func(duty string) (all []ParkedMarker) {
		t.Helper()
		if err := Parked(ctx, c.Metadata, duty, func(p ParkedMarker) error { all = append(all, p); return nil }); err != nil {
			t.Fatal(err)
		}
		return all
	}
	clustertest.Eventually(t, "it is parked", func() bool { return len(parked("")) > 0 })
	p := parked("retention")
	if len(p) != 1 || p[0].Duty != "retention" || !strings.Contains(p[0].Reason, keys.Trim(id)) || !strings.HasPrefix(p[0].Key, "due/retention/") {
		t.Fatalf("parked: %+v", p)
	}
	if q := parked("reap"); len(q) != 0 {
		t.Errorf("parked of another duty: %+v", q)
	}
	if _, err := m.Txn(ctx, []core.Write{core.Del(keys.Trim(id))}); err != nil {
		t.Fatal(err)
	}
	if u, err := Unpark(ctx, s.Cluster, coreadmin.Unparking{OneQueue: true, Queue: keys.Reap}); err != nil || u.PutBack+u.Stays+u.Moot != 0 {
		t.Errorf("of another duty: %+v, %v", u, err)
	}
	if u, err := Unpark(ctx, s.Cluster, coreadmin.Unparking{Key: p[0].Key}); err != nil || u.PutBack != 1 || u.Stays != 0 {
		t.Fatalf("%+v, %v", u, err)
	}
	// The duty takes it and arms its next, a policy from now.
	from, end := keys.MarkersRange(keys.Retention, keys.ShardOfStream(id, c.Dials.Shards))
	clustertest.Eventually(t, "the next marker is armed", func() bool {
		var at core.Ms
		if _, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
			d, err := keys.ParseDue(r.Key)
			at = d.At
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return at > cluster.WallClock()+3_000_000
	})
	if q := parked(""); len(q) != 0 {
		t.Errorf("still parked: %+v", q)
	}
	if err := a.Close(ctx); err != nil {
		t.Error(err)
	}
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
}
