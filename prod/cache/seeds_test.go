package cache

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// Clients read and delete through a cache with room for a few objects, while the store fails and clients stall or
// leave. A read gets what the store would answer, and a delete that was answered leaves no copy.
func TestSeedsOfTheObjectCache(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage)
		watch := steptest.NewWatch(c, s.proxy, "Proxy.hits", "Proxy.misses", "Proxy.passed", "Proxy.deletes")
		c.Step("read", 10, s.read)
		c.Pauses(5, time.Millisecond, 3*time.Millisecond, time.Second, fillWithin, seedLife)
		c.Step("create", 3, s.create)
		c.Step("delete", 2, s.delete)
		c.Faults(3, "store", "store GET", "store DELETE", "store POST")
		c.Delays(1, "client")
		c.Step("cut off a body", 1, func() { s.cutsOff = true })
		c.Run(s.checkMemory)
		time.Sleep(fillWithin)
		c.Locked(func() {
			s.checkMemory()
			for i := range len(s.objects) { // That empties the cache.
				s.request(newRequest(http.MethodDelete, fmt.Sprint(i), nil), 24*time.Hour, func(*httptest.ResponseRecorder) {})
			}
		})
		c.AwaitClients()
		watch.CheckAsNew(s.proxy)
	}))
}

const seedLife = 2 * time.Minute

var seedPair = credentials.NewStaticCredentialsProvider("id", "secret", "")

// seed is also the proxy's transport, and the store behind it.
type seed struct {
	*steptest.Case
	proxy   *Proxy
	objects map[string]*storedObject
	cutsOff bool // the next whole object
}

type storedObject struct {
	key, text string
	deleted   time.Time
	evicted   bool // the cache has said that it is deleted
}

func newSeed(c *steptest.Case, coverage *steptest.Coverage) *seed {
	s := &seed{Case: c, objects: map[string]*storedObject{}}
	c.Recovery = 10 * time.Second
	c.Latency = steptest.Pick(c, "latency", 0, time.Millisecond)
	config := Config{
		URL: "http://store.invalid", Transport: s, Buckets: []string{"bucket"}, Credentials: seedPair,
		Bytes: 1 << 20, Object: steptest.Pick[int64](c, "largest object", 1000, 100), Life: steptest.Pick(c, "life", seedLife, time.Second),
		Region: steptest.Pick(c, "region", "", "r"), Now: time.Now, Log: c.Logger(),
	}
	// The size is drawn below its minimum, and TestSeedsOfRights has the clients and the prefix.
	steptest.Options(coverage, c, &config, "URL", "RootCAs", "Bytes", "Auditors", "Readers", "Prefix")
	var err error
	s.proxy, err = New(config)
	if err != nil {
		c.Fatal(err)
	}
	s.proxy.memory.max = steptest.Pick[int64](c, "memory", 1<<20, 2500, 1000)
	s.create()
	return s
}

func (s *seed) create() {
	key := fmt.Sprint(len(s.objects))
	s.objects[key] = &storedObject{key: key, text: strings.Repeat(key+"abcdefg", steptest.Pick(s.Case, "size", 1, 80, 200))}
}

func (s *seed) pick() *storedObject {
	return s.objects[fmt.Sprint(max(len(s.objects)-1-s.Below("age", 4), 0))]
}

func (o *storedObject) remove() {
	if o.deleted.IsZero() {
		o.deleted = time.Now()
	}
}

func (o *storedObject) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain")
	w.Header().Set("X-Amz-Id-2", "of one request")
	w.Header().Set("X-Amz-Checksum-Crc32c", "of one range")
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(o.text))
}

func (s *seed) RoundTrip(r *http.Request) (*http.Response, error) {
	return steptest.Call(r.Context(), s.Case, "store "+r.Method, func() *http.Response {
		w := httptest.NewRecorder()
		switch o := s.objects[path.Base(r.URL.Path)]; {
		case r.Method == http.MethodPost:
			var asked deletion
			if err := xml.NewDecoder(r.Body).Decode(&asked); err != nil {
				s.Error(err)
			}
			for _, o := range asked.Objects {
				s.objects[o.Key].remove()
			}
			w.Body.WriteString("<DeleteResult/>")
		case r.Method == http.MethodDelete:
			o.remove()
			w.WriteHeader(http.StatusNoContent)
		case !o.deleted.IsZero():
			w.WriteHeader(http.StatusNotFound)
		default:
			o.serve(w, r)
			if s.cutsOff && r.UserAgent() == "" { // The cache reads for itself.
				s.cutsOff = false
				s.Disturb()
				w.Body.Truncate(1)
			}
		}
		return w.Result()
	})
}

// slowClient may stall while it is answered.
type slowClient struct {
	http.ResponseWriter
	stall func()
}

