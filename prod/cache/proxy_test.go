package cache

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store"
)

// rig is a store, a cache before it, and clients of both.
type rig struct {
	t              *testing.T
	proxy          *Proxy
	front          *httptest.Server
	direct         *store.Store
	cached         *store.Store
	gets           atomic.Int64 // of objects, that reached the store
	mu             sync.Mutex
	first          func(w http.ResponseWriter, r *http.Request) bool // answers in the store's place
	now            atomic.Int64                                      // the cache's clock is ahead by this much
	upstreamClient aws.CredentialsProvider
}

func newRig(t *testing.T, change func(*Config)) *rig {
	t.Helper()
	g := &rig{t: t, upstreamClient: credentials.NewStaticCredentialsProvider("upstream", "its secret", "")}
	mem := s3mem.New()
	if err := mem.CreateBucket("bucket"); err != nil {
		t.Fatal(err)
	}
	fake := gofakes3.New(mem, gofakes3.WithLogger(gofakes3.DiscardLog())).Server()
	back := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && strings.Count(r.URL.Path, "/") > 1 {
			g.gets.Add(1)
		}
		g.mu.Lock()
		first := g.first
		g.mu.Unlock()
		if first == nil || !first(w, r) {
			fake.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(back.Close)
	c := Config{URL: back.URL, Buckets: []string{"bucket"}, Credentials: g.upstreamClient, Auditors: credentials.NewStaticCredentialsProvider("client", "secret", ""), Bytes: 1 << 20,
		Now: func() time.Time { return time.Now().Add(time.Duration(g.now.Load())) }, Log: slog.New(slog.DiscardHandler)}
	if change != nil {
		change(&c)
	}
	var err error
	if g.proxy, err = New(c); err != nil {
		t.Fatal(err)
	}
	g.front = httptest.NewServer(g.proxy)
	t.Cleanup(g.front.Close)
	g.direct, g.cached = storeAt(t, back.URL, "upstream", "its secret"), storeAt(t, g.front.URL, "client", "secret")
	return g
}

func storeAt(t *testing.T, url, id, secret string) *store.Store {
	t.Helper()
	e, err := store.Connect(store.Config{URL: url, AccessKey: id, SecretKey: secret})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	s, err := e.Store("std", store.Bucket{Name: "bucket"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (g *rig) answer(first func(w http.ResponseWriter, r *http.Request) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.first = first
}

func (g *rig) put(s *store.Store, key, val string) {
	g.t.Helper()
	body := &driver.Body{N: int64(len(val)), Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(val)) }}
	until := core.Ms(time.Now().UnixMilli()) + 20_000
	if r, err := s.Do(g.t.Context(), core.Create(core.Obj{Store: "std", Key: key}, nil, until), body); r.Outcome != core.OK {
		g.t.Fatal(r.Outcome, err)
	}
}

// read is all of an object, or what came instead.
func (g *rig) read(s *store.Store, key string, off, n int64) string {
	g.t.Helper()
	b, r, err := s.Open(g.t.Context(), key, off, n)
	if r.Outcome != core.OK {
		return r.Outcome.String()
	}
	defer func() { _ = b.Close() }()
	got, err2 := io.ReadAll(b)
	if err != nil || err2 != nil {
		g.t.Fatal(err, err2)
	}
	return string(got)
}

func (g *rig) reads(want string, s *store.Store, key string, off, n, gets int64) {
	g.t.Helper()
	before := g.gets.Load()
	if got := g.read(s, key, off, n); got != want {
		g.t.Errorf("%s at %d: %.60q, want %.60q", key, off, got, want)
	}
	if made := g.gets.Load() - before; made != gets {
		g.t.Errorf("%s at %d: %d reads of the store, want %d", key, off, made, gets)
	}
}

const odd = "data/b/é +~@%2F//x@1~2" // every way of escaping

func TestReadsThrough(t *testing.T) {
	g := newRig(t, nil)
	g.put(g.direct, odd, "0123456789")
	g.reads("456", g.cached, odd, 4, 3, 1)
	g.reads("0123456789", g.cached, odd, 0, -1, 0)
	g.reads("89", g.cached, odd, 8, 100, 0)
	g.reads("out-of-range", g.cached, odd, 10, 1, 0)
	for n, want := range map[int64]string{3: "789", 100: "0123456789"} {
		if r, err := g.cached.Do(t.Context(), core.ReadTail(core.Obj{Store: "std", Key: odd}, n), nil); r.Val != want || r.Size != 10 {
			t.Errorf("tail of %d: %q of %d, %v", n, r.Val, r.Size, err)
		}
	}
	if r, err := g.cached.Do(t.Context(), core.Stat(core.Obj{Store: "std", Key: odd}), nil); r.Outcome != core.OK || r.Size != 10 {
		t.Errorf("stat: %+v, %v", r, err)
	}
	if n := g.gets.Load(); n != 1 {
		t.Errorf("%d reads of the store", n)
	}
	for range 2 { // that something is not there is nobody's to remember
		g.reads("absent", g.cached, "data/none", 0, -1, 1)
	}
	g.put(g.direct, "data/none", "it is now")
	g.reads("it is now", g.cached, "data/none", 0, -1, 1)
	g.put(g.direct, "empty", "")
	g.reads("", g.cached, "empty", 0, -1, 1)
	g.reads("out-of-range", g.cached, "empty", 0, 5, 0)
	if s := g.proxy.Stats(); s.Hits != 7 || s.Misses != 5 || s.Entries != 3 {
		t.Errorf("%+v", s)
	}
	g.now.Store(int64(11 * time.Minute)) // a copy's life is over
	g.reads("0123456789", g.cached, odd, 0, -1, 1)
}

func TestLargeObjectsPassThrough(t *testing.T) {
	g := newRig(t, nil)
	large := strings.Repeat("x", 300<<10)
	g.put(g.direct, "large", large)
	g.reads("xx", g.cached, "large", 5, 2, 2) // the first learns how large it is
	g.reads("xx", g.cached, "large", 5, 2, 1)
	g.reads(large, g.cached, "large", 0, -1, 1)
	if s := g.proxy.Stats(); s.Bytes > 2000 || s.Passed < 3 {
		t.Errorf("%+v", s)
	}
}

func TestOneReadForAllWhoWait(t *testing.T) {
	g := newRig(t, nil)
	g.put(g.direct, "k", "val")
	gate := make(chan struct{})
	g.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet {
			<-gate
		}
		return false
	})
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if got := g.read(g.cached, "k", 1, 1); got != "a" {
				t.Errorf("%q", got)
			}
		})
	}
	for waiting := 0; waiting < 20; time.Sleep(time.Millisecond) {
		g.proxy.memory.mu.Lock()
		if f := g.proxy.memory.fetches["bucket/k"]; f != nil {
			waiting = f.waiters
		}
		g.proxy.memory.mu.Unlock()
	}
	close(gate)
	wg.Wait()
	if n := g.gets.Load(); n != 1 {
		t.Errorf("%d reads of the store", n)
	}
}

