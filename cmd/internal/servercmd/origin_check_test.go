package servercmd

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// deletable counts the deletions of streams that reach it.
type deletable struct {
	api.Service
	deletions int
}

func (s *deletable) DeleteStream(context.Context, api.Address, string) error {
	s.deletions++
	return nil
}

func (s *deletable) CreateStream(context.Context, string, s2.CreateStream, string) (s2.StreamInfo, error) {
	return s2.StreamInfo{}, nil
}

// A browser on the operator's machine reaches every server on loopback. Clients that are
// no browsers go on as before.
//
// Spec A1: By default a server refuses changes from a page of another origin. On loopback it also
// refuses every request under another site's name (DNS rebinding)
func TestNoPageOfAnotherSiteReachesAServer(t *testing.T) {
	w := newWeb(slog.New(slog.DiscardHandler))
	defer func() { _ = w.Stop() }()
	star := &deletable{}
	address, err := w.serve("127.0.0.1:0", "clients", api.New(api.Config{Service: star, Ending: w.Begun(), Log: w.Log}))
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(address)
	for _, c := range []struct {
		what, host string
		header     map[string]string
		status     int
		says       string
	}{
		{"a page of another origin", address, map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://evil.example"}, 403, "a page of another site"},
		{"the same in an old browser", address, map[string]string{"Origin": "https://evil.example"}, 403, "a page of another site"},
		{"a page whose name leads to loopback", "evil.example:" + port, map[string]string{"Sec-Fetch-Site": "same-origin"}, 403, `takes no requests for "evil.example"`},
		{"a page of the star itself", address, map[string]string{"Sec-Fetch-Site": "same-origin", "Origin": "http://" + address}, 202, ""},
		{"a program", "localhost:" + port, nil, 202, ""},
		{"a program, by IPv6", "[::1]:" + port, nil, 202, ""},
		{"a program, without a port", "127.0.0.1", nil, 202, ""},
	} {
		before := star.deletions
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+address+"/v1/streams/x", http.NoBody)
		r.Host = c.host
		r.Header.Set("S2-Basin", client.DefaultBasin)
		for name, val := range c.header {
			r.Header.Set(name, val)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		said, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != c.status || !strings.Contains(string(said), c.says) {
			t.Errorf("%s: %s %q, want %d and %q", c.what, resp.Status, said, c.status, c.says)
		}
		if deleted := star.deletions > before; deleted != (c.status == 202) {
			t.Errorf("%s: the stream was deleted: %v", c.what, deleted)
		}
	}
	cl, err := client.New(address)
	if err != nil {
		t.Fatal(err)
	}
	if err := cl.Stream(client.DefaultBasin, "x").Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Errorf("nova stream: %v", err)
	}
	for site, want := range map[string]int{"cross-site": 403, "same-origin": 404} {
		r, answer := httptest.NewRequest(http.MethodDelete, "/v1/streams/x", nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Site", site)
		originCheck(http.NotFoundHandler(), ":7070", &net.TCPAddr{IP: net.IPv4zero}).ServeHTTP(answer, r)
		if answer.Code != want {
			t.Errorf("%s, not on loopback: %d", site, answer.Code)
		}
	}
}
