package status

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/cluster"
)

// scraped reads a process's metrics as Prometheus does: each line's value by its
// name and labels.
func scraped(t *testing.T, tally *cluster.Counters, c *cluster.Cluster) map[string]float64 {
	t.Helper()
	h := Metrics(tally, c)
	var w *httptest.ResponseRecorder
	for { // until the queues have been counted
		w = httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if w.Code != 200 {
			t.Fatalf("%d: %s", w.Code, w.Body)
		}
		if c == nil || strings.Contains(w.Body.String(), "nova_queue_backlog") {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	all := map[string]float64{}
	for _, m := range regexp.MustCompile(`(?m)^(nova_\S+) (\S+)$`).FindAllStringSubmatch(w.Body.String(), -1) {
		v, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			t.Fatalf("%s: %v", m[0], err)
		}
		all[m[1]] = v
	}
	return all
}

// exported is a metric's name as Prometheus has it.
func exported(name, label, value string) string {
	name = strings.ReplaceAll(name, ".", "_") + "_total"
	if label == "" {
		return name
	}
	return fmt.Sprintf("%s{%s=%q}", name, label, value)
}

// The specification's metrics are exported under its names, and count what it says.
//
// Spec RC12, SR25, TC10, TD16.
func TestTheSpecificationsMetrics(t *testing.T) {
	tally := &cluster.Counters{}
	before := scraped(t, tally, nil)
	for i, x := range []struct {
		name, label, value string
		of                 core.NoteKind
	}{
		{"nova.auditor.probe.verdicts", "verdict", "stand", core.NoteProbeStand},
		{"nova.auditor.probe.verdicts", "verdict", "gc-worthy", core.NoteProbeGCWorthy},
		{"nova.auditor.probe.verdicts", "verdict", "reapable", core.NoteProbeReapable},
		{"nova.auditor.probe.verdicts", "verdict", "gone", core.NoteProbeGone},
		{"nova.auditor.probe.verdicts", "verdict", "failed", core.NoteProbeFailed},
		{"nova.auditor.teardown.gated", "", "", core.NoteTeardownGated},
		{"nova.auditor.slots.trimmed", "", "", core.NoteSlotsTrimmed},
		{"nova.auditor.settle.bytes", "", "", core.NoteSettleBytes},
		{"nova.auditor.settle.spans", "", "", core.NoteSettleSpans},
		{"nova.auditor.ranges.lost", "", "", core.NoteLost},
		{"nova.auditor.markers.far", "", "", core.NoteFarAhead},
		{"nova.auditor.orphans", "outcome", "reclaimed", core.NoteOrphanReclaimed},
	} {
		key := exported(x.name, x.label, x.value)
		if v, ok := before[key]; !ok || v != 0 {
			t.Errorf("%s is %v (%v) before anything happened", key, v, ok)
		}
		tally.AddNote(core.Note{Kind: x.of, N: int64(i + 2)})
		after := scraped(t, tally, nil)
		if after[key] != float64(i+2) {
			t.Errorf("%s is %v after %d of %s", key, after[key], i+2, x.of)
		}
		changed := 0
		for k := range after {
			if after[k] != before[k] {
				changed++
			}
		}
		if changed != 1 {
			t.Errorf("%s changed %d metrics", x.of, changed)
		}
		before = after
	}
}

// How the markers of each duty fare, and each queue's backlog: how many are past
// due, and by how long the oldest is. What is not ripe is no backlog.
//
// Spec SR29.
func TestQueueMetrics(t *testing.T) { synctest.Test(t, testQueueMetrics) }
func testQueueMetrics(t *testing.T) {
	c, stores := clustertest.On(t, shipped.Dials())
	stores.AllowDamage()                          // The markers name nothing.
	c.Auditing.Begin(&auditlog.Log{Process: "a"}) // it holds every shard: no other is registered
	m, err := c.BeginSession()
	if err != nil {
		t.Fatal(err)
	}
	var ws []core.Write
	put := func(key, val string) { ws = append(ws, core.Put(key, val)) }
	now := cluster.WallClock()
	for i, overdue := range []core.Ms{100_000, 300_000, 200_000} {
		put(keys.DueReap(i%c.Dials.Shards, now-overdue, "data/b/x"), format.ReapMarker{}.Encode())
	}
	put(keys.DueReap(0, now+100_000, "data/b/y"), format.ReapMarker{}.Encode())
	put(keys.SchedDenorm(0, now-5000, "s", 1, 0), "")
	put(keys.SchedDenorm(0, now+3_600_000, "s", 1, 4), "")
	put(keys.DueDenorm(0, "s", 1, 0), format.BatchMarker{Slots: []format.BatchSlot{{Slot: 0}}}.Encode())
	put(keys.SchedOrphan(0, now-c.Dials.OrphanGrace-60_000, "data/b/z"), "")
	put(keys.SchedOrphan(0, now-c.Dials.OrphanGrace/2, "data/b/w"), "")
	put(keys.DueGC(0, 9, "data/b/g"), format.ReapMarker{}.Encode())
	put(keys.Park(keys.Reap, keys.DueReap(1, 5, "data/b/p")), format.Parked{}.Encode())
	if _, err := m.Txn(t.Context(), ws); err != nil {
		t.Fatal(err)
	}
	tally := &cluster.Counters{}
	tally.AddNote(core.Note{Kind: core.NoteDutyRun, N: 1, Key: "reap"})
	tally.AddNote(core.Note{Kind: core.NoteDutyBackoff, N: 1, Key: keys.DueReap(0, 1, "data/b/x")})
	tally.AddNote(core.Note{Kind: core.NoteDutyParked, N: 1, Key: keys.DueTeardown(0, 1, 5, false)})
	got := scraped(t, tally, c)
	for _, x := range []struct {
		key         string
		least, most float64
	}{
		{`nova_queue_backlog{queue="reap"}`, 3, 3},
		{`nova_queue_oldest_age_seconds{queue="reap"}`, 300, 330},
		{`nova_queue_backlog{queue="denorm"}`, 1, 1},
		{`nova_queue_oldest_age_seconds{queue="denorm"}`, 5, 35},
		{`nova_queue_backlog{queue="orphan"}`, 1, 1},
		{`nova_queue_oldest_age_seconds{queue="orphan"}`, 60, 90},
		{`nova_queue_backlog{queue="gc"}`, 1, 1},
		{`nova_queue_backlog{queue="settle"}`, 0, 0},
		{`nova_queue_parked{queue="reap"}`, 1, 1},
		{`nova_queue_parked{queue="gc"}`, 0, 0},
		{`nova_queue_oldest_age_seconds{queue="settle"}`, 0, 0},
		{`nova_auditor_markers_run_total{queue="reap"}`, 1, 1},
		{`nova_auditor_markers_back_total{queue="reap"}`, 1, 1},
		{`nova_auditor_markers_parked_total{queue="teardown"}`, 1, 1},
	} {
		if v, ok := got[x.key]; !ok || v < x.least || v > x.most {
			t.Errorf("%s is %v (%v), want %v to %v", x.key, v, ok, x.least, x.most)
		}
	}
	for q := range keys.Queue(keys.Queues) {
		for _, name := range []string{"nova_queue_backlog", "nova_queue_oldest_age_seconds", "nova_auditor_markers_run_total"} {
			if _, ok := got[fmt.Sprintf("%s{queue=%q}", name, q.String())]; !ok {
				t.Errorf("no %s of queue %s", name, q)
			}
		}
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
	config := clustertest.Config(t, stores)
	config.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDelete := r.Method == http.MethodDelete || r.URL.Query().Has("delete"); isDelete && !allowed.Load() {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		stores.S3Handler.ServeHTTP(w, r)
	}))
	c, tally := clustertest.Open(t, config), &cluster.Counters{}
	writer, err := c.HelperHost("writer", c.Log, c.Routes)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.EndAsCrash()
	key := keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{Generation: c.Generation, CreatedRev: 1}).Key()
	tail, footer := format.EncodeTail(format.SettledObject, 1, []format.Chunk{{Stream: 1, Count: 1, Len: 1}})
	for _, op := range []core.Op{
		core.Create(core.Obj{Store: c.Stores.Home(core.Standard), Key: key}, core.LiteralBody("x"+tail), c.Dials.NotAfter(cluster.WallClock())),
		core.Txn(plan.ArmReap(&c.Dials, key, &format.Entry{Footer: footer}, cluster.WallClock())),
	} {
		if r := writer.Driver.Do(t.Context(), op); r.Outcome != core.OK {
			t.Fatalf("%s: %s", &op, r.Outcome)
		}
	}
	auditor, err := auditor.Start(c, auditor.Config{ID: "a", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	defer auditor.Kill()

	const age, failures = `nova_queue_oldest_age_seconds{queue="reap"}`, `nova_auditor_markers_back_total{queue="reap"}`
	clustertest.Eventually(t, "a delete is refused", func() bool { return tally.Of(core.NoteDutyBackoff) > 0 })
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
	clustertest.Eventually(t, "the object is deleted", func() bool { return tally.Of(core.NoteReapDeleted) == 1 })
}