// Whoever does not have the key pair gets nothing, and what was signed is what is
// done.
func TestOnlySignedRequests(t *testing.T) {
	g := newRig(t, nil)
	g.put(g.direct, "k", "val")
	for _, c := range []struct{ id, secret string }{{"other", "secret"}, {"client", "wrong"}, {"upstream", "its secret"}} {
		if got := g.read(storeAt(t, g.front.URL, c.id, c.secret), "k", 0, -1); got != "refused" {
			t.Errorf("%s: %s", c.id, got)
		}
	}
	if resp, err := http.Get(g.front.URL + "/bucket/k"); err != nil || resp.StatusCode != 403 {
		t.Error(resp, err)
	}
	tampered := 0
	for _, change := range []func(*http.Request){
		func(r *http.Request) { r.URL.Path = "/bucket/other" },
		func(r *http.Request) { r.Header.Set("X-Amz-Copy-Source", "bucket/k") },
		func(r *http.Request) { r.Header.Set("Range", "bytes=0-0") },
		func(r *http.Request) { r.URL.RawQuery += "&acl" },
		func(r *http.Request) { r.Method = http.MethodDelete },
	} {
		e, err := store.Connect(store.Config{URL: g.front.URL, AccessKey: "client", SecretKey: "secret", Transport: changing{change, &tampered}})
		if err != nil {
			t.Fatal(err)
		}
		s, _ := e.Store("std", store.Bucket{Name: "bucket"})
		if got := g.read(s, "k", 1, 2); got != "refused" {
			t.Errorf("%s", got)
		}
		e.Close()
	}
	if tampered != 5 {
		t.Errorf("%d requests were changed", tampered)
	}
	g.reads("val", g.direct, "k", 0, -1, 1)
	g.now.Store(int64(time.Hour))
	if got := g.read(g.cached, "k", 0, -1); got != "refused" {
		t.Errorf("signed an hour ago: %s", got)
	}
}

