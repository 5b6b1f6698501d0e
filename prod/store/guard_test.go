package store_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"google.golang.org/grpc/test/bufconn"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
	"nova/prod/store"
)

var (
	mine   = format.Cluster{ID: store.NewID(), Name: "mine", Made: "today", By: "me"}
	theirs = format.Cluster{ID: store.NewID(), Name: "theirs", Made: "today", By: "them"}
)

// shop is an S3 server with one bucket, which may be taken away and put back while
// connections stand.
type shop struct {
	*httptest.Server
	full, bare http.Handler // the bucket with what was written, and an empty one
	empty      atomic.Bool
	looks      atomic.Int64 // at the cluster's object
	sdkGets    atomic.Int64 // that passed the SDK's middleware

	mu    sync.Mutex
	other []string // requests for anything else
}

func newShop(t *testing.T, owners ...format.Cluster) *shop {
	t.Helper()
	bucket := func() http.Handler {
		b := s3mem.New()
		if err := b.CreateBucket("bucket"); err != nil {
			t.Fatal(err)
		}
		return gofakes3.New(b, gofakes3.WithLogger(gofakes3.DiscardLog())).Server()
	}
	s := &shop{full: bucket(), bare: bucket()}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get("Amz-Sdk-Invocation-Id") != "" {
			s.sdkGets.Add(1)
		}
		if strings.HasSuffix(r.URL.Path, "/nova/cluster") {
			s.looks.Add(1)
		} else {
			s.mu.Lock()
			s.other = append(s.other, r.Method+" "+r.URL.Path)
			s.mu.Unlock()
		}
		if s.empty.Load() {
			s.bare.ServeHTTP(w, r)
		} else {
			s.full.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	for _, c := range owners {
		if err := at(t, s.URL, nil, false).WriteCluster(t.Context(), c, format.Newest()); err != nil {
			t.Fatal(err)
		}
	}
	s.requests()
	return s
}

// requests is what was asked for since the last call, but for looks.
func (s *shop) requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.other
	s.other = nil
	return all
}

// lines is a log that a test reads.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// saying counts the lines with a text.
func (l *lines) saying(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// forward is a port that leads to one server or another.
type forward struct {
	mu    sync.Mutex
	to    string
	conns []net.Conn
}

func (f *forward) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c, err := (&net.Dialer{}).DialContext(ctx, network, f.to)
	if err == nil {
		f.conns = append(f.conns, c)
	}
	return c, err
}

// leadElsewhere leads the port elsewhere, and cuts what led to the old place.
func (f *forward) leadElsewhere(to *shop) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.to = to.Listener.Addr().String()
	for _, c := range f.conns {
		_ = c.Close()
	}
	f.conns = nil
}

