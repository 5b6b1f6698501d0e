package server

import (
	"context"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/streams"
)

// withheldRenewals loses every request about a lease while it is on.
type withheldRenewals struct {
	memstores.Faults
	on atomic.Bool
}

func (w *withheldRenewals) MetaTrip(key string, op *core.Op) memstores.Trip {
	trip := w.Faults.MetaTrip(key, op)
	trip.Lost = op == nil && w.on.Load()
	return trip
}

func TestOnlyAStarThatOthersCouldReplaceLosesItsLeaseBySlowness(t *testing.T) {
	for name, embedded := range map[string]bool{"Pebble": true, "external etcd": false} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { withholdRenewals(t, embedded) }) })
	}
}

func withholdRenewals(t *testing.T, embedded bool) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, stores := t.Context(), memstores.Start(t, shipped.Dials())
	withheld := &withheldRenewals{Faults: stores.Meta.Faults}
	stores.Meta.Faults = withheld
	config := cluster.Config{
		Meta: stores.Meta, S3: stores.S3, Buckets: stores.Buckets, Dials: stores.Dials,
		Log: slog.New(slog.DiscardHandler), Unprobed: true, EmbedsMetastore: embedded,
	}
	_, err := cluster.Init(ctx, config, cluster.InitOptions{Name: "test"})
	must(err)
	on, err := cluster.Open(ctx, config)
	must(err)
	defer on.Close()
	p := New(config.Log)
	defer p.kill()
	_, err = p.start(ctx, on, Roles{
		Stars:   []star.Config{{ID: "a"}},
		Listen:  func(*http.ServeMux) (string, error) { return "http://a.invalid", nil },
		Declare: func(context.Context, *streams.Service) error { return nil },
	})
	must(err)
	s := p.serving[core.Standard].Load()
	id, err := p.Session.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	must(err)
	_, err = s.Open(ctx, id)
	must(err)
	isRegistered := func() bool { return stores.Do(core.Get(keys.Star("a"))).Rev != 0 }

	time.Sleep(15 * time.Second) // The next renewal is about due.
	withheld.on.Store(true)
	if !embedded {
		if time.Sleep(6 * time.Second); isRegistered() {
			t.Error("the star keeps others from its streams")
		}
		return
	}
	leader := s.Leader()
	for second := range 60 {
		withheld.on.Store(second < 20)
		pending, err := s.Append(ctx, id, star.Bodies(nil))
		must(err)
		_, err = pending.Wait(ctx)
		must(err)
		if time.Sleep(time.Second); !isRegistered() || s.Leader() != leader {
			t.Fatalf("after %d seconds the star has lost its lease or its epoch", second+1)
		}
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	if err := s.Close(ended); err == nil || isRegistered() {
		t.Errorf("after a failed close, a successor must not wait for the lease: %v", err)
	}
}
