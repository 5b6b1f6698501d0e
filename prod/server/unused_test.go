package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"
)

func TestAShutdownClosesOnlyUnusedConnections(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	arrived, release, answered := make(chan struct{}), make(chan struct{}), make(chan error, 2)
	s := New(slog.New(slog.DiscardHandler)).NewServer(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}))
	go func() { _ = s.Serve(l) }()
	defer func() { _ = s.Close() }()
	unused, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unused.Close() }()
	for _, http1 := range []bool{true, false} { // The server accepts these after the unused one.
		go func() { answered <- getOver(t.Context(), http1, "http://"+l.Addr().String()) }()
		<-arrived
	}

	over, cancel := context.WithCancel(t.Context())
	cancel()
	_ = s.Shutdown(over) // It reports the requests that still run.
	_ = unused.SetReadDeadline(time.Now().Add(idleFor / 2))
	if _, err := unused.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the unused connection stays, and would lose a request: %v", err)
	}
	close(release)
	if err := errors.Join(<-answered, <-answered); err != nil {
		t.Errorf("a request that was running fails: %v", err)
	}
}

func getOver(ctx context.Context, http1 bool, url string) error {
	var p http.Protocols
	p.SetHTTP1(http1)
	p.SetUnencryptedHTTP2(!http1)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	answer, err := (&http.Transport{Protocols: &p}).RoundTrip(request)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}