// ownedStore is a store of mine, and what its guard logs.
func ownedStore(t *testing.T, url string, dial func(context.Context, string, string) (net.Conn, error)) (*store.Store, *lines) {
	t.Helper()
	log := &lines{}
	e, err := store.Connect(store.Config{URL: url, AccessKey: "a", SecretKey: "s", Cluster: mine, Dial: dial, Log: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	s, err := e.Store("st", store.Bucket{Name: "bucket"})
	if err != nil {
		t.Fatal(err)
	}
	return s, log
}

// what a wrong store may be asked without harm, and what each is answered by the right
// one.
func harmless() map[string]func(context.Context, *store.Store) (core.Outcome, error) {
	here, gone := core.Obj{Store: "st", Key: "here"}, core.Obj{Store: "st", Key: "gone"}
	do := func(op core.Op) func(context.Context, *store.Store) (core.Outcome, error) {
		return func(ctx context.Context, s *store.Store) (core.Outcome, error) {
			r, err := s.Do(ctx, op, nil)
			return r.Outcome, err
		}
	}
	return map[string]func(context.Context, *store.Store) (core.Outcome, error){
		"stat": do(core.Stat(here)), "read": do(core.ReadRange(here, 0, 3)), "read the tail": do(core.ReadTail(here, 3)),
		"list": do(core.List("st", "", "", 10)), "list uploads": do(core.ListUploads(here)), "delete": do(core.Delete(gone)),
		"delete many": func(ctx context.Context, s *store.Store) (core.Outcome, error) {
			r, err := s.Delete(ctx, []string{"gone", "gone too"})
			return max(r[0].Outcome, r[1].Outcome), err
		},
		"fetch": func(ctx context.Context, s *store.Store) (core.Outcome, error) {
			b, r, err := s.Open(ctx, "here", 0, -1)
			if b != nil {
				_ = b.Close()
			}
			return r.Outcome, err
		},
		"list all uploads": func(ctx context.Context, s *store.Store) (core.Outcome, error) {
			if _, err := s.Uploads(ctx, func(core.Item) {}); err != nil {
				return core.Unknown, err
			}
			return core.OK, nil
		},
	}
}

// Spec B4: A port leads to another server for a while. Nothing but a look at the
// cluster's object reaches that server, and every answer is Unknown until the port leads
// home
func TestNoRequestReachesAWrongStore(t *testing.T) {
	home := newShop(t, mine)
	for name, away := range map[string]*shop{"empty": newShop(t), "another cluster's": newShop(t, theirs)} {
		t.Run(name, func(t *testing.T) {
			port := &forward{to: home.Listener.Addr().String()}
			s, log := ownedStore(t, home.URL, port.dial)
			put(t, s, "here", "val")
			port.leadElsewhere(away)
			for range 2 {
				for what, ask := range harmless() {
					if o, err := ask(t.Context(), s); o != core.Unknown || err == nil {
						t.Errorf("%s: %v, %v", what, o, err)
					}
				}
				r, err := s.Do(t.Context(), core.Create(core.Obj{Store: "st", Key: "new"}, nil, soon()), body("val"))
				if r.Outcome != core.Unknown || !strings.Contains(fmt.Sprint(err), `does not belong to cluster "mine"`) {
					t.Errorf("create: %v, %v", r.Outcome, err)
				}
			}
			if got := away.requests(); len(got) > 0 || away.looks.Load() == 0 {
				t.Errorf("%d looks, and the wrong store was asked for %q", away.looks.Load(), got)
			}
			port.leadElsewhere(home)
			for what, ask := range harmless() {
				if o, err := ask(t.Context(), s); o != core.OK || err != nil {
					t.Errorf("home again: %s: %v, %v", what, o, err)
				}
			}
			if wrong, right := log.saying("treated as down"), log.saying("the cluster's again"); wrong != 1 || right != 1 {
				t.Errorf("%d lines say that the store is wrong, %d that it is right again:\n%s", wrong, right, &log.text)
			}
			if rs, err := s.Delete(t.Context(), []string{"here"}); rs[0].Outcome != core.OK {
				t.Error(rs, err)
			}
		})
	}
}

// Spec B5: The server loses its bucket under standing connections. What is not there any
// more is not believed to be absent, by anybody who asks, and few looks serve all
func TestABucketGoesUnderStandingConnections(t *testing.T) {
	home := newShop(t, mine)
	synctest.Test(t, func(t *testing.T) { loseBucketUnderConnections(t, home) })
}

// In simulated time the first round makes all connections. A later one would add a look of its own.
func loseBucketUnderConnections(t *testing.T, home *shop) {
	listener := bufconn.Listen(64 << 10)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Millisecond)
		home.Config.Handler.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(listener) }()
	defer func() { must(t, server.Shutdown(t.Context())) }()
	s, log := ownedStore(t, home.URL, func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.DialContext(ctx) })
	put(t, s, "here", "val")
	const askers = 50
	everybody := func(want core.Outcome) {
		t.Helper()
		var wg sync.WaitGroup
		for range askers {
			wg.Go(func() {
				if r, err := s.Do(t.Context(), core.Stat(core.Obj{Store: "st", Key: "gone"}), nil); r.Outcome != want {
					t.Errorf("%v, not %v: %v", r.Outcome, want, err)
				}
			})
		}
		wg.Wait()
	}
	everybody(core.Absent) // and every connection stands
	before := home.looks.Load()
	everybody(core.Absent)
	if n := home.looks.Load() - before; n > askers/5 {
		t.Errorf("%d looks for %d answers", n, askers)
	}
	for what, ask := range harmless() {
		home.empty.Store(false)
		if o, err := ask(t.Context(), s); o != core.OK {
			t.Errorf("%s: %v, %v", what, o, err)
		}
		home.empty.Store(true)
		if o, err := ask(t.Context(), s); o != core.Unknown || err == nil {
			t.Errorf("%s, and the bucket is gone: %v, %v", what, o, err)
		}
	}
	everybody(core.Unknown)
	if r, _ := s.Do(t.Context(), core.Create(core.Obj{Store: "st", Key: "new"}, nil, soon()), body("val")); r.Outcome != core.Unknown {
		t.Error("a create went to a store that is known to be wrong:", r.Outcome)
	}
	home.empty.Store(false)
	everybody(core.Absent)
	if wrong, right := log.saying("treated as down"), log.saying("the cluster's again"); wrong != len(harmless()) || right != wrong {
		t.Errorf("the bucket went %d times: %d lines say so, %d that it is back", len(harmless()), wrong, right)
	}
}

