package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// A writer keeps as much in flight as its route allows, also after pauses, appends of others and restarts. Where
// sessions pass, many batches take a few round trips in all. Elsewhere each round trip carries a full batch.
func TestSeedsOfAWritersSpeed(t *testing.T) {
	tier.Long(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		either := func(label string) bool { return c.Below(label, 2) == 1 }
		h := habits{fullDuplex: true, declares: either("declares"), namesItself: either("names itself"), secondHop: either("second hop")}
		h.namesClient = either("names the client")
		if h.declares {
			h.holds = steptest.Pick(c, "holds", holdsNothing, holdsHeader)
		}
		s := &proxySeed{store: newMemoryStore(c, 1), patience: time.Minute}
		s.store.Latency = steptest.Pick(c, "latency", 20*time.Millisecond, 400*time.Millisecond)
		s.Case, s.kills, s.start = c, map[string]func(){}, s.startServer
		s.ctx, s.stop = context.WithCancel(c.Context())
		s.startAll()
		defer s.end()
		s.proxy = startProxy(c.Context(), h, s.dial)
		s.direct = s.connect(&http.Transport{DialContext: s.dial, DisableKeepAlives: true}).Stream(basin, "s")
		s.must(s.direct.Create(s.ctx, s2.StreamConfig{}))
		s.pipe = s.newWriter(s.connect(s.proxy.transport()))
		resume := func() { s.must(errors.Join(s.pipe.Add(client.Text("x")), s.pipe.Flush())) }
		if either("a restart") {
			resume()
			s.kill(serverNames...)
			s.startAll()
			s.pause()
			resume()
		}
		for range c.Below("events", 5) {
			c.OneOf("event", map[string]func(){
				"a pause":  s.pause,
				"a record": func() { s.judgeSpeed(1, 1, 1) },
				"a rival":  func() { s.appendDirectly("rival"); resume() },
			})
		}
		records, size, trips := 6*s2.MaxBatchRecords, 1, 3 // for the first batch, the full ones, and the rest
		if c.Below("large records", 8) == 5 {
			records, size = 6, 530_000
		}
		if h.namesItself && !h.declares {
			trips = 7
		}
		s.judgeSpeed(records, size, trips)
		s.must(s.pipe.Close())
	}))
}

func (s *proxySeed) judgeSpeed(records, size, trips int) {
	began, record := time.Now(), client.Text(strings.Repeat("x", size))
	for range records {
		_ = s.pipe.Add(record) // Flush has the error.
	}
	s.must(s.pipe.Flush())
	if took := time.Since(began); took > time.Duration(trips)*s.store.Latency {
		s.Fatalf("a writer must keep as much in flight as it may: %d records take %v, want %d round trips of %v", records, took, trips, s.store.Latency)
	}
}
