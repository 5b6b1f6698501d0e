package fleet

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// The latency that the proxy adds to each request.
const (
	WriteLatency = 30 * time.Millisecond
	ReadLatency  = 15 * time.Millisecond
)

// Requests counts S3 requests by kind. A kind is a verb (GET, HEAD, LIST, PUT, PART, POST, DELETE)
// and what it addresses (slot, settled, other), such as "GET slot". The request that completes a
// multipart upload counts as a PUT.
type Requests map[string]int64

// Sum adds up the kinds that begin with a prefix.
func (r Requests) Sum(prefix string) (n int64) {
	for kind, count := range r {
		if strings.HasPrefix(kind, prefix) {
			n += count
		}
	}
	return n
}

func (r Requests) String() string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(r)) {
		parts = append(parts, fmt.Sprint(kind, " ", r[kind]))
	}
	return strings.Join(parts, ", ")
}

func kindOf(r *http.Request) string {
	verb, query := r.Method, r.URL.Query()
	switch {
	case verb == http.MethodGet && (query.Has("list-type") || query.Has("uploads")):
		verb = "LIST"
	case verb == http.MethodPost && query.Has("delete"):
		verb = http.MethodDelete
	case verb == http.MethodPost && query.Has("uploadId"):
		verb = http.MethodPut
	case query.Has("partNumber"):
		verb = "PART"
	}
	switch {
	case strings.Contains(r.URL.Path, "/chain/"):
		return verb + " slot"
	case strings.Contains(r.URL.Path, "/data/"):
		return verb + " settled"
	}
	return verb + " other"
}

// proxy delays and counts the S3 requests of one process.
type proxy struct {
	url          string
	readLatency  time.Duration
	writeLatency time.Duration
	sigma        float64 // of the logarithm of a latency
	forward      httputil.ReverseProxy
	store        http.Handler // replaces forward, unless it is nil
	cutOff       *sync.Map

	mu        sync.Mutex
	counts    Requests
	stallNext *regexp.Regexp       // of the method and the path
	hold      func(request string) // see Gather; or nil
}

func (f *Fleet) startProxy() *proxy {
	target, err := url.Parse(f.s3.URL)
	must(f.tb, err)
	p := &proxy{cutOff: &f.cutOff, readLatency: cmp.Or(f.config.ReadLatency, ReadLatency), counts: Requests{}, forward: httputil.ReverseProxy{
		// The Host header is signed, so it stays.
		Rewrite:    func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host },
		Transport:  &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true},
		BufferPool: &buffers{},
		ErrorLog:   log.New(io.Discard, "", 0),
	}}
	p.store = f.store
	p.writeLatency = WriteLatency
	p.sigma = math.Log(max(f.config.Tail, 1)) / (math.Sqrt2 * math.Erfinv(2*0.99-1))
	server := httptest.NewServer(p)
	f.tb.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, away := p.cutOff.Load(strings.Split(r.URL.Path, "/")[1]); away {
		panic(http.ErrAbortHandler)
	}
	kind := kindOf(r)
	p.mu.Lock()
	p.counts[kind]++
	stall := p.stallNext != nil && p.stallNext.MatchString(r.Method+" "+r.URL.Path)
	if stall {
		p.stallNext = nil
		p.counts[Stalled]++
	}
	hold := p.hold
	p.mu.Unlock()
	if hold != nil {
		hold(r.Method + " " + r.URL.Path)
	}
	if stall {
		_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice a closed connection.
		<-r.Context().Done()
		return
	}
	median := p.writeLatency
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		median = p.readLatency
	}
	time.Sleep(time.Duration(float64(median) * math.Exp(p.sigma*rand.NormFloat64())))
	cmp.Or[http.Handler](p.store, &p.forward).ServeHTTP(w, r)
}

// CutOff breaks the connection of each request that a process sends to a bucket.
func (f *Fleet) CutOff(bucket string) (bringBack func()) {
	f.cutOff.Store(bucket, true)
	return func() { f.cutOff.Delete(bucket) }
}

// SetLatency sets the median latency of all requests of a process, before its first start.
func (p *Process) SetLatency(median time.Duration) {
	p.proxy.readLatency, p.proxy.writeLatency = median, median
}

// Stalled is the kind under which Requests counts those that were never answered.
const Stalled = "stalled"

// StallNextSlot leaves the process's next PUT of a slot unanswered.
func (p *Process) StallNextSlot() { p.StallNext("^PUT .*/chain/") }

// StallNext leaves the next request unanswered whose method and path match a regular expression.
func (p *Process) StallNext(pattern string) {
	p.proxy.mu.Lock()
	defer p.proxy.mu.Unlock()
	p.proxy.stallNext = regexp.MustCompile(pattern)
}

// Gather holds each process's first request that matches a regular expression, until all have sent one.
func Gather(pattern string, processes ...*Process) {
	var all sync.WaitGroup
	all.Add(len(processes))
	held := regexp.MustCompile(pattern)
	for _, p := range processes {
		arrive := sync.OnceFunc(all.Done)
		p.proxy.mu.Lock()
		p.proxy.hold = func(request string) {
			if held.MatchString(request) {
				arrive()
				all.Wait()
			}
		}
		p.proxy.mu.Unlock()
	}
}

func (p *proxy) requests() Requests {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.counts)
}

// buffers saves the proxy an allocation for each request.
type buffers struct{ pool sync.Pool }

type buffer [64 << 10]byte

func (b *buffers) Get() []byte {
	if free, ok := b.pool.Get().(*buffer); ok {
		return free[:]
	}
	return new(buffer)[:]
}

func (b *buffers) Put(used []byte) { b.pool.Put((*buffer)(used)) }
