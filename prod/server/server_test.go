package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/store"
)

// Spec B9.
func TestAServerWaitsForABucketThatIsAway(t *testing.T) {
	const noAnswer = 0
	for status, waits := range map[int]bool{noAnswer: true, http.StatusServiceUnavailable: true, http.StatusBadRequest: false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			fault := &store.Fault{Op: core.KStat, Status: status, Err: errors.New("injected")}
			s := Config{
				Log:     slog.New(slog.DiscardHandler),
				Unready: func(string) {},
				Connect: func(context.Context) (Connection, error) { return Connection{}, fmt.Errorf("store std: %w", fault) },
			}
			err := Run(ctx, s)
			if waited := ctx.Err() != nil; err == nil || waited != waits {
				t.Errorf("status %d: the server ends with %v; it has waited an hour: %t, want %t", status, err, waited, waits)
			}
		})
	}
}

// Spec B9.
func TestAServerServesOnceItsBucketIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores, log := memstores.Start(t, core.SpecDials()), slog.New(slog.DiscardHandler)
		cfg := cluster.Config{Meta: stores.Meta, S3: stores.S3, Buckets: stores.Buckets, Dials: stores.Dials, Log: log, Unprobed: true}
		if _, err := cluster.Init(t.Context(), cfg, cluster.InitOptions{Name: "test"}); err != nil {
			t.Fatal(err)
		}
		back := time.Now().Add(5 * time.Minute)
		cfg.S3.URL, _ = stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if time.Now().Before(back) {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			stores.S3Handler.ServeHTTP(w, r)
		}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var served time.Time
		s := Config{
			Log:     log,
			Unready: func(string) {},
			Connect: func(context.Context) (Connection, error) { return Connection{Config: cfg, Close: func() {}}, nil },
			Roles: func(context.Context, *cluster.Cluster) (Roles, error) {
				served = time.Now()
				cancel()
				return Roles{}, nil
			},
		}
		if err := Run(ctx, s); served.Before(back) {
			t.Errorf("the bucket is back at %v; the server serves at %v, and ends with %v", back, served, err)
		}
	})
}
