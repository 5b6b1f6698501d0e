package host

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/store"
)

// behindQuirk runs a test whose requests to the buckets first pass a function. That returns a status
// with which to refuse a request, or 0.
func behindQuirk(t *testing.T, quirk func(http.ResponseWriter, *http.Request) int, test func(context.Context, cluster.Config)) {
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, _ *metaAddress) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		at, buckets := newDoor(&process{name: "store"}), r.s.bucketServer(r.net, time.Minute)
		go serve(ctx, at, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if status := quirk(w, q); status != 0 {
				w.WriteHeader(status)
			} else {
				buckets.ServeHTTP(w, q)
			}
		}))
		config.S3.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return at.dial(ctx, &process{name: "test"}) }
		test(ctx, config)
		time.Sleep(time.Minute) // Delayed requests end.
	})
}

// onlyCluster returns the store std, and the cluster that it has.
func onlyCluster(ctx context.Context, c store.Config) (*store.Store, format.Cluster) {
	plain := must(store.Connect(c))
	defer plain.Close()
	c.Cluster = must(must(plain.Store("std", store.Bucket{Name: "std"})).Clusters(ctx))[0]
	return must(must(store.Connect(c)).Store("std", store.Bucket{Name: "std"})), c.Cluster
}

func TestTheProbeOfADistantStoreIsShort(t *testing.T) {
	tier.Computing(t)
	const latency = 600 * time.Millisecond
	behindQuirk(t, func(http.ResponseWriter, *http.Request) int { time.Sleep(latency); return 0 }, func(ctx context.Context, config cluster.Config) {
		s, _ := onlyCluster(ctx, config.S3)
		defer s.Endpoint().Close()
		began := time.Now()
		_, err := s.Probe(ctx)
		t.Log("the probe took", time.Since(began))
		if unloaded := s.Endpoint().UnloadedLatency(); unloaded < latency {
			t.Errorf("overload is measured against %v", unloaded)
		}
		measured := s.Endpoint().Latency() // A PUT on a new connection is two requests.
		if err != nil || time.Since(began) > 25*latency || measured < latency || measured > 3*latency {
			t.Errorf("%v, with a latency of %v", err, measured)
		}
	})
}

func TestTheProbesCreatesRaceAndNeedAWinner(t *testing.T) {
	tier.Computing(t)
	var mu sync.Mutex
	arrivals := map[string][]time.Time{}
	behindQuirk(t, func(_ http.ResponseWriter, q *http.Request) int {
		if q.Method != http.MethodPut || !strings.HasSuffix(q.URL.Path, "/race") {
			return 0
		}
		defer time.Sleep(10 * time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		arrivals[q.URL.Path] = append(arrivals[q.URL.Path], time.Now())
		return http.StatusInternalServerError
	}, func(ctx context.Context, config cluster.Config) {
		var dials atomic.Int64
		dial := config.S3.Dial
		config.S3.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			time.Sleep(time.Duration(dials.Add(1)%20) * 100 * time.Millisecond)
			return dial(ctx, network, address)
		}
		s, _ := onlyCluster(ctx, config.S3)
		defer s.Endpoint().Close()
		if _, err := s.Probe(ctx); err == nil || errors.Is(err, store.ErrAbility) {
			t.Errorf("without a winner: %v", err)
		}
	})
	if len(arrivals) < 2 {
		t.Errorf("%d races were run", len(arrivals))
	}
	for _, times := range arrivals {
		if len(times) != 8 || !times[7].Equal(times[0]) {
			t.Errorf("the creates arrived at %v", times)
		}
	}
}

func TestAStoreThatTakesOneWriteASecondToAKey(t *testing.T) {
	tier.Computing(t)
	var written sync.Map
	var refused atomic.Int64
	behindQuirk(t, func(_ http.ResponseWriter, q *http.Request) int {
		completes, ofUpload := q.Method == http.MethodPost, q.URL.Query().Has("uploadId")
		if q.Method == http.MethodGet || q.Method == http.MethodHead || completes != ofUpload {
			return 0
		}
		if last, ok := written.Swap(q.URL.Path, time.Now()); ok && time.Since(last.(time.Time)) < time.Second {
			refused.Add(1)
			return http.StatusTooManyRequests
		}
		return 0
	}, func(ctx context.Context, config cluster.Config) {
		s, cluster := onlyCluster(ctx, config.S3)
		defer s.Endpoint().Close()
		if _, err := s.Probe(ctx); err != nil || refused.Load() == 0 {
			t.Errorf("%d writes were refused: %v", refused.Load(), err)
		}
		for range 2 {
			if err := s.WriteCluster(ctx, cluster, format.Newest()); err != nil {
				t.Error(err)
			}
			if _, err := s.Delete(ctx, []string{store.ProbePrefix + "twice"}); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestAStartNamesWhyAStoreCannotBeUsed(t *testing.T) {
	tier.Computing(t)
	behindQuirk(t, func(w http.ResponseWriter, _ *http.Request) int { w.Header().Set("Connection", "close"); return 0 }, func(ctx context.Context, config cluster.Config) {
		if _, err := cluster.Init(ctx, config, cluster.InitOptions{}); !says(err, "keep connections alive") {
			t.Errorf("without keep-alive: %v", err)
		}
		config.Buckets[core.Standard] = []string{"nova--use1-az4--x-s3"}
		if _, err := cluster.Init(ctx, config, cluster.InitOptions{}); !says(err, "is a directory bucket") {
			t.Errorf("with a directory bucket: %v", err)
		}
	})
}

func TestAFailingPruneIsReported(t *testing.T) {
	tier.Computing(t)
	var fails atomic.Bool
	behindQuirk(t, func(_ http.ResponseWriter, q *http.Request) int {
		if query := q.URL.Query(); fails.Load() && strings.HasSuffix(query.Get("prefix"), keys.LogsPrefix) && !query.Has("start-after") {
			return http.StatusGatewayTimeout
		}
		return 0
	}, func(ctx context.Context, config cluster.Config) {
		var log strings.Builder
		config.Log = slog.New(slog.NewTextHandler(&log, nil))
		c := must(cluster.Open(ctx, config))
		auditor := must(auditor.Start(c, auditor.Config{ID: "pruner"}))
		for _, failing := range []bool{true, false} {
			fails.Store(failing)
			time.Sleep(30 * time.Second)
			reported := false
			for _, w := range must(auditlog.Works(ctx, c.Meta)) {
				for _, f := range w.Failures {
					reported = reported || strings.Contains(f.What, "not pruned")
				}
			}
			if reported != failing {
				t.Errorf("listings fail: %v, and that is reported: %v", failing, reported)
			}
		}
		auditor.Kill()
		c.Close()
		_, after, _ := strings.Cut(log.String(), "not pruned")
		if line, later, _ := strings.Cut(after, "\n"); !strings.Contains(line, "status 504") || !strings.Contains(later, "pruned again") {
			t.Error(&log)
		}
	})
}
