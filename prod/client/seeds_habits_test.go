package client_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/testkit/memstores"
	"nova/prod/s2"
)

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// holding is what a proxy holds back of an append.
type holding string

const (
	holdsNothing  holding = ""
	holdsRequest  holding = "the request"         // until it has ended
	holdsResponse holding = "the response"        // the same
	holdsAcks     holding = "the response's body" // the same
	holdsHeader   holding = "the header"          // of the response, until the body begins, as nginx 1.22 does
)

// habits are how a proxy differs from Go's reverse proxy on Go's server.
type habits struct {
	holds        holding
	namesItself  bool
	namesClient  bool // in X-Forwarded-For
	fullDuplex   bool // its server drops nothing of a request
	declares     bool // Nova-Full-Duplex, whether or not that is true
	secondHop    bool // a sound proxy stands before it, and so it never sees Connection: close
	cutsIdle     bool
	endsPolitely bool // a response that it cuts looks complete

	timeLimit time.Duration // of a whole request, however busy it is; 0: none
}

// cutsBusySessions reports whether a Writer cannot avoid the time limit: that is too low, or nothing reveals the proxy.
func (h habits) cutsBusySessions() bool {
	isNoticed := h.namesClient || h.declares || h.namesItself
	return h.timeLimit > 0 && (h.timeLimit <= 25*time.Second || !isNoticed)
}

// drops reports whether the proxy's server may discard a part of a session, whatever the client asks for.
func (h habits) drops() bool { return h.secondHop && !h.fullDuplex }

// idleLimit is shorter than some heartbeats.
const idleLimit = 7300 * time.Millisecond

// proxy passes each request to the host that it names, in simulated time.
type proxy struct {
	habits
	dial    dialFunc // leads to the proxy
	reverse *httputil.ReverseProxy

	own         atomic.Pointer[ownAnswer] // unless nil, it answers every new request
	nextAck     atomic.Pointer[ownAnswer] // unless nil, it replaces the next answer to an append outside a session
	nextDelete  atomic.Pointer[ownAnswer] // unless nil, it answers the next DELETE, which no star sees
	cutsRead    atomic.Pointer[string]    // unless nil, the next session that reads this stream ends after its header
	cleansPaths atomic.Bool

	sessions, singles atomic.Int64              // appends
	lastSession       atomic.Pointer[time.Time] // when it began
}

func startProxy(ctx context.Context, h habits, upstream dialFunc) *proxy {
	listener, p := memstores.NewListener(nil), &proxy{habits: h}
	p.reverse = &httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: upstream, DisableCompression: true, IdleConnTimeout: time.Minute},
		ErrorLog:  slog.NewLogLogger(slog.DiscardHandler, 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", r.In.Host
			if h.namesClient {
				r.SetXForwarded()
			}
		},
	}
	go memstores.Serve(ctx, listener, p)
	p.dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.Dial(ctx, nil) }
	if h.secondHop {
		p.dial = startProxy(ctx, habits{fullDuplex: true}, p.dial).dial
	}
	return p
}

func (p *proxy) transport() *http.Transport {
	return &http.Transport{DialContext: p.dial, DisableCompression: true}
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.namesItself {
		w.Header().Set("Server", "proxy")
	}
	if p.declares {
		w.Header().Set("Nova-Full-Duplex", "true")
	}
	isSession := r.ContentLength < 0
	if isSession { // net/http then leaves the body alone.
		w.Header().Set("Connection", "close")
	}
	if p.answersItself(w, r) {
		return
	}
	ctx, cut := context.WithCancel(r.Context())
	defer cut()
	r = r.WithContext(ctx)
	x := &exchange{ResponseWriter: w, body: r.Body, bodyLock: make(chan struct{}, 1), moved: func() {}}
	if isSession {
		p.sessions.Add(1)
		p.lastSession.Store(new(time.Now()))
		x.holds, x.drops = p.holds, !r.Close && !p.fullDuplex
		r.Body = io.NopCloser(x)
		defer x.ended.Store(true)
	} else if r.Method == http.MethodPost && r.ContentLength > 0 {
		p.singles.Add(1)
	}
	if x.holds == holdsRequest {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	if p.timeLimit > 0 {
		defer time.AfterFunc(p.timeLimit, cut).Stop()
	}
	if p.cutsIdle {
		idle := time.AfterFunc(idleLimit, cut)
		defer idle.Stop()
		x.moved = func() { idle.Reset(idleLimit) }
	}
	defer func() {
		if p.endsPolitely && ctx.Err() != nil && r.Method == http.MethodGet {
			_ = recover() // the reverse proxy's http.ErrAbortHandler
		}
	}()
	p.reverse.ServeHTTP(x, r)
	_ = x.pass() // An error means that the client has gone.
}

func (p *proxy) answersItself(w http.ResponseWriter, r *http.Request) bool {
	if name := p.cutsRead.Load(); name != nil && r.Method == http.MethodGet && r.URL.Path == "/v1/streams/"+*name+"/records" {
		p.cutsRead.Store(nil)
		w.Header().Set("Content-Type", s2.Session.ContentType())
		return true
	}
	answer := p.own.Load()
	if isSingleAppend := r.ContentLength > 0 && strings.HasSuffix(r.URL.Path, "/records"); answer == nil && isSingleAppend {
		if answer = p.nextAck.Swap(nil); answer != nil {
			p.reverse.ServeHTTP(httptest.NewRecorder(), r)
		}
	}
	if answer == nil && r.Method == http.MethodDelete {
		answer = p.nextDelete.Swap(nil)
	}
	if answer != nil {
		answer.ServeHTTP(w, r)
		return true
	}
	return p.cleansPaths.Load() && redirectToCleanPath(w, r)
}

// exchange is a request's body and its response. It is no http.Flusher, so only the handler's goroutine writes.
type exchange struct {
	http.ResponseWriter
	holds holding
	held  bytes.Buffer
	moved func()

	body  io.Reader
	drops bool        // it discards a part of the body before it sends the response's header, as servers before Go 1.27 do
	ended atomic.Bool // net/http has the body again
	// bodyLock is taken before the body's own mutex, since a wait for a mutex stops the simulated clock.
	bodyLock chan struct{}
}

func (x *exchange) Read(b []byte) (int, error) {
	x.bodyLock <- struct{}{}
	defer func() { <-x.bodyLock; x.moved() }()
	if x.ended.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	return x.body.Read(b)
}

func (x *exchange) WriteHeader(status int) {
	x.ResponseWriter.WriteHeader(status)
	if x.holds != holdsHeader && x.holds != holdsResponse {
		_ = x.pass() // The next write fails too.
	}
}

func (x *exchange) Write(b []byte) (int, error) {
	x.moved()
	x.held.Write(b)
	if x.holds == holdsResponse || x.holds == holdsAcks {
		return len(b), nil
	}
	return len(b), x.pass()
}

func (x *exchange) pass() error {
	if x.drops {
		x.bodyLock <- struct{}{}
		defer func() { <-x.bodyLock }()
		x.drops = false
		_, _ = io.CopyN(io.Discard, x.body, 256<<10+1) // The proxy's next read meets the same error.
	}
	if _, err := x.held.WriteTo(x.ResponseWriter); err != nil {
		return err
	}
	return http.NewResponseController(x.ResponseWriter).Flush()
}
