package client_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/memstores"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// rebooting is a server with the stream s, in simulated time.
type rebooting struct {
	t        *testing.T
	api      http.Handler
	listener atomic.Pointer[memstores.Listener] // nil: it is down
	stop     func()
}

func withRebooting(t *testing.T, test func(*testing.T, *rebooting)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rebooting{t: t, api: api.New(api.Config{Service: memory.New(basin)})}
		r.start()
		defer func() { r.stop() }()
		if err := r.stream().Create(t.Context(), s2.StreamConfig{}); err != nil {
			t.Fatal(err)
		}
		test(t, r)
	})
}

func (r *rebooting) start() {
	ctx, cancel := context.WithCancel(r.t.Context())
	listener := memstores.NewListener(nil)
	var serving sync.WaitGroup
	serving.Go(func() { memstores.Serve(ctx, listener, r.api) })
	r.listener.Store(listener)
	r.stop = func() { r.listener.Store(nil); cancel(); serving.Wait() }
}

func (r *rebooting) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if listener := r.listener.Load(); listener != nil {
		return listener.Dial(ctx, nil)
	}
	return nil, syscall.ECONNREFUSED
}

func (r *rebooting) stream(options ...client.Option) *client.Stream {
	over := &http.Transport{DialContext: r.dial}
	return connect(r.t, "server.invalid", append(options, client.Over(over))...).Stream(basin, "s")
}

func TestAnIdleWriterKeepsItsPatienceForTheNextRestart(t *testing.T) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		var waits atomic.Int64
		w := r.stream(client.OnWait(func(error, time.Duration) { waits.Add(1) })).Writer(t.Context())
		for _, body := range numbers(0, 2) { // The first comes before the server has ever answered.
			r.stop()
			time.Sleep(time.Hour)
			_ = w.Add(client.Text(body)) // Flush has the error.
			time.Sleep(15 * time.Second)
			r.start()
			if err := w.Flush(); err != nil || waits.Swap(0) == 0 {
				t.Fatalf("record %s: %v", body, err)
			}
		}
		if err := w.Close(); err != nil || !slices.Equal(bodies(t, r.stream()), numbers(0, 2)) {
			t.Errorf("%q, %v", bodies(t, r.stream()), err)
		}
	})
}
