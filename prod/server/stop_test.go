package server

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestIdleConnectionsOfHTTP2GetGoAwayAndAreClosed(t *testing.T) {
	const (
		preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := New(slog.New(slog.DiscardHandler))
	s := p.NewServer(l, http.NotFoundHandler())
	go func() { _ = s.Serve(l) }()
	defer func() { _ = s.Close() }()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, preface+settings); err != nil {
		t.Fatal(err)
	}
	closed := make(chan string, 1)
	go func() {
		frames, _ := io.ReadAll(conn) // A reset ends it too.
		closed <- string(frames)
	}()
	for giveUp := time.After(time.Minute); ; p.closeIdleConnections() { // The server's own timeout is longer.
		select {
		case frames := <-closed:
			if !strings.HasSuffix(frames, goAway) {
				t.Errorf("the connection ends after %q", frames)
			}
			return
		case <-giveUp:
			t.Fatal("the connection stays")
		case <-time.After(50 * time.Millisecond):
		}
	}
}
