package connlimit

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/budget"
	"nova/prod/server"
)

// pipes is a listener in memory.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) dial() net.Conn {
	near, far := net.Pipe()
	p <- far
	return near
}

func TestClientsBeyondTheLimit(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var protocols http.Protocols
			protocols.SetHTTP1(!http2)
			protocols.SetUnencryptedHTTP2(http2)
			listener := make(pipes)
			s := &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/follow" {
					w.(http.Flusher).Flush()
					<-r.Context().Done()
				}
			})}
			var refused budget.Meter
			Apply(s, 2, &refused, slog.New(slog.DiscardHandler))
			go func() { _ = s.Serve(listener) }()
			defer func() { _ = s.Close(); time.Sleep(time.Minute) }()
			client := func() *http.Client {
				return &http.Client{Transport: &http.Transport{Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) { return listener.dial(), nil }}}
			}
			expect := func(c *http.Client, path string, status int, within time.Duration) *http.Response {
				t.Helper()
				began := time.Now()
				answer, err := c.Get("http://localhost" + path)
				if err != nil || answer.StatusCode != status || time.Since(began) > within {
					t.Fatalf("HTTP/2 %v, %s: %v, %v after %v, want %d", http2, path, answer, err, time.Since(began), status)
				}
				t.Cleanup(func() { _ = answer.Body.Close() })
				synctest.Wait()
				return answer
			}

			first, idle := client(), client()
			follower := expect(first, "/follow", 200, 0)
			expect(idle, "/", 200, 0)
			expect(client(), "/", 503, 0)
			time.Sleep(minIdle)
			second := client()
			expect(second, "/follow", 200, 0) // The idle connection makes room; a follower never does.
			time.Sleep(time.Minute)
			expect(idle, "/", 503, 0)
			expect(client(), "/healthz", 200, 0)
			if n := refused.Counts().Refusals; n != 2 {
				t.Errorf("%d refusals are counted", n)
			}

			for range spareConns { // They send nothing.
				listener.dial()
			}
			expect(client(), "/readyz", 200, spareLife)

			_ = follower.Body.Close()
			time.Sleep(time.Second) // net/http first tries to read the rest.
			first.CloseIdleConnections()
			synctest.Wait()
			expect(client(), "/follow", 200, 0)
			if http2 {
				expect(second, "/follow", 200, 0)
				expect(second, "/follow", 200, 0)
				expect(second, "/follow", 503, 0)
			}
		})
	}
}

// A server outlasts the 600 seconds for which a load balancer keeps an idle connection. Clients that never finish
// a header cannot use that time to keep others out.
func TestSilentConnectionsStayUnlessOthersNeedRoom(t *testing.T) {
	const request = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
	for name, sent := range map[string]string{"nothing": "", "half a header": request[:20], "a request": request, "one and a half": request + request[:20]} {
		for _, isNeeded := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				listener, quiet := make(pipes), slog.New(slog.DiscardHandler)
				s := server.New(quiet).NewServer(listener, http.NotFoundHandler())
				Apply(s, 1, new(budget.Meter), quiet)
				go func() { _ = s.Serve(listener) }()
				defer func() { _ = s.Close(); time.Sleep(time.Minute) }()
				silent, began, want := listener.dial(), time.Now(), 620*time.Second
				go func() { _, _ = io.WriteString(silent, sent) }() // The time of the close is judged.
				if isNeeded {
					want = minIdle
					time.AfterFunc(minIdle, func() { listener.dial() })
				}
				if _, err := io.Copy(io.Discard, silent); err != nil || time.Since(began) != want {
					t.Errorf("after %s the connection ends at %v, want %v: %v", name, time.Since(began), want, err)
				}
			})
		}
	}
}
