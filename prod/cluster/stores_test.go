package cluster_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/prod/cluster"
)

// The stores answer, and a process whose clock is right may write.
func TestTheStoresShowTheirClock(t *testing.T) { synctest.Test(t, testTheStoresShowTheirClock) }

func testTheStoresShowTheirClock(t *testing.T) {
	c := clustertest.New(t)
	if err := cluster.NewClockCheck(c.Buckets).CheckClock(t.Context(), "transactions", 1); err != nil {
		t.Error(err)
	}
	if _, known := c.Endpoint.Skew(); !known {
		t.Error("the answer shows no clock")
	}
}

// Spec B9: A cluster opens while a store is away, though `nova serve` waits for it. The store is down
// until it proves to be the cluster's; a wrong one is logged
func TestAStoreThatIsAwayAtTheStart(t *testing.T) { synctest.Test(t, testAStoreThatIsAwayAtTheStart) }

func testAStoreThatIsAwayAtTheStart(t *testing.T) {
	_, stores := clustertest.On(t, shipped.Dials())
	away := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	empty := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(http.StatusNotFound)
		_, _ = fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
	})
	var at atomic.Pointer[http.HandlerFunc]
	at.Store(&away)
	url, _ := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*at.Load())(w, r) }))

	cfg := clustertest.Config(t, stores)
	cfg.S3.URL = url
	log := make(clustertest.Log, 100)
	cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	c, err := cluster.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal("it does not start without its store:", err)
	}
	defer c.Close()
	ask := func(want core.Outcome) {
		t.Helper()
		s, gone := c.Routes["nova-standard"], core.Obj{Store: "nova-standard", Key: "gone"}
		r, err := s.Do(t.Context(), core.Stat(gone), nil)
		if r.Outcome != want {
			t.Errorf("stat: %v, not %v: %v", r.Outcome, want, err)
		}
		if want == core.Absent {
			want = core.OK
		}
		if rs, err := s.Delete(t.Context(), []string{"gone"}); rs[0].Outcome != want {
			t.Errorf("delete: %v, not %v: %v", rs[0].Outcome, want, err)
		}
	}
	ask(core.Unknown)
	at.Store(&empty)
	log.AwaitLine(t, "cannot be used, and stays down")
	ask(core.Unknown)
	full := http.HandlerFunc(stores.S3Handler.ServeHTTP)
	at.Store(&full)
	log.AwaitLine(t, "answers now")
	log.AwaitLine(t, "answers now") // both of them
	ask(core.Absent)
}
