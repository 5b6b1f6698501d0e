package cache

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/internal/reload"
	"nova/prod/store/provider"
)

// Config says which store a Proxy serves, and how. URL, Buckets, Credentials and Bytes are
// required.
type Config struct {
	// URL is the store's S3 endpoint, without a path.
	URL string
	// Buckets are those of the cluster. Requests for others are refused.
	Buckets []string
	// Prefix begins every key of the cluster's; "" is all keys of its buckets.
	Prefix string
	// Credentials sign what is sent on.
	Credentials aws.CredentialsProvider
	// Auditors is the key pair that reads and deletes; nil is Credentials. Readers is
	// one that only reads; nil: there is none.
	Auditors, Readers aws.CredentialsProvider
	// Bytes bounds what is held in memory, headers and all.
	Bytes int64
	// Object is the size up to which an object is held; 0 is 16 MiB, or a quarter
	// of Bytes if that is less. Larger ones are passed through.
	Object int64
	// Life is how long a copy is used; 0 is 10 minutes. A copy of an object that was deleted
	// without the cache is used for no longer than this.
	Life time.Duration
	// Region signs the cache's own reads; "" is us-east-1.
	Region    string
	RootCAs   *x509.CertPool    // of the default Transport; nil: the system's
	Transport http.RoundTripper // nil: one with connections enough
	Now       func() time.Time  // nil: the wall clock
	Log       *slog.Logger
}

// Proxy is an S3 endpoint, with path-style addresses, for reads and deletes of a
// cluster's objects. It answers reads of small ones from memory, sends everything else
// on to a store, and takes no writes. It implements http.Handler.
type Proxy struct {
	upstream  *url.URL
	region    string
	buckets   []string
	prefix    string
	creds     aws.CredentialsProvider
	clients   []client
	maxObject int64
	http      http.RoundTripper
	now       func() time.Time
	log       *slog.Logger
	memory    *memory
	described provider.Habit // the store's answers describe their object

	hits, misses, passed, deletes atomic.Int64
}

// fillWithin bounds the read of an object into the cache; it does not end with
// the client that caused it, since others may wait for it too.
const fillWithin = time.Minute

// cacheHeader says how a read was answered: hit, miss or pass.
const cacheHeader = "X-Nova-Cache"

// New makes a proxy. It sends nothing.
func New(c Config) (*Proxy, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, fmt.Errorf("make a cache: %q is no address of an S3 endpoint: give http://HOST:PORT", c.URL)
	}
	if c.Credentials == nil {
		return nil, errors.New("make a cache: no credentials for the store")
	}
	if len(c.Buckets) == 0 {
		return nil, errors.New("make a cache: no bucket given: name those of the cluster")
	}
	if c.Bytes < 1<<20 {
		return nil, fmt.Errorf("make a cache: %d bytes of memory: give at least 1 MiB", c.Bytes)
	}
	if c.Auditors == nil {
		c.Auditors = c.Credentials
	}
	clients := []client{{pair: c.Auditors, deletes: true}}
	if c.Readers != nil {
		clients = append(clients, client{pair: c.Readers})
	}
	if c.Object <= 0 {
		c.Object = min(16<<20, c.Bytes/4)
	}
	if c.Life <= 0 {
		c.Life = 10 * time.Minute
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Region == "" {
		c.Region = "us-east-1"
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Transport == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.Proxy, t.IdleConnTimeout = nil, 4*time.Second // as in package s3store
		t.DisableCompression, t.MaxIdleConns, t.MaxIdleConnsPerHost = true, 512, 512
		t.TLSClientConfig = &tls.Config{RootCAs: c.RootCAs}
		if renewed, ok := c.Credentials.(*reload.Credentials); ok {
			reload.TLSPerConnection(t, renewed.TLS)
		}
		c.Transport = t
	}
	return &Proxy{upstream: &url.URL{Scheme: u.Scheme, Host: u.Host}, region: c.Region, buckets: c.Buckets, prefix: c.Prefix,
		creds: c.Credentials, clients: clients, maxObject: c.Object, http: c.Transport, now: c.Now, log: c.Log, memory: newMemory(c.Bytes, c.Life, c.Now)}, nil
}

// Stats is what a proxy has done and holds.
type Stats struct {
	Hits, Misses, Passed int64 // reads from memory; through it; past it
	Deletes              int64 // keys
	Bytes                int64
	Entries              int
}

// Stats counts.
func (p *Proxy) Stats() Stats {
	s := Stats{Hits: p.hits.Load(), Misses: p.misses.Load(), Passed: p.passed.Load(), Deletes: p.deletes.Load()}
	s.Bytes, s.Entries = p.memory.usage()
	return s
}

