package server

import (
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// accepted is a listener with some connections that have come already.
type accepted chan net.Conn

func (accepted) Addr() net.Addr { return &net.TCPAddr{} }
func (accepted) Close() error   { return nil }

func (a accepted) Accept() (net.Conn, error) {
	select {
	case c := <-a:
		return c, nil
	default:
		return nil, net.ErrClosed
	}
}

// Go's client keeps a connection for 90 seconds, also one that it has dialled and then not needed.
func TestAnUnusedConnectionOutlastsItsClientsPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer func() { _ = near.Close() }()
		l := make(accepted, 1)
		l <- far
		_ = New(slog.New(slog.DiscardHandler)).NewServer(l, http.NotFoundHandler()).Serve(l) // It returns after the accept.
		time.Sleep(90 * time.Second)
		if _, err := near.Write([]byte("POST ")); err != nil {
			t.Errorf("the server has closed the connection: %v", err)
		}
	})
}