type changing struct {
	change func(*http.Request)
	n      *int
}

func (c changing) RoundTrip(r *http.Request) (*http.Response, error) {
	*c.n++
	c.change(r)
	return http.DefaultTransport.RoundTrip(r)
}

func TestAStoreThatIsDown(t *testing.T) {
	g := newRig(t, nil)
	g.put(g.direct, "k", "val")
	g.reads("val", g.cached, "k", 0, -1, 1)
	g.answer(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	g.reads("val", g.cached, "k", 0, -1, 0)
	if r, _ := g.cached.Delete(t.Context(), []string{"k"}); r[0].Outcome != core.Unknown {
		t.Error(r)
	}
	if got := g.read(g.cached, "k", 0, -1); got != "unknown" {
		t.Error(got)
	}
	g.answer(nil)
	g.reads("val", g.cached, "k", 0, -1, 1) // its delete may yet happen
	g.reads("val", g.cached, "k", 0, -1, 1)
}

func TestASuccessWithoutAnObjectIsNotKept(t *testing.T) {
	g := newRig(t, nil)
	g.put(g.direct, "data/a", "first")
	g.put(g.direct, "data/b", "second")
	if got := g.read(g.cached, "data/a", 0, 3); got != "fir" {
		t.Fatal(got)
	}
	var failed atomic.Bool
	g.answer(func(http.ResponseWriter, *http.Request) bool { return !failed.Swap(true) })
	if got := g.read(g.cached, "data/b", 0, 3); got != "sec" {
		t.Errorf("after an empty answer with status 200, a read gets %q", got)
	}
}

func TestNewRefuses(t *testing.T) {
	ok := Config{URL: "http://127.0.0.1:1", Buckets: []string{"b"}, Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""), Bytes: 1 << 20}
	if _, err := New(ok); err != nil {
		t.Fatal(err)
	}
	for says, change := range map[string]func(*Config){
		"is no address of an S3 endpoint": func(c *Config) { c.URL = "127.0.0.1:1" },
		"no credentials":                  func(c *Config) { c.Credentials = nil },
		"no bucket given":                 func(c *Config) { c.Buckets = nil },
		"at least 1 MiB":                  func(c *Config) { c.Bytes = 1000 },
	} {
		c := ok
		change(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
}

func TestTheCacheConnectsAsOtherProcessesDo(t *testing.T) {
	to := newRig(t, nil).proxy.http.(*http.Transport)
	if to.Proxy != nil || to.IdleConnTimeout != 4*time.Second {
		t.Errorf("uses the environment's proxy: %v; keeps idle connections for %v", to.Proxy != nil, to.IdleConnTimeout)
	}
}