// ServeHTTP answers one request.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	c, from, bad := p.checkSigner(r)
	if bad == nil {
		bad = p.checkRights(from, r, bucket, key)
	}
	switch at := bucket + "/" + key; {
	case bad != nil:
		answerError(w, r, bad)
	case deletesMany(r, key):
		p.deleteMany(w, r, c, bucket)
	case r.Method == http.MethodDelete:
		p.deleteOne(w, r, c, at)
	case isPlainRead(r):
		p.answerRead(w, r, c, at)
	default:
		p.passRead(w, r, c)
	}
}

// deleteOne sends a delete on. The key is evicted before that, so that no reader is
// told of what may be gone, and again before the answer goes out, so that what was read
// meanwhile is not held.
func (p *Proxy) deleteOne(w http.ResponseWriter, r *http.Request, c *signature, at string) {
	p.deletes.Add(1)
	p.memory.blockKey(at)
	p.forward(w, r, c, func(status int) {
		p.memory.unblock(at, status/100 != 2 && status != http.StatusNotFound)
	})
}

// passRead sends a read past the memory.
func (p *Proxy) passRead(w http.ResponseWriter, r *http.Request, c *signature) {
	p.passed.Add(1)
	w.Header().Set(cacheHeader, "pass")
	p.forward(w, r, c, func(int) {})
}

// isPlainRead reports whether a read asks for an object's bytes and nothing else that
// an answer could depend on.
func isPlainRead(r *http.Request) bool {
	for h := range r.Header {
		if strings.HasPrefix(h, "If-") || strings.HasPrefix(h, "X-Amz-") && !signingHeaders[h] {
			return false
		}
	}
	return true
}

// signingHeaders are headers that only say who asks. A checksum that is wished for need not
// come: the answer of a store may leave it out as well.
var signingHeaders = map[string]bool{
	"X-Amz-Date": true, "X-Amz-Security-Token": true, "X-Amz-Content-Sha256": true, "X-Amz-User-Agent": true, "X-Amz-Checksum-Mode": true,
}

// answerRead answers a read of one object, from memory if it may be there.
func (p *Proxy) answerRead(w http.ResponseWriter, r *http.Request, c *signature, at string) {
	rng, ok := parseRange(r.Header.Get("Range"))
	if !ok {
		p.passRead(w, r, c)
		return
	}
	e, f, lead := p.memory.findForRead(at, r.Method == http.MethodGet)
	how, count := "hit", &p.hits
	if f != nil {
		how, count = "miss", &p.misses
		if lead {
			go p.fillMemory(f, r)
		}
		select {
		case <-f.done:
			e = f.result
		case <-r.Context().Done():
			p.memory.stopWaiting(f)
			return
		}
	}
	if e == nil {
		p.passRead(w, r, c)
		return
	}
	defer p.memory.release(e)
	count.Add(1)
	w.Header().Set(cacheHeader, how)
	e.answer(w, r, rng)
}

// fillMemory reads a whole object for all who wait for it. They share an error, too. If the object is
// too large, each asks the store on its own.
func (p *Proxy) fillMemory(f *fetch, like *http.Request) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(like.Context()), fillWithin)
	defer cancel()
	var got *entry
	keep := false
	defer func() { p.memory.finish(f, got, keep) }()
	r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: like.URL.Path, RawPath: like.URL.RawPath},
		Header: http.Header{"X-Amz-Content-Sha256": {emptyHash}}}
	resp, err := p.sendToStore(ctx, r, &signature{region: p.region, date: p.now().UTC(), hash: emptyHash}, nil, 0)
	if err != nil {
		got = p.noAnswer(err)
		return
	}
	defer func() { _ = resp.Body.Close() }()
	n, notWhole := resp.ContentLength, p.described.CheckObject(resp.Header)
	switch {
	case resp.StatusCode != http.StatusOK:
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
		got = &entry{status: resp.StatusCode, header: reusableHeader(resp.Header), body: body}
	case notWhole != nil:
		got = p.noAnswer(fmt.Errorf("read %s: %w", f.key, notWhole))
	case n < 0 || n > p.maxObject:
		p.memory.markTooLarge(f)
	default:
		h := reusableHeader(resp.Header)
		cost := entryOverhead + n + int64(len(f.key))
		for name, vals := range h {
			for _, v := range vals {
				cost += int64(len(name) + len(v))
			}
		}
		if !p.memory.reserve(cost) {
			return
		}
		e := &entry{status: http.StatusOK, header: h, body: make([]byte, n), cost: cost}
		if _, err := io.ReadFull(resp.Body, e.body); err != nil {
			got = p.noAnswer(fmt.Errorf("read %d bytes of %s: %w", n, f.key, err))
			got.cost = cost // it goes with the answer
			return
		}
		got, keep = e, true
	}
}
