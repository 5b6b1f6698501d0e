package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/s2"
)

// forwardedSessions opens an append session and a read session through a star that forwards both.
func forwardedSessions(t *testing.T, leader *server, set func(*http.Protocols)) (appends, reads *session) {
	t.Helper()
	leader.creates("x")
	near := serve(t, api.Config{})
	near.service.Elsewhere = func(api.Address) string { return leader.URL }
	appends = near.session(set, "POST", "x/records")
	appends.send(batch("in"))
	appends.acked(0)
	return appends, near.session(set, "GET", "x/records?seq_num=0")
}

// lastFrame returns the frame that ends a session, or advises to reconnect.
func lastFrame(s *session) s2.Frame {
	for {
		if f := s.frame(); f.Status != 0 || f.Reconnect {
			return f
		}
	}
}

func TestAClosingLeaderLeavesConnectionsToOtherStarsAlone(t *testing.T) {
	tier.Long(t)
	for protocol, set := range protocols {
		t.Run(protocol, func(t *testing.T) {
			ending, end := context.WithCancel(t.Context())
			defer end()
			appends, reads := forwardedSessions(t, serve(t, api.Config{Ending: ending}), set)
			last, err := s2.EncodeFrame(batch("the last one").EncodeProto(), s2.NoCompression, false)
			if err != nil {
				t.Fatal(err)
			}
			end()
			_, _ = appends.up.Write(last)                  // After a stall of half a second the session has ended already.
			for _, s := range []*session{appends, reads} { // No other leader takes the stream.
				if f := lastFrame(s); !strings.Contains(string(f.Body), string(s2.CodeHotServer)) {
					t.Errorf("%+v: want the end with %s", f, s2.CodeHotServer)
				}
			}
		})
	}
}

func TestForwardedSessionsEndWithAnErrorWhenTheirLeaderDies(t *testing.T) {
	for protocol, set := range protocols {
		t.Run(protocol, func(t *testing.T) {
			leader := serve(t, api.Config{})
			appends, reads := forwardedSessions(t, leader, set)
			reads.frame()
			leader.CloseClientConnections()
			appends.ended(500, "has not answered")
			if f := lastFrame(reads); f.Status != 503 {
				t.Errorf("the read ends with %d %s", f.Status, f.Body)
			}
		})
	}
}

// The client sends nothing before it has the answer's header.
func TestAnIdleSessionIsAnsweredWhenItsLeaderDiesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := overPipes(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_ = conn.Close()
			}
		}))
		service := serviceWith(t, "y")
		service.Elsewhere = func(api.Address) string { return leader.URL }
		near := serveOverPipes(t, api.Config{Service: service, Stars: &http.Transport{DialContext: leader.dial}})
		body, frames := io.Pipe()
		defer func() { _ = frames.Close() }()
		defer time.AfterFunc(time.Minute, func() { _ = frames.Close() }).Stop()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, near.URL+"/v1/streams/x/records", body)
		r.Header.Set("S2-Basin", basin)
		r.Header.Set("Content-Type", s2.Session.ContentType())
		began := time.Now()
		got, err := (&http.Transport{DialContext: near.dial}).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = got.Body.Close() }()
		if took := time.Since(began); got.StatusCode != http.StatusInternalServerError || took >= time.Minute {
			t.Errorf("status %d after %v", got.StatusCode, took)
		}
	})
}

// Long lines cannot be repeated at another leader once they are sent.
func TestLongLinesWaitUntilTheirLeaderReads(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusUnauthorized, http.StatusRequestEntityTooLarge} {
		synctest.Test(t, func(t *testing.T) {
			lines := strings.NewReader(strings.Repeat("a line\n", 20_000))
			leader := overPipes(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(2 * time.Second)
				if status == http.StatusOK {
					_, _ = io.Copy(io.Discard, r.Body) // What is unread is checked below.
				}
				w.WriteHeader(status)
				if status == http.StatusUnauthorized {
					_, _ = io.WriteString(w, `{"code":"authn","message":"no token"}`) // The status is checked below.
				}
			}))
			service, stars := serviceWith(t, "y"), api.StarTransport(nil).(*http.Transport)
			service.Elsewhere, stars.DialContext = func(api.Address) string { return leader.URL }, leader.dial
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/x/records", lines)
			r.ProtoMajor = 2 // Over HTTP/1 the server discards the body after a refusal.
			r.Header.Set("S2-Basin", basin)
			r.Header.Set("Content-Type", s2.Text.ContentType())
			got := httptest.NewRecorder()
			got.Header().Set("Access-Control-Allow-Origin", "*")
			api.New(api.Config{Service: service, Stars: stars}).ServeHTTP(got, r)
			synctest.Wait()
			unread := lines.Size()
			if status == http.StatusOK {
				unread = 0
			}
			if got.Code != status || int64(lines.Len()) != unread || got.Header().Get("Access-Control-Allow-Origin") == "" {
				t.Errorf("status %d with %v, and %d bytes unread; want %d and %d", got.Code, got.Header(), lines.Len(), status, unread)
			}
		})
	}
}
