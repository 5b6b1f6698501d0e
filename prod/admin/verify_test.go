package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
)

// fillStream makes a stream of n records that are absorbed.
func fillStream(ctx context.Context, t *testing.T, c *cluster.Cluster, s *star.Session, leader *star.Star, name string, n int) uint64 {
	t.Helper()
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: name})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Open(ctx, id); err != nil {
		t.Fatal(err)
	}
	var bodies [][]byte
	for i := range n {
		bodies = append(bodies, fmt.Appendf(nil, "%s %d", name, i))
	}
	p, err := leader.Append(ctx, id, star.Bodies(bodies...))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Wait(ctx); err != nil {
		t.Fatal(err)
	}
	for in, err := s.Info(ctx, id); in.End < uint64(n); in, err = s.Info(ctx, id) {
		if err != nil {
			t.Fatal(err)
		}
		s.Pause(ctx)
	}
	return id
}

// slotsIn lists the slots in the standard bucket.
func slotsIn(stores *memstores.Stores) (all []core.Obj) {
	for _, item := range stores.Do(core.List("nova-standard", "chain/", "", 1000)).Items {
		all = append(all, core.Obj{Store: "nova-standard", Key: item.Key})
	}
	return all
}

func bodyOf(stores *memstores.Stores, o core.Obj) string {
	return stores.Do(core.ReadRange(o, 0, stores.Do(core.Stat(o)).Size)).Val
}

// replace puts an object, whether or not it exists.
func replace(stores *memstores.Stores, o core.Obj, body string) {
	stores.Do(core.Delete(o))
	stores.Do(core.Create(o, core.LiteralBody(body), cluster.WallClock()+1))
}

func TestVerifyFindsWhatIsBroken(t *testing.T) { synctest.Test(t, testVerifyFindsWhatIsBroken) }
func testVerifyFindsWhatIsBroken(t *testing.T) {
	c, stores := clustertest.On(t, shipped.Dials())
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	star, err := star.Start(c, star.Config{ID: "s1"})
	if err != nil {
		t.Fatal(err)
	}
	fillStream(ctx, t, c, s, star, "one", 100)
	fillStream(ctx, t, c, s, star, "two", 100)
	if err := star.Close(ctx); err != nil {
		t.Fatal(err)
	}
	var theVerify func(verify.Options) verify.Verdict
	theVerify = func(o verify.Options) verify.Verdict {
		t.Helper()
		o.Again = time.Millisecond
		v, err := Verify(ctx, c, o)
		if err != nil {
			t.Fatal(err)
		}
		parts := verifier(c)
		parts.Together = 1
		split, err := parts.Verify(ctx, o)
		if err != nil {
			t.Fatal(err)
		}
		if split.Revision > v.Revision { // A flush of the change log has deleted its copies in between.
			return theVerify(o)
		}
		if d := differ(v, split); d != "" {
			t.Errorf("as a whole (-), and part by part (+): %s", d)
		}
		return v
	}
	if v := theVerify(verify.Options{}); !v.OK || v.Standing.Objects != 2 || v.Standing.Streams != 2 || v.Summed == 0 || v.Looks != 1 {
		t.Fatalf("before anything is broken: %+v", v)
	}

	stores.AllowDamage()
	slots := slotsIn(stores)
	if len(slots) != 2 {
		t.Fatalf("slots: %v", slots)
	}
	slot, whole := slots[0], bodyOf(stores, slots[0])
	breaks := func(what string, law law.Law, key string, o verify.Options) {
		t.Helper()
		v := theVerify(o)
		for _, b := range v.Breaches {
			if b.Law == law && strings.Contains(b.Key, key) {
				if v.OK || v.Looks != 3 {
					t.Errorf("%s: OK is %v after %d looks", what, v.OK, v.Looks)
				}
				return
			}
		}
		t.Errorf("%s: no breach of law %d at %s: %+v", what, law, key, v.Breaches)
	}

	stores.Do(core.Delete(slot))
	breaks("a slot that a ref names is gone", 2, "ref/", verify.Options{})
	replace(stores, slot, strings.Replace(whole, "one 5", "one 6", 1))
	breaks("a byte of a record is another", 2, "ref/", verify.Options{})
	if v := theVerify(verify.Options{Quick: true}); !v.OK || v.Summed != 0 {
		t.Errorf("a quick look reads %d bytes: %+v", v.Summed, v)
	}
	replace(stores, slot, whole[:len(whole)-5])
	breaks("a slot is cut short", 2, "ref/", verify.Options{Quick: true})
	replace(stores, slot, whole)

	stray := core.Obj{Store: slot.Store, Key: "data/b/00000000000000ff/0000000000000001/0000000000000000@00000001-0000000000000001"}
	replace(stores, stray, whole)
	breaks("an object that nothing names", 1, stray.Key, verify.Options{})
	stores.Do(core.Delete(stray))
	upload := stores.Do(core.CreateUpload(stray, cluster.WallClock()+1)).Val
	breaks("an upload that nothing names", 1, stray.Key, verify.Options{})
	stores.Do(core.Abort(stray, upload))
	stores.Do(core.Txn(core.Put("ref/0000000000000001/zz", "not a row")))
	breaks("a row that does not parse", 0, "ref/0000000000000001/zz", verify.Options{})
	stores.Do(core.Txn(core.Del("ref/0000000000000001/zz")))
	if v := theVerify(verify.Options{}); !v.OK {
		t.Errorf("mended: %+v", v.Breaches)
	}
}

// What others do while verify looks makes no false alarm.
func TestVerifyBesideWork(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testVerifyBesideWork)
}
func testVerifyBesideWork(t *testing.T) {
	c, _ := clustertest.On(t, cluster.Local()) // Rewrites and teardowns begin within seconds.
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	star, err := star.Start(c, star.Config{ID: "s1", Batch: ingest.BatchLimits{Slot: 2 << 10, Linger: time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	auditor, err := auditor.Start(c, auditor.Config{ID: "a", Cache: 8 << 20})
	if err != nil {
		t.Fatal(err)
	}
	stop := time.Now().Add(4 * time.Second)
	done := make(chan int)
	go func() {
		n := 0
		for ; time.Now().Before(stop); n++ {
			id := fillStream(ctx, t, c, s, star, fmt.Sprint("n", n), 200)
			if n%2 == 0 {
				if err := s.Delete(ctx, id); err != nil {
					t.Error(err)
				}
			}
		}
		done <- n
	}()
	looks := 0
	for ; time.Now().Before(stop); time.Sleep(20 * time.Millisecond) {
		v, err := Verify(ctx, c, verify.Options{Again: 50 * time.Millisecond})
		if err != nil || !v.OK {
			t.Fatalf("verify: %+v, %v", v.Breaches, err)
		}
		looks += v.Looks
	}
	t.Logf("%d looks beside %d streams", looks, <-done)
	if err := star.Close(ctx); err != nil {
		t.Error(err)
	}
	if err := auditor.Close(ctx); err != nil {
		t.Error(err)
	}
}