func (w slowClient) Write(b []byte) (int, error) {
	w.stall()
	return w.ResponseWriter.Write(b)
}

func (s *seed) drawPatience() time.Duration {
	return steptest.Pick(s.Case, "patience", 24*time.Hour, 24*time.Hour, 2*time.Millisecond)
}

// request has the answer judged, unless the client has left.
func (s *seed) request(r *http.Request, patience time.Duration, judge func(*httptest.ResponseRecorder)) {
	began := time.Now()
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	r.Header.Set("User-Agent", "client")
	if err := (&signature{region: "r", date: began, hash: "UNSIGNED-PAYLOAD"}).resign(s.Context(), r, seedPair.Value); err != nil {
		s.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	s.Go(func() {
		defer cancel()
		w := httptest.NewRecorder()
		s.proxy.ServeHTTP(slowClient{w, func() { s.Delay(ctx, "client") }}, r.WithContext(ctx))
		s.Lock()
		defer s.Unlock()
		if ctx.Err() == nil && (w.Code != http.StatusBadGateway || !s.DisturbedSince(began.Add(-2*s.Latency))) {
			judge(w)
		}
	})
}

func newRequest(method, key string, body io.Reader) *http.Request {
	return httptest.NewRequest(method, "http://cache.invalid/bucket/"+key, body)
}

func (s *seed) read() {
	o, want := s.pick(), httptest.NewRecorder()
	r := newRequest(steptest.Pick(s.Case, "method", "GET", "GET", "GET", "HEAD"), o.key, nil)
	span := steptest.Pick(s.Case, "range", "", "0-0", "2-5", "7-", "8-", "3-9999", "-3", "-9999", "5", "x-", "5-2")
	if span != "" {
		r.Header.Set("Range", steptest.Pick(s.Case, "unit", "bytes=", "bytes=", "bytes=", "")+span)
	}
	r.Header.Set(steptest.Pick(s.Case, "header", "Accept", "Accept", "Accept", "If-None-Match", "X-Amz-Request-Payer", "Accept"), "*")
	o.serve(want, r)
	isGone := o.evicted || !o.deleted.IsZero() && time.Since(o.deleted) > fillWithin+seedLife
	s.request(r, s.drawPatience(), func(got *httptest.ResponseRecorder) {
		switch {
		case got.Code == http.StatusNotFound && !o.deleted.IsZero():
		case got.Header().Get(cacheHeader) == "hit" && got.Header().Get("X-Amz-Id-2")+got.Header().Get("X-Amz-Checksum-Crc32c") != "":
			s.Errorf("a read gets the headers of another: %v", got.Header())
		case isGone:
			s.Errorf("object %s is deleted, and a read gets %d (%s)", o.key, got.Code, got.Header().Get(cacheHeader))
		case got.Code != want.Code || got.Header().Get("Content-Range") != want.Header().Get("Content-Range") ||
			got.Code/100 == 2 && got.Body.String() != want.Body.String():
			s.Errorf("bytes %q of object %s: %d %.200q, want %d %.200q", span, o.key, got.Code, got.Body, want.Code, want.Body)
		}
	})
}

func (s *seed) delete() {
	objects := []*storedObject{s.pick()}
	r := newRequest(http.MethodDelete, objects[0].key, nil)
	switch steptest.Pick(s.Case, "how", "alone", "with another", "past the cache") {
	case "with another":
		const body = "<Delete><Quiet>true</Quiet><Object><Key>%s</Key></Object><Object><Key>%s</Key></Object></Delete>"
		objects = append(objects, s.pick())
		r = newRequest(http.MethodPost, "?delete", strings.NewReader(fmt.Sprintf(body, objects[0].key, objects[1].key)))
	case "past the cache":
		objects[0].remove()
		return
	}
	s.request(r, s.drawPatience(), func(got *httptest.ResponseRecorder) {
		for _, o := range objects {
			o.evicted = true
			if got.Code/100 != 2 || o.deleted.IsZero() {
				s.Errorf("the delete of object %s gets %d %q; deleted: %v", o.key, got.Code, got.Body, o.deleted)
			}
		}
	})
}

func (s *seed) checkMemory() {
	m := s.proxy.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	var held int64
	for key, e := range m.entries {
		held += e.cost
		if int64(len(e.body)) > min(e.cost, s.proxy.maxObject) || !e.bypass && s.objects[path.Base(key)].evicted {
			s.Fatalf("the cache keeps %d bytes of %s, which is too large or deleted", len(e.body), key)
		}
	}
	if held > m.used || m.used > m.max || m.recency.Len() != len(m.entries) {
		s.Fatalf("a cache of %d bytes holds %d and counts %d", m.max, held, m.used)
	}
}
