package streams

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
)

// Clients append concurrently while every call to the metastore is slow. Some leave early, and another
// process reconfigures one stream.
func TestSeedsOfASlowMetastore(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s, stop := newSlowServer(c)
		defer stop()
		delay := steptest.Pick(c, "delay", 2*time.Second, 700*time.Millisecond, 300*time.Millisecond)
		s.delay.Store(int64(delay))
		var clients sync.WaitGroup
		send := func() {
			for range 1 + c.Below("appends", 12) {
				time.Sleep(steptest.Pick(c, "pause", 0, 100*time.Millisecond, 450*time.Millisecond, 1100*time.Millisecond))
				name, patience := fmt.Sprint(c.Below("stream", 2)), steptest.Pick(c, "patience", time.Minute, time.Minute, delay/2)
				clients.Go(func() {
					ctx, cancel := context.WithTimeout(c.Context(), patience)
					defer cancel()
					if status := s.append(ctx, basinName, name); status != http.StatusOK && patience > delay {
						c.Errorf("a slow metastore must fail no append: status %d", status)
					}
				})
			}
		}
		send()
		clients.Wait()
		if n := s.streamReads.Load(); n > 0 {
			c.Fatalf("appends to known, unchanged streams must read none of their rows: %d reads", n)
		}
		clients.Go(func() {
			strict := s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.ClientRequire)}}
			_, _, err := New(s.Session, s.Star).EnsureStream(c.Context(), api.Address{Basin: basinName, Stream: "2"}, strict)
			time.Sleep(knownFor + time.Millisecond)
			if status := s.append(c.Context(), basinName, "2"); err != nil || status != http.StatusUnprocessableEntity {
				c.Errorf("a reconfiguration must bind the batches that arrive a second later: status %d, %v", status, err)
			}
		})
		send()
		clients.Wait()
	}))
}

// With the shorter delay the flood queues at the star, and with the longer one also for the notices.
func TestAFloodGetsNoOtherBasinRefused(t *testing.T) {
	tier.Long(t)
	for _, delay := range []time.Duration{400 * time.Millisecond, 1200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			s, stop := newSlowServer(t)
			defer stop()
			s.delay.Store(int64(delay))
			var clients sync.WaitGroup
			var refused atomic.Int64
			for range 40 {
				for range 200 {
					clients.Go(func() {
						if s.append(t.Context(), basinName, "0") == http.StatusTooManyRequests {
							refused.Add(1)
						}
					})
				}
				time.Sleep(100 * time.Millisecond)
				clients.Go(func() {
					if status := s.append(t.Context(), quietBasin, "0"); status != http.StatusOK {
						t.Errorf("with calls of %v, the neighbour gets %d", delay, status)
					}
				})
			}
			clients.Wait()
			after := s.append(t.Context(), basinName, "0")
			if refused.Load() == 0 || s.streamReads.Load() > 0 || after != http.StatusOK {
				t.Errorf("with calls of %v: %d refusals, %d reads of streams, and then status %d", delay, refused.Load(), s.streamReads.Load(), after)
			}
		})
	}
}

const quietBasin = "test-quiet"

// slowServer knows the streams 0, 1 and 2 of two basins.
type slowServer struct {
	*Service
	handler     http.Handler
	mu          sync.Mutex   // of the stores
	delay       atomic.Int64 // of each call to the metastore
	streamReads atomic.Int64
}

// countingTable counts the reads of trim watermarks. The star sends none, and the service one whenever it reads a stream.
type countingTable struct {
	*memstores.Table
	reads *atomic.Int64
}

func (t countingTable) Session(core.Ms, *slog.Logger) (meta.Session, error) { return t, nil }

func (t countingTable) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	for _, key := range keys {
		if strings.HasPrefix(key, "trim/") {
			t.reads.Add(1)
		}
	}
	return t.Table.Get(ctx, keys)
}

func newSlowServer(t rapid.TB) (_ *slowServer, stop func()) {
	s, dials, ctx := &slowServer{}, shipped.Dials(), context.Background()
	config := cluster.Config{
		Meta: countingTable{memstores.NewTable(&dials, s.call), &s.streamReads}, Dials: dials,
		Log: slog.New(slog.DiscardHandler), Unprobed: true, Buckets: [core.Classes][]string{{"std"}, {"std"}},
		S3: store.Config{Backend: &memstores.Directory{Name: "std", Call: s.call, Objects: map[string]string{}}},
	}
	_, err := cluster.Init(ctx, config, cluster.InitOptions{Name: "test"})
	must(t, err)
	cluster, err := cluster.Open(ctx, config)
	must(t, err)
	session, err := star.NewSession(cluster, nil)
	must(t, err)
	leader, err := star.Start(cluster, star.Config{ID: "a", URL: "http://a"})
	must(t, err)
	time.Sleep(time.Second) // The star enables the notices.
	s.Service = New(session, func(c core.Class) *star.Star { return [core.Classes]*star.Star{core.Standard: leader}[c] })
	s.handler = api.New(api.Config{Service: s.Service, Log: config.Log})
	for _, basin := range []string{basinName, quietBasin} {
		_, _, err := s.EnsureBasin(ctx, basin, s2.EnsureBasin{Config: &s2.BasinConfig{CreateStreamOnAppend: true}})
		must(t, err)
		for i := range 3 {
			if status := s.append(ctx, basin, fmt.Sprint(i)); status != http.StatusOK {
				t.Fatalf("a first append gets %d", status)
			}
		}
	}
	time.Sleep(10 * time.Second)
	s.streamReads.Store(0)
	return s, func() {
		leader.Kill()
		must(t, session.Close(ctx))
		cluster.Close()
	}
}

func (s *slowServer) call(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	if strings.HasPrefix(name, "meta") {
		if err := retry.Sleep(ctx, time.Duration(s.delay.Load())); err != nil {
			return core.Reply{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return effect(), nil
}

func (s *slowServer) append(ctx context.Context, basin, stream string) (status int) {
	r := httptest.NewRequestWithContext(ctx, "POST", "/v1/streams/"+stream+"/records", strings.NewReader(`{"records":[{"body":"x"}]}`))
	r.Header = http.Header{"S2-Basin": {basin}, "Content-Type": {"application/json"}}
	return record(s.handler, r).Code
}
