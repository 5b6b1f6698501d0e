package store

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"nova/core"
	"nova/internal/reload"
	"nova/prod/store/provider"
)

// dialer makes a connection, as net.Dialer.DialContext does.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// lookWithin bounds one look at the cluster's object, a connection for it included.
const lookWithin = 5 * time.Second

// guard keeps the answers of a wrong store from being believed. It looks at the
// cluster's object over every new connection before that carries anything else, and
// once more after every answer that says that something is not there. A nil guard
// believes everything: its store is nobody's.
type guard struct {
	s   *Store
	log *slog.Logger
	silence

	mu      sync.Mutex
	looks   int64 // that have begun
	latest  int64 // of those whose finding is definite, the one that began last
	wrong   error // what it found; nil: the right store
	strays  int64 // looks that found a wrong store, ever
	next    *sharedLook
	looking bool // the goroutine of the shared looks runs
}

// sharedLook is a look that several wait for.
type sharedLook struct {
	done chan struct{}
	err  error // once done is closed
}

// lookForCluster reads the cluster's object, and remembers what it found.
func (g *guard) lookForCluster(ctx context.Context, via provider.Sender) error {
	g.mu.Lock()
	g.looks++
	nr := g.looks
	g.mu.Unlock()
	err := g.s.askCluster(ctx, via, g.s.e.cluster)
	var wrong *WrongStore
	if err == nil || errors.As(err, &wrong) {
		g.noteFinding(nr, err)
	}
	return err
}

// noteFinding enters the definite finding of a look, unless a later one is in.
func (g *guard) noteFinding(nr int64, err error) {
	g.mu.Lock()
	if err != nil {
		g.strays++
	}
	if nr < g.latest {
		g.mu.Unlock()
		return
	}
	first, was := g.latest == 0, g.wrong
	g.latest, g.wrong = nr, err
	g.mu.Unlock()
	switch {
	case first: // whoever opened the store hears of it, and says so
	case was == nil && isDenied(err):
		g.log.Error("a store is treated as down, because it denies access: are the credentials current, and their policy right?", "store", string(g.s.name), "err", err)
	case was == nil && err != nil:
		g.log.Error("a store is treated as down, because it is not the cluster's: is its address right, and its volume mounted?", "store", string(g.s.name), "err", err)
	case was != nil && err == nil:
		g.log.Info("a store is the cluster's again", "store", string(g.s.name))
	}
	if err != nil {
		// Connections that are at work now are caught when they are free: while the
		// store is wrong, nothing is sent before another look.
		g.s.http.CloseIdleConnections()
	}
}

