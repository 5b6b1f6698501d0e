package auditor

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/star"
)

// An auditor with endless work shares a store that takes 100 requests a second with a star.
//
// Spec C31.
func TestAppendsDoNotWaitForAThrottledAuditor(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testAppendsDoNotWaitForAThrottledAuditor)
}

func testAppendsDoNotWaitForAThrottledAuditor(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	stores, limit := memstores.Start(t, shipped.Dials()), rate.NewLimiter(100, 100)
	var served, refused atomic.Int64
	cfg := clustertest.Config(t, stores)
	cfg.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !limit.Allow() {
			refused.Add(1)
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
			return
		}
		served.Add(1)
		stores.S3Handler.ServeHTTP(w, r)
	}))
	c, ctx := clustertest.Open(t, cfg), t.Context()
	session, err := star.NewSession(c, nil)
	check(err)
	defer func() { check(session.Close(ctx)) }()
	id, err := session.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	check(err)
	auditor, err := Start(c, Config{ID: "a"})
	check(err)
	defer func() { check(auditor.Close(ctx)) }()
	s, err := star.Start(c, star.Config{ID: "s"})
	check(err)
	defer func() { check(s.Close(ctx)) }()
	_, err = s.Open(ctx, id)
	check(err)
	latencies := func(n int) (sorted []time.Duration) {
		for range n {
			time.Sleep(200 * time.Millisecond)
			began := time.Now()
			pending, err := s.Append(ctx, id, star.Bodies([]byte("record")))
			check(err)
			_, err = pending.Wait(ctx)
			check(err)
			sorted = append(sorted, time.Since(began))
		}
		slices.Sort(sorted)
		return sorted
	}
	alone := latencies(10)[9]

	working, stop := context.WithCancel(ctx)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	defer stop()
	for range 64 {
		jobs.Go(func() {
			for working.Err() == nil {
				auditor.Host.Driver.Do(working, core.Stat(core.Obj{Store: core.Store(cfg.Buckets[core.Standard][0]), Key: "data/absent"}))
			}
		})
	}
	time.Sleep(5 * time.Second) // The auditor learns the limit.
	served.Store(0)
	refused.Store(0)
	began := time.Now()
	beside := latencies(100)
	perSecond := float64(served.Load()) / time.Since(began).Seconds()
	t.Logf("%.0f requests a second, %d refused, the slowest appends %v", perSecond, refused.Load(), beside[95:])
	if perSecond < 75 || refused.Load() == 0 || refused.Load() > served.Load()/5 {
		t.Errorf("the store serves %.0f requests a second, and refuses %d", perSecond, refused.Load())
	}
	if beside[89] > 2*alone || beside[99] > 250*time.Millisecond { // A few meet a 503 while the auditor tries a higher rate.
		t.Errorf("an append takes %s alone, and beside the auditor %v", alone, beside)
	}
}
