package soak

import (
	"os"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// The smallest server gets its share of the manual's streams, and more appends than it has
// memory for. With --take-over, the rows that wait begin a round after minutes instead of hours.
// The run goes by counts, so a slow machine only takes longer.
func TestAServerStaysWithinItsMemory(t *testing.T) {
	tier.Soak(t)
	const capacity = 500 // appends a second
	count, nova := flagOr("streams", *streams, 40_000), novabin.Current(t)
	f := fleet.Start(t, nova, fleet.Config{Buckets: []string{"memory"}})
	dir := t.TempDir()
	server := f.Server("serve", "--data", dir, "--bucket", "memory", "--memory-mib", "512", "--take-over")
	if err := server.Start(nova); err != nil {
		t.Fatal(err)
	}
	load := f.NewLoad(f.Client(time.Minute, server), count)
	var last fleet.Stats
	var peak float64
	offerUntil := func(perSecond int, what string, done func() bool) {
		defer load.OfferTo(server, perSecond)()
		for deadline := time.Now().Add(time.Hour); time.Now().Before(deadline); {
			time.Sleep(15 * time.Second)
			heap := server.Metric("nova_heap_used_ratio")
			last, peak = load.StatsSince(last), max(peak, heap)
			t.Logf("heap %.2f, %d rewrites: %v", heap, server.Requests()["PUT settled"], last)
			if done() {
				return
			}
		}
		t.Fatalf("timeout: %s", what)
	}
	offerUntil(flagOr("rate", *rate, 2*capacity), "a round ends", func() bool { return server.Requests()["PUT settled"] >= int64(count) })
	offerUntil(capacity/2, "refusals end", func() bool { return last.Acked > 0 && len(last.Failed) == 0 })

	if peak == 0 || peak > 0.9 {
		t.Errorf("the live heap has reached %.2f of its limit", peak)
	}
	if log, err := os.ReadFile(server.LogFile()); err != nil || (peak >= 0.65 && !strings.Contains(string(log), "double --memory-mib")) {
		t.Errorf("the log does not advise more memory: %v", err)
	}
	for code, n := range load.Stats().Failed {
		if code != string(s2.CodeRateLimited) {
			t.Errorf("%d appends have failed with %s", n, code)
		}
	}
	if err := load.ReadBack(500); err != nil {
		t.Error(err)
	}
}
