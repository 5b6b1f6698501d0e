package daemon

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
)

// Spec C40, G12.
func TestAStoreWithoutConditionsIsRefusedAtTheStart(t *testing.T) {
	for _, ignores := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			_, stores := clusterOn(t, shipped.Dials())
			stores.AllowDamage() // The probe overwrites its object.
			config := configOf(t, stores)
			config.Unprobed = false
			config.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !ignores && r.Method == http.MethodPut && r.Header.Get("If-None-Match") != "" {
					http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
					return
				}
				r.Header.Del("If-None-Match")
				stores.S3Handler.ServeHTTP(w, r)
			}))
			c, err := Open(t.Context(), config)
			if err == nil {
				c.Close()
			}
			refused(t, err, "create-once on put")
		})
	}
}

// Each retry waits for the backups again, and that time counts as overdue too.
//
// Spec C21, SR29.
func TestRefusedDeletesShowInTheMetrics(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testRefusedDeletesShowInTheMetrics)
}

func testRefusedDeletesShowInTheMetrics(t *testing.T) {
	stores := memstores.Start(t, memstores.ForLongWaits(shipped.Dials()))
	stores.AllowDamage() // The object is written without an intent.
	var allowed atomic.Bool
	config := configOf(t, stores)
	config.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDelete := r.Method == http.MethodDelete || r.URL.Query().Has("delete"); isDelete && !allowed.Load() {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		stores.S3Handler.ServeHTTP(w, r)
	}))
	c, tally := opened(t, config), &Counters{}
	writer, err := c.HelperHost("writer", c.Log, c.objects)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.endAsCrash()
	key := keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{Generation: c.Generation, CreatedRev: 1}).Key()
	tail, footer := format.EncodeTail(format.SettledObject, 1, []format.Chunk{{Stream: 1, Count: 1, Len: 1}})
	for _, op := range []core.Op{
		core.Create(core.Obj{Store: c.Stores.Home(core.Standard), Key: key}, core.LiteralBody("x"+tail), c.Dials.NotAfter(WallClock())),
		core.Txn(plan.ArmReap(&c.Dials, key, &format.Entry{Footer: footer}, WallClock())),
	} {
		if r := writer.driver.Do(t.Context(), op); r.Outcome != core.OK {
			t.Fatalf("%s: %s", &op, r.Outcome)
		}
	}
	auditor, err := StartAuditor(c, AuditorConfig{ID: "a", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	defer auditor.Kill()

	const age, failures = `nova_queue_oldest_age_seconds{queue="reap"}`, `nova_auditor_markers_back_total{queue="reap"}`
	eventually(t, "a delete is refused", func() bool { return tally.Of(core.NoteDutyBackoff) > 0 })
	time.Sleep(30 * time.Minute)
	half := scraped(t, tally, c)
	time.Sleep(30 * time.Minute)
	whole := scraped(t, tally, c)
	if half[age] < 15*60 || whole[age] < half[age]+15*60 {
		t.Errorf("the oldest age is %v s after half an hour, and %v s after an hour", half[age], whole[age])
	}
	if later := whole[failures] - half[failures]; later == 0 || later > 3 {
		t.Errorf("%v attempts failed in the first half hour, and %v in the second", half[failures], later)
	}
	allowed.Store(true)
	eventually(t, "the object is deleted", func() bool { return tally.Of(core.NoteReapDeleted) == 1 })
}
