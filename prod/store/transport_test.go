package store

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"google.golang.org/grpc/test/bufconn"

	"nova/core"
	"nova/core/format"
)

var owner = format.Cluster{ID: NewID(), Name: "owner"}

// ownersBucket serves a bucket of owner's.
func ownersBucket(t *testing.T) http.Handler {
	t.Helper()
	b := s3mem.New()
	if err := b.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	h := gofakes3.New(b, gofakes3.WithLogger(gofakes3.DiscardLog())).Server()
	plain := httptest.NewServer(h)
	defer plain.Close()
	s := storeAt(t, Config{URL: plain.URL})
	if err := s.WriteCluster(t.Context(), owner, format.Newest()); err != nil {
		t.Fatal(err)
	}
	s.e.Close()
	return h
}

func storeAt(t *testing.T, c Config) *Store {
	t.Helper()
	c.AccessKey, c.SecretKey = "a", "s"
	e, err := Connect(c)
	if err != nil {
		t.Fatal(err)
	}
	s, err := e.Store("st", Bucket{Name: "bucket"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Over TLS as well, a connection first shows the cluster's object; and the server its
// certificate.
//
// Spec B4.
func TestTheGuardOverTLS(t *testing.T) {
	bucket := ownersBucket(t)
	var asked atomic.Bool
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !asked.Swap(true) && !strings.HasSuffix(r.URL.Path, "/nova/cluster") {
			t.Errorf("the first request is for %s, want the cluster's object", r.URL.Path)
		}
		bucket.ServeHTTP(w, r)
	}))
	srv.EnableHTTP2 = true
	srv.StartTLS()
	defer srv.Close()
	for _, trusted := range []bool{false, true} {
		s := storeAt(t, Config{URL: srv.URL, Cluster: owner})
		want := core.Unknown
		if trusted {
			pool := x509.NewCertPool()
			pool.AddCert(srv.Certificate())
			s.e.tls = &tls.Config{RootCAs: pool}
			want = core.Absent
		}
		if r, err := s.Do(t.Context(), core.Stat(core.Obj{Store: "st", Key: "k"}), nil); r.Outcome != want {
			t.Errorf("trusted=%v: %v, %v", trusted, r.Outcome, err)
		}
		s.e.Close()
	}
}

// pipes is a listener in memory.
type pipes struct{ *bufconn.Listener }

func newPipes() pipes { return pipes{bufconn.Listen(64 << 10)} }

func (p pipes) dial(ctx context.Context, _, _ string) (net.Conn, error) { return p.DialContext(ctx) }

// A store works where time is simulated, over connections that are none, and leaves no
// goroutine behind: one that was left would end this test with a panic.
func TestAStoreInSimulatedTime(t *testing.T) {
	h := ownersBucket(t)
	synctest.Test(t, func(t *testing.T) {
		net := newPipes()
		var hangs atomic.Bool
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if hangs.Load() {
				<-r.Context().Done()
				return
			}
			h.ServeHTTP(w, r)
		})}
		go func() { _ = srv.Serve(net) }()
		s := storeAt(t, Config{URL: "http://store", Cluster: owner, Dial: net.dial})
		ask := func(want core.Outcome) time.Duration {
			t.Helper()
			began := time.Now()
			if r, err := s.Do(t.Context(), core.Stat(core.Obj{Store: "st", Key: "k"}), nil); r.Outcome != want {
				t.Errorf("%v, not %v: %v", r.Outcome, want, err)
			}
			return time.Since(began)
		}
		if took := ask(core.Absent); took != 0 {
			t.Errorf("an answer that came at once took %v", took)
		}
		time.Sleep(time.Minute) // no connection idles so long
		hangs.Store(true)
		if took := ask(core.Unknown); took != lookWithin {
			t.Errorf("a look at a store that hangs took %v", took)
		}
		hangs.Store(false)
		ask(core.Absent)
		s.e.Close()
		_ = srv.Close()
	})
}

// S3 may close a connection after five idle seconds, and a write that meets this is undecided.
func TestIdleConnectionsEndAfterFourSeconds(t *testing.T) {
	h := ownersBucket(t)
	synctest.Test(t, func(t *testing.T) {
		door := newPipes()
		var closed atomic.Bool
		srv := &http.Server{Handler: h, ConnState: func(_ net.Conn, s http.ConnState) { closed.Store(s == http.StateClosed) }}
		go func() { _ = srv.Serve(door) }()
		s := storeAt(t, Config{URL: "http://store", Cluster: owner, Dial: door.dial})
		if r, err := s.Do(t.Context(), core.Stat(core.Obj{Store: "st", Key: "k"}), nil); r.Outcome != core.Absent {
			t.Errorf("%v: %v", r.Outcome, err)
		}
		if time.Sleep(3900 * time.Millisecond); closed.Load() {
			t.Error("the connection has ended before four seconds")
		}
		if time.Sleep(200 * time.Millisecond); !closed.Load() {
			t.Error("the connection is open after four seconds")
		}
		s.e.Close()
		_ = srv.Close()
	})
}
