package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

func listen(t *testing.T, h http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func firstError[T any](items func(func(T, error) bool)) error {
	for _, err := range items {
		return err
	}
	return nil
}

func errorOf[T any](_ T, err error) error { return err }

// calls makes every call of a client, and returns the errors of those that change something and of the others.
func calls(ctx context.Context, c *client.Client) (writes, reads map[string]error) {
	s := c.Stream(basin, "x")
	w := s.Writer(ctx, client.Match(0))
	_ = w.Add(client.Text("a")) // Close reports it.
	return map[string]error{
		"Writer": w.Close(), "Create": c.Stream(basin, "new").Create(ctx, s2.StreamConfig{}), "Configure": errorOf(s.Configure(ctx, s2.StreamPatch{})),
		"Append":        errorOf(s.Append(ctx, client.Batch{Records: []client.Record{client.Text("a")}})),
		"AppendNothing": errorOf(s.AppendNothing(ctx)), "Trim": s.Trim(ctx, 0), "Delete": s.Delete(ctx),
		"CreateBasin": c.CreateBasin(ctx, "new-basin", s2.BasinConfig{}), "ConfigureBasin": errorOf(c.ConfigureBasin(ctx, basin, s2.BasinPatch{})),
		"DeleteBasin": c.DeleteBasin(ctx, basin), "IssueToken": errorOf(c.IssueToken(ctx, s2.TokenInfo{ID: "t"})), "RevokeToken": c.RevokeToken(ctx, "t"),
	}, map[string]error{
		"Config": errorOf(s.Config(ctx)), "Tail": errorOf(s.Tail(ctx)), "Read": firstError(s.Read(ctx)), "BasinConfig": errorOf(c.BasinConfig(ctx, basin)),
		"Streams": firstError(c.Streams(ctx, basin, "")), "Basins": firstError(c.Basins(ctx, "")),
	}
}

func TestARedirectThatChangesTheMethodIsAnError(t *testing.T) {
	t.Parallel()
	star := serve(t, memory.New(basin))
	if err := connect(t, star).Stream(basin, "x").Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	redirect := func(status int) *client.Client {
		return connect(t, listen(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Server", "nginx")
			http.Redirect(w, r, star+r.RequestURI, status)
		}))
	}
	for _, status := range []int{301, 302, 303} {
		writes, reads := calls(t.Context(), redirect(status))
		for name, err := range writes {
			if err == nil || !strings.Contains(err.Error(), "redirects to "+star+"/v1/") {
				t.Errorf("%s behind %d: %v", name, status, err)
			}
		}
		if err := writes["Append"]; !errors.Is(err, client.ErrUndecided) { // An error page can redirect.
			t.Errorf("an append behind %d: %v", status, err)
		}
		for name, err := range reads {
			if err != nil {
				t.Errorf("%s behind %d: %v", name, status, err)
			}
		}
	}
	w := redirect(308).Stream(basin, "x").Writer(t.Context())
	if err := errors.Join(w.Add(client.Text("a")), w.Close()); err != nil || !slices.Equal(bodies(t, connect(t, star).Stream(basin, "x")), []string{"a"}) {
		t.Errorf("an append behind a redirect that keeps the method: %v", err)
	}
}

func TestAKeyFollowsNoRedirectToAnotherServer(t *testing.T) {
	t.Parallel()
	other := listen(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get(s2.EncryptionKeyHeader) != "" {
			t.Errorf("%s %s has brought the key", r.Method, r.URL)
		}
	})
	key, err := s2.ParseEncryptionKey(strings.Repeat("A", 43) + "=")
	if err != nil {
		t.Fatal(err)
	}
	s := connect(t, listen(t, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, other+r.RequestURI, http.StatusTemporaryRedirect)
	}), client.EncryptionKey(*key), client.Patience(-1)).Stream(basin, "x")
	for _, err := range []error{firstError(s.Read(t.Context())), errorOf(s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}}))} {
		if err == nil || !strings.Contains(err.Error(), other) {
			t.Errorf("want an error that names the redirect's target: %v", err)
		}
	}
}

func TestOnlyAStarsResponseIsASuccess(t *testing.T) {
	t.Parallel()
	const page = "<html><head><title>Sign in &amp; go\x1b</title></head><body>…</body></html>"
	for _, c := range []struct {
		status           int
		kind, body, says string
	}{
		{200, "text/html", page, `200 OK, which says “Sign in & go\x1b”`},
		{200, "application/json", "{}", "200 OK"},
		{201, "application/json", `{"ok":true}`, "201 Created"},
		{200, "text/plain", "", "200 OK"},
		{200, "application/protobuf", "", "200 OK"},
		{202, "text/html", page, "202 Accepted"},
		{401, "text/html", page, "sign-in page"},
		{413, "text/html", "<html>too large</html>", "client_max_body_size"},
		{502, "text/html", "<html>bad</html>", "no response from the server"},
		{400, "text/plain", "Unknown host.\n", "Unknown host"},
	} {
		writes, reads := calls(t.Context(), connect(t, listen(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", c.kind)
			w.Header().Set("Connection", "close") // or the server waits for the end of a session's request
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}), client.Patience(-1)))
		if err := writes["Append"]; c.status != http.StatusRequestEntityTooLarge && !errors.Is(err, client.ErrUndecided) {
			t.Errorf("an append that is answered by %d and %s may be in: %v", c.status, c.kind, err)
		}
		for _, errs := range []map[string]error{writes, reads} {
			for name, err := range errs {
				if err == nil || !strings.Contains(err.Error(), "not from a Nova server") || !strings.Contains(err.Error(), c.says) || strings.ContainsAny(err.Error(), "<\x1b") {
					t.Errorf("%s, answered by %d and %s: %v", name, c.status, c.kind, err)
				}
			}
		}
	}
}

