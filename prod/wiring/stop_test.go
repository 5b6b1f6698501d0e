package wiring

import (
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"
)

func TestIdleConnectionsOfHTTP2AreClosed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := New(slog.New(slog.DiscardHandler))
	s, closed := p.NewServer(l, http.NotFoundHandler()), make(chan struct{})
	track := s.ConnState
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if track(c, state); state == http.StateClosed {
			close(closed)
		}
	}
	go func() { _ = s.Serve(l) }()
	defer func() { _ = s.Close() }()
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+l.Addr().String(), nil)
	answer, err := transport.RoundTrip(request)
	if err != nil || answer.Body.Close() != nil {
		t.Fatal(err)
	}
	for giveUp := time.After(time.Minute); ; p.closeIdleConnections() { // The server's own timeout is longer.
		select {
		case <-closed:
			return
		case <-giveUp:
			t.Fatal("the connection stays")
		case <-time.After(50 * time.Millisecond):
		}
	}
}