// admitRequest says why nothing may be sent, or how often the store was a wrong one so far. While
// it is one, every request looks first whether it still is.
func (g *guard) admitRequest(ctx context.Context) (strays int64, err error) {
	if g == nil {
		return 0, nil
	}
	if g.silent.Load() {
		return 0, errSilent
	}
	g.mu.Lock()
	wrong := g.wrong
	g.mu.Unlock()
	if wrong != nil {
		if err := g.waitForLook(ctx); err != nil {
			return 0, err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.strays, nil
}

var errStrayed = errors.New("was not the cluster's for a while, and may have answered then")

// confirm says why an answer must not be believed that says that something is missing.
// It looks at the cluster's object after the answer. And no look may have found a wrong
// store since the request was admitted: one that is right again may have been wrong when
// it answered.
func (g *guard) confirm(ctx context.Context, strays int64) error {
	if g == nil {
		return nil
	}
	if err := g.waitForLook(ctx); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.strays != strays {
		return fmt.Errorf("store %s %w", g.s.name, errStrayed)
	}
	return nil
}

// waitForLook waits for a look that begins now or later. One at a time serves all who wait.
func (g *guard) waitForLook(ctx context.Context) error {
	g.mu.Lock()
	l := g.next
	if l == nil {
		l = &sharedLook{done: make(chan struct{})}
		g.next = l
	}
	if !g.looking {
		g.looking = true
		go g.lookForAll()
	}
	g.mu.Unlock()
	select {
	case <-l.done:
		return l.err
	case <-ctx.Done():
		return fmt.Errorf("look whether store %s is the cluster's: %w", g.s.name, ctx.Err())
	}
}

// lookForAll looks until nobody waits any more.
func (g *guard) lookForAll() {
	for {
		g.mu.Lock()
		l := g.next
		g.next = nil
		g.looking = l != nil
		g.mu.Unlock()
		if l == nil {
			return
		}
		l.err = g.lookHedged()
		close(l.done)
	}
}

// lookAgainAfter is when a look is late at the earliest.
const lookAgainAfter = 200 * time.Millisecond

// lookHedged sends a second look if the first is late, because every listing of the process waits for it.
func (g *guard) lookHedged() error {
	ctx, cancel := context.WithTimeout(g.s.e.life, lookWithin)
	defer cancel()
	results := make(chan error, 2)
	look := func() { results <- g.lookForCluster(ctx, g.s.http) }
	second := time.AfterFunc(max(lookAgainAfter, 4*g.s.e.Latency()), look)
	go look()
	err := <-results
	if !second.Stop() && !isAnswer(err) {
		return <-results
	}
	return err
}

// unsure is the answer that is given in place of one that a wrong store may have given.
func unsure(err error) (core.Reply, error) { return core.Reply{Outcome: core.Unknown}, err }

// missing reports whether a reply says that something is not there: nobody may act on
// it before the guard has confirmed it.
func missing(kind core.Kind, o core.Outcome) bool {
	switch kind {
	case core.KList, core.KListUploads, core.KDelete, core.KAbort:
		return o == core.OK
	}
	return o == core.Absent
}

// transport sends a store's requests, over connections that have shown the cluster's
// object.
func (g *guard) transport(dial dialer) *http.Transport {
	t := newTransport(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return g.proveConnection(ctx, conn)
	})
	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("split the address of the store: %w", err), conn.Close())
		}
		cfg := g.s.e.tls.Clone()
		if g.s.e.renewed != nil {
			cfg = g.s.e.renewed.TLS()
		}
		cfg.ServerName, cfg.NextProtos = host, []string{"http/1.1"}
		safe := tls.Client(conn, cfg)
		shake, cancel := context.WithTimeout(ctx, t.TLSHandshakeTimeout)
		defer cancel()
		if err := safe.HandshakeContext(shake); err != nil {
			return nil, errors.Join(fmt.Errorf("begin TLS with %s: %w", address, err), conn.Close())
		}
		return g.proveConnection(ctx, safe)
	}
	return t
}

// proveConnection reads the cluster's object over a new connection, and closes one that leads
// elsewhere.
func (g *guard) proveConnection(ctx context.Context, conn net.Conn) (net.Conn, error) {
	// The context of a request that waits for the connection carries what signs that
	// request; so only its end is taken from it.
	own, cancel := context.WithTimeout(g.s.e.life, lookWithin)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	hangUp := context.AfterFunc(own, func() { _ = conn.Close() })
	g.s.e.counts.add(&http.Request{Method: http.MethodGet, URL: &url.URL{}}) // This request bypasses the transport.
	over := &oneConn{conn: conn, r: bufio.NewReader(conn), renewed: g.s.e.renewed}
	err := g.lookForCluster(own, over)
	if err == nil && over.isSpent() {
		err = fmt.Errorf("store %s at %q closes each connection after one answer, and each must first show the cluster's object: let the server keep connections alive (Versity has the option keep-alive)", g.s.name, g.s.e.url)
	}
	if !hangUp() && (err == nil || !isAnswer(err)) {
		err = fmt.Errorf("look whether store %s is the cluster's: %w", g.s.name, own.Err())
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// oneConn is an HTTP client whose requests go over one connection, one after the
// other.
type oneConn struct {
	conn   net.Conn
	r      *bufio.Reader
	closes bool // the server does, after its last answer

	renewed *reload.Credentials
}

// Do sends a request and reads the head of its answer.
func (c *oneConn) Do(r *http.Request) (*http.Response, error) {
	if err := r.Write(c.conn); err != nil {
		return nil, fmt.Errorf("write the request: %w", err)
	}
	resp, err := http.ReadResponse(c.r, r)
	if err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	c.renewed.Observe(resp, nil)
	c.closes = resp.Close
	return resp, nil
}

// isSpent reports whether the connection cannot carry another request.
func (c *oneConn) isSpent() bool { return c.closes || c.r.Buffered() > 0 }
