// Package connlimit bounds the connections and requests of an HTTP server. A client beyond the
// limit gets a 503 at once, and health checks and preflights are answered all the same.
package connlimit

import (
	"container/list"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"nova/prod/budget"
	"nova/prod/s2"
)

const (
	// minIdle is how long a connection must be idle before it makes room for another. A busy client
	// is idle between two requests, and could not tell what became of the second.
	minIdle = 2 * time.Second
	// Connections beyond the limit are accepted for one answer: so many at once, for so long.
	spareConns = 512
	spareLife  = 3 * time.Second
	// requestsPerConn times the limit bounds the requests in progress, of which an HTTP/2
	// connection has many.
	requestsPerConn = 2
)

type limiter struct {
	limit    int
	next     http.Handler
	refused  *budget.Meter
	log      *slog.Logger
	warnings rate.Sometimes
	spare    chan struct{} // holds a token for each connection beyond the limit
	requests atomic.Int64

	mu       sync.Mutex
	admitted map[net.Conn]*list.Element // its element of idle, or nil
	idle     list.List                  // of idleConn, the oldest first
	beyond   map[net.Conn]*time.Timer
}

type idleConn struct {
	conn  net.Conn
	since time.Time
}

type beyondKey struct{}

// Apply limits a server to so many connections, or to fewer if the process may not open as many
// files. It takes the server's ConnContext, adds to its ConnState, and returns the limit.
func Apply(s *http.Server, limit int, refused *budget.Meter, log *slog.Logger) int {
	l := &limiter{
		limit: min(limit, openFiles()/4*3), next: s.Handler, refused: refused, log: log, warnings: rate.Sometimes{Interval: time.Minute},
		spare: make(chan struct{}, min(spareConns, openFiles()/8)), admitted: map[net.Conn]*list.Element{}, beyond: map[net.Conn]*time.Timer{},
	}
	before := s.ConnState
	s.Handler, s.ConnContext, s.ConnState = l, l.accept, l.changed
	if before != nil {
		s.ConnState = func(c net.Conn, state http.ConnState) { l.changed(c, state); before(c, state) }
	}
	return l.limit
}

// accept runs in the server's accept loop, which waits while no spare connection is free.
func (l *limiter) accept(ctx context.Context, c net.Conn) context.Context {
	if l.admit(c) {
		return ctx
	}
	l.spare <- struct{}{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beyond[c] = time.AfterFunc(spareLife, func() { hangUp(c) })
	return context.WithValue(ctx, beyondKey{}, true)
}

func (l *limiter) admit(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.admitted) >= l.limit {
		oldest := l.idle.Front()
		if oldest == nil || time.Since(oldest.Value.(idleConn).since) < minIdle {
			return false
		}
		evicted := l.idle.Remove(oldest).(idleConn).conn
		delete(l.admitted, evicted)
		hangUp(evicted)
	}
	l.admitted[c] = nil
	return true
}

// hangUp closes a connection without TLS's closing alert, whose write may block.
func hangUp(c net.Conn) {
	_ = plain(c).Close() // The server may have closed it.
}

// plain returns a connection without its TLS.
func plain(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c
}

func (l *limiter) changed(c net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ended := state == http.StateClosed || state == http.StateHijacked
	if timer := l.beyond[c]; timer != nil && ended {
		timer.Stop()
		delete(l.beyond, c)
		<-l.spare
	}
	idle, admitted := l.admitted[c]
	if idle != nil {
		l.idle.Remove(idle)
	}
	switch {
	case !admitted || ended:
		delete(l.admitted, c)
	case state == http.StateActive:
		l.admitted[c] = nil
	default:
		l.admitted[c] = l.idle.PushBack(idleConn{c, time.Now()})
	}
}

func (l *limiter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	full := l.requests.Add(1) > requestsPerConn*int64(l.limit)
	defer l.requests.Add(-1)
	if r.Context().Value(beyondKey{}) != nil {
		full = true
		w.Header().Set("Connection", "close")
	}
	// A browser whose preflight is refused reports a network error, and no status.
	if path := r.URL.Path; !full || r.Method == http.MethodOptions || path == "/health" || path == "/healthz" || path == "/readyz" {
		l.next.ServeHTTP(w, r)
		return
	}
	l.refused.CountRefusal()
	l.warnings.Do(func() {
		l.log.Warn("clients are refused at the connection limit: add a server, or raise --memory-mib, --max-connections or the limit on open files", "limit", l.limit)
	})
	w.Header().Set("Retry-After", "1")
	s2.Refuse(w, r, s2.Errorf(s2.CodeUnavailable,
		"this server is at its limit of %d connections or %d requests, and has done nothing: try again, or ask another", l.limit, requestsPerConn*l.limit))
}
