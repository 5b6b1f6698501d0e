package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// Behind each real proxy, with its plainest configuration, nova stream append stores exactly what it is given.
func TestRecordsPassPlainProxiesUnchanged(t *testing.T) {
	tier.Soak(t)
	nova := novabin.Current(t)
	for _, program := range fleet.PlainProxies {
		t.Run(program, func(t *testing.T) {
			f, server := plainServer(t)
			url := f.PlainProxy(program, server)
			must(t, server.Start(nova))
			awaitRoute(t, url)
			p := commandProducer{nova, url, f.Client(time.Minute, server)}
			t.Run("uploads", p.uploads)
			t.Run("slow pipe", p.slowPipe)
			t.Run("two writers", p.twoWriters)
			server.Stop()
		})
	}
}

// The server acknowledges nothing before the request has ended, so all that the request has is in flight at once.
func TestHAProxysForwardforKeepsBatchesInFlight(t *testing.T) {
	tier.Soak(t)
	const batches = 20
	for _, option := range []string{"", "option forwardfor"} {
		api, received := api.New(api.Config{Service: memory.New(client.DefaultBasin)}), make(chan int, 2*batches)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if forwarded := r.Header.Get("X-Forwarded-For") != ""; forwarded != (option != "") {
				t.Errorf("with %q, the request has the header %v", option, r.Header)
			}
			if r.Header.Get("Content-Type") != s2.Session.ContentType() {
				api.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", s2.Session.ContentType())
			control, request, acks := http.NewResponseController(w), &bytes.Buffer{}, httptest.NewRecorder()
			frames := 0
			for err := errors.Join(control.EnableFullDuplex(), control.Flush()); err == nil; frames++ {
				_, err = s2.ReadFrame(io.TeeReader(r.Body, request), nil)
			}
			received <- frames - 1
			r.Body = io.NopCloser(request)
			api.ServeHTTP(acks, r)
			_, _ = acks.Body.WriteTo(w) // The writer reports a failure.
		}))
		t.Cleanup(server.Close)
		c, err := client.New(fleet.WithoutStores(t).PlainProxy("haproxy", &fleet.Process{URL: server.URL}, option))
		must(t, err)
		w := commandProducer{direct: c}.create(t, "s").Writer(t.Context())
		for range batches {
			must(t, w.Add(client.Bytes(make([]byte, 600_000)))) // No two fit into a batch.
		}
		must(t, w.Close())
		if len(received) != 1 || <-received != batches {
			t.Errorf("with %q, the %d batches were not all in flight at once", option, batches)
		}
	}
}

// plainServer prepares a nova serve with its defaults.
func plainServer(tb testing.TB) (*fleet.Fleet, *fleet.Process) {
	dir, err := os.MkdirTemp("", "plain") // The path of a socket is bounded.
	must(tb, err)
	tb.Cleanup(func() { must(tb, os.RemoveAll(dir)) })
	f := fleet.WithoutStores(tb)
	return f, f.OnDirectory("server", filepath.Join(dir, "data"))
}

// awaitRoute is for Traefik, which listens before it has read its routes.
func awaitRoute(t *testing.T, url string) {
	c, err := client.New(url, client.Patience(time.Minute), client.OnWait(func(error, time.Duration) {}))
	must(t, err)
	_, err = c.BasinConfig(t.Context(), client.DefaultBasin)
	must(t, err)
}

// numberedLines returns lines of 100 bytes.
func numberedLines(first, count int) string {
	var text strings.Builder
	for n := range count {
		fmt.Fprintf(&text, "%099d\n", first+n)
	}
	return text.String()
}

// commandProducer runs nova stream append at a URL, and checks the result at the server itself.
type commandProducer struct {
	nova   novabin.Binary
	url    string
	direct *client.Client
}

func (p commandProducer) create(tb testing.TB, name string) *client.Stream {
	s := p.direct.Stream(client.DefaultBasin, name)
	must(tb, s.Create(tb.Context(), s2.StreamConfig{}))
	return s
}

func (p commandProducer) append(tb testing.TB, name string, lines io.Reader) {
	cmd := p.nova.Command(tb, "stream", "append", name, "--server", p.url)
	cmd.Stdin = lines
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Errorf("%v: %s", err, out)
	}
}

func storedLines(t *testing.T, s *client.Stream, options ...client.ReadOption) (lines []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for r, err := range s.Read(ctx, options...) {
		must(t, err)
		lines = append(lines, string(r.Body)+"\n")
	}
	return lines
}

func (p commandProducer) uploads(t *testing.T) {
	const lines = 50_000
	s := p.create(t, t.Name())
	for i := range 20 {
		text := numberedLines(i*lines, lines)
		p.append(t, t.Name(), strings.NewReader(text))
		if got := storedLines(t, s, client.From(uint64(i*lines))); strings.Join(got, "") != text {
			t.Fatalf("upload %d is stored as %d other lines", i, len(got))
		}
	}
}

// slowPipe sends each line only once the one before is stored.
func (p commandProducer) slowPipe(t *testing.T) {
	const lines = 20
	s := p.create(t, t.Name())
	in, feed, err := os.Pipe()
	must(t, err)
	var command sync.WaitGroup
	command.Go(func() { p.append(t, t.Name(), in) })
	end := sync.OnceFunc(func() {
		must(t, feed.Close())
		command.Wait()
		must(t, in.Close())
	})
	defer end()
	for n := range lines {
		_, err := feed.WriteString(numberedLines(n, 1))
		must(t, err)
		storedLines(t, s, client.From(uint64(n)), client.Count(1), client.Follow())
	}
	end()
	if got := strings.Join(storedLines(t, s), ""); got != numberedLines(0, lines) {
		t.Errorf("the stream has:\n%s", got)
	}
}

func (p commandProducer) twoWriters(t *testing.T) {
	s := p.create(t, t.Name())
	var sent []string
	for letter := 'a'; letter <= 'z'; letter++ {
		sent = append(sent, strings.Repeat(string(letter), 600_000)+"\n")
	}
	var writers sync.WaitGroup
	for half := range slices.Chunk(sent, len(sent)/2) {
		writers.Go(func() { p.append(t, t.Name(), strings.NewReader(strings.Join(half, ""))) })
	}
	writers.Wait()
	got := storedLines(t, s)
	writerOf := func(line string) int { return slices.Index(sent, line) / (len(sent) / 2) }
	slices.SortStableFunc(got, func(a, b string) int { return writerOf(a) - writerOf(b) })
	if !slices.Equal(got, sent) {
		t.Errorf("the stream has other records: %.3q", got)
	}
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