// The proxy is as nginx by default: it reads a whole request of at most 1 MiB before it passes it on.
func TestAWriterPassesAHalfDuplexProxy(t *testing.T) {
	t.Parallel()
	star := api.New(api.Config{Service: memory.New(basin)})
	var lose atomic.Int32
	address := listen(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Server", "nginx")
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
		if r.Body = io.NopCloser(bytes.NewReader(body)); err != nil {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		} else if r.Method == http.MethodPost && lose.Add(-1) == 0 {
			star.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusGatewayTimeout)
		} else {
			star.ServeHTTP(w, r)
		}
	})
	if err := connect(t, address).Stream(basin, "x").Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s := connect(t, address).Stream(basin, "x")
	w, want := s.Writer(ctx, client.Match(0)), []string{"first"}
	if err := errors.Join(w.Add(client.Text("first")), w.Flush()); err != nil {
		t.Fatal(err)
	}
	lose.Store(2)
	for _, n := range numbers(1000, 5000) {
		want = append(want, n+strings.Repeat("x", 1036)) // 1000 of them are just within the limit of a batch.
		r := client.Text(want[len(want)-1])
		r.Timestamp = new(uint64(time.Now().UnixMilli()))
		if err := w.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil || !slices.Equal(bodies(t, s), want) {
		t.Errorf("%+v: %v", w.Progress(), err)
	}
}

func TestAReadThatAProxyEndsEarlyGoesOn(t *testing.T) {
	t.Parallel()
	star := api.New(api.Config{Service: memory.New(basin)})
	s := connect(t, listen(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Server", "nginx")
		if r.URL.Query().Get("seq_num") != "0" {
			star.ServeHTTP(w, r)
			return
		}
		first := s2.ReadBatch{Records: []s2.SequencedRecord{{Record: client.Text("0").Record}}}
		frame, _ := s2.EncodeFrame(first.Encode(s2.Encoding{Media: s2.Session}), s2.NoCompression, false) // It is short.
		w.Header().Set("Content-Type", s2.Session.ContentType())
		_, _ = w.Write(frame)
	}), client.Patience(-1)).Stream(basin, "x")
	err := errors.Join(s.Create(t.Context(), s2.StreamConfig{}), errorOf(s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("0"), client.Text("1")}})))
	if got := bodies(t, s); err != nil || !slices.Equal(got, numbers(0, 2)) {
		t.Errorf("%q, %v", got, err)
	}
}

// withOneToken is a service that has issued the token t.
type withOneToken struct {
	*memory.Service

	revoked bool
}

func (s *withOneToken) RevokeToken(context.Context, string) error {
	s.revoked = true
	return nil
}

func (s *withOneToken) ListTokens(context.Context, s2.List) (s2.TokenList, error) {
	if s.revoked {
		return s2.TokenList{}, nil
	}
	return s2.TokenList{AccessTokens: []s2.TokenInfo{{ID: "t"}}}, nil
}

// The proxy either answers a DELETE itself, or passes it on and removes Nova's mark.
func TestAnEmptyAnswerIsADeletionOnlyIfItWasDone(t *testing.T) {
	t.Parallel()
	for path, remove := range map[string]func(*client.Client) error{
		"/v1/streams/x":         func(c *client.Client) error { return c.Stream(basin, "x").Delete(t.Context()) },
		"/v1/basins/some-basin": func(c *client.Client) error { return c.DeleteBasin(t.Context(), "some-basin") },
		"/v1/access-tokens/t":   func(c *client.Client) error { return c.RevokeToken(t.Context(), "t") },
	} {
		for _, passesOn := range []bool{true, false} {
			star := api.New(api.Config{Service: &withOneToken{Service: memory.New(basin, "some-basin")}})
			for _, name := range []string{"x", "x2"} {
				if err := connect(t, "server.invalid", inMemory(star.ServeHTTP)).Stream(basin, name).Create(t.Context(), s2.StreamConfig{}); err != nil {
					t.Fatal(err)
				}
			}
			err := remove(connect(t, "server.invalid", client.Patience(-1), inMemory(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.URL.Path != path || r.Method != http.MethodDelete:
					star.ServeHTTP(w, r)
				case passesOn:
					answer := httptest.NewRecorder()
					star.ServeHTTP(answer, r)
					w.WriteHeader(answer.Code)
				case strings.Contains(path, "tokens"):
					w.WriteHeader(http.StatusNoContent)
				default:
					w.WriteHeader(http.StatusAccepted)
				}
			})))
			if (err == nil) != passesOn {
				t.Errorf("%s, passed on: %t: %v", path, passesOn, err)
			}
		}
	}
}