// Spec B5.
//
// A bucket comes back between an answer and the look that follows it. The answer was the
// empty bucket's: nobody believes it, although the look finds all well.
func TestABucketComesBackBeforeTheLook(t *testing.T) {
	home := newShop(t, mine)
	const askers = 20
	var connected, answered sync.WaitGroup
	var gone atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch look := strings.HasSuffix(r.URL.Path, "/nova/cluster"); {
		case !gone.Load():
			if !look && r.Method == http.MethodGet {
				connected.Done()
				connected.Wait()
			}
			home.full.ServeHTTP(w, r)
		case look:
			answered.Wait()
			home.bare.ServeHTTP(w, r)
			gone.Store(false)
		default:
			home.bare.ServeHTTP(w, r)
			answered.Done()
		}
	}))
	t.Cleanup(front.Close)
	s, _ := ownedStore(t, front.URL, nil)
	ask := func(want core.Outcome) {
		t.Helper()
		var all sync.WaitGroup
		for range askers {
			all.Go(func() {
				if r, err := s.Do(t.Context(), core.ReadTail(core.Obj{Store: "st", Key: "here"}, 3), nil); r.Outcome != want {
					t.Errorf("%v, not %v: %v", r.Outcome, want, err)
				}
			})
		}
		all.Wait()
	}
	put(t, s, "here", "val")
	connected.Add(askers)
	ask(core.OK) // each over a connection of its own, which stands
	answered.Add(askers)
	gone.Store(true)
	ask(core.Unknown)
	connected.Add(askers)
	ask(core.OK)
}

// The source of a copy is missing in a bucket that has gone: that is no proof that it
// is missing.
func TestASourceIsNotMissingInAWrongStore(t *testing.T) {
	for _, gone := range []bool{false, true} {
		var empty atomic.Bool
		home := newShop(t, mine)
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Header.Get("X-Amz-Copy-Source") != "":
				empty.Store(gone)
				problem(w, r, http.StatusNotFound, "NoSuchKey")
			case empty.Load():
				problem(w, r, http.StatusNotFound, "NoSuchKey")
			default:
				home.full.ServeHTTP(w, r)
			}
		}))
		t.Cleanup(front.Close)
		s, _ := ownedStore(t, front.URL, nil)
		want := driver.SourceAbsent
		if gone {
			want = driver.SourceUnavailable
		}
		if r, err := s.Do(t.Context(), core.CopyPart(obj, "u", 1, source, soon()), nil); r.Outcome != core.Refused || r.Val != want {
			t.Errorf("gone=%v: %v %q, %v", gone, r.Outcome, r.Val, err)
		}
	}
}

// A server that closes each connection after one answer cannot be used, and the error
// says why.
func TestAServerThatKeepsNoConnection(t *testing.T) {
	home := newShop(t, mine)
	home.Config.SetKeepAlivesEnabled(false)
	s, _ := ownedStore(t, home.URL, nil)
	r, err := s.Do(t.Context(), core.Stat(obj), nil)
	if r.Outcome != core.Unknown || !strings.Contains(fmt.Sprint(err), "keep connections alive") {
		t.Error(r.Outcome, err)
	}
}

// Two clusters use one bucket: each lists, reads and deletes only its own keys.
func TestClustersShareABucket(t *testing.T) {
	home := newShop(t, mine, theirs)
	a, _ := ownedStore(t, home.URL, nil)
	put(t, a, "k/1", "mine")
	plain := at(t, home.URL, nil, false)
	put(t, plain, theirs.ID+"/k/1", "theirs")
	put(t, plain, theirs.ID+"/k/2", "theirs")
	if r := do(t, a, core.List("st", "k/", "", 10), nil, core.OK); len(r.Items) != 1 || r.Items[0].Key != "k/1" {
		t.Errorf("%+v", r.Items)
	}
	if r := do(t, a, core.List("st", "k/", "k/1", 10), nil, core.OK); len(r.Items) != 0 {
		t.Errorf("after the last: %+v", r.Items)
	}
	do(t, a, core.Stat(core.Obj{Store: "st", Key: "k/2"}), nil, core.Absent)
	do(t, a, core.Delete(core.Obj{Store: "st", Key: "k/1"}), nil, core.OK)
	do(t, plain, core.Stat(core.Obj{Store: "st", Key: theirs.ID + "/k/1"}), nil, core.OK)
	all, err := a.Clusters(t.Context())
	if err != nil || len(all) != 2 || all[0] != mine || all[1] != theirs {
		t.Errorf("%v, %v", all, err)
	}
}
