package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

const basin = "nova-default"

// serve serves a service in memory, and returns its address.
func serve(t *testing.T, s api.Service) string {
	t.Helper()
	server := httptest.NewUnstartedServer(api.New(api.Config{Service: s}))
	api.Speak(server.Config)
	server.Start()
	t.Cleanup(server.CloseClientConnections)
	return server.URL
}

// broken is a transport that loses requests, answers, and the rest of sessions.
type broken struct {
	http.RoundTripper
	mu    sync.Mutex
	draw  *rand.Rand
	one   int // in so many requests something is lost; 0: never
	posts int // so many answers to appends are lost
}

func newBroken(one int) *broken {
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	return &broken{RoundTripper: &http.Transport{Protocols: &p}, draw: rand.New(rand.NewPCG(1, 2)), one: one}
}

var errLost = errors.New("the network is down")

// cut is a body that breaks off.
type cut struct {
	io.ReadCloser
	left int
}

func (c *cut) Read(b []byte) (int, error) {
	if c.left == 0 {
		return 0, errLost
	}
	n, err := c.ReadCloser.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// lostBody breaks off once the request is done. Only the body shows that: a session's header precedes its batches.
type lostBody struct{ io.ReadCloser }

func (l lostBody) Read([]byte) (int, error) {
	_, _ = io.CopyN(io.Discard, l.ReadCloser, 1)
	return 0, errLost
}

func (b *broken) RoundTrip(r *http.Request) (*http.Response, error) {
	b.mu.Lock()
	fault, left := 0, b.draw.IntN(200)
	if b.one > 0 && b.draw.IntN(b.one) == 0 {
		fault = 1 + b.draw.IntN(3)
	}
	if r.Method == http.MethodPost && b.posts > 0 {
		fault, b.posts = 2, b.posts-1
	}
	b.mu.Unlock()
	if fault == 1 {
		return nil, errLost
	}
	answer, err := b.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if fault == 2 {
		answer.Body = lostBody{answer.Body}
	}
	if fault == 3 {
		answer.Body = &cut{answer.Body, left}
	}
	return answer, nil
}

func connect(t *testing.T, addresses string, o ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(addresses, o...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// bodies reads a stream to its end.
func bodies(t *testing.T, s *client.Stream, o ...client.ReadOption) []string {
	t.Helper()
	all := []string{}
	for r, err := range s.Read(t.Context(), o...) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(r.Body))
	}
	return all
}

func numbers(from, to int) []string {
	var all []string
	for i := from; i < to; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	for _, s := range []string{"", "http://", "://x", "http://[::1", "ftp://x", " , "} {
		if _, err := client.New(s); err == nil {
			t.Errorf("%q is taken for an address", s)
		}
	}
	// A star that is away is passed over.
	alive := serve(t, memory.New(basin))
	s := connect(t, "127.0.0.1:1,"+alive).Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	if err := connect(t, "127.0.0.1:1", client.Patience(2*time.Minute)).Stream(basin, "x").Delete(t.Context()); err == nil || time.Since(begun) > time.Minute {
		t.Errorf("%v after %v", err, time.Since(begun))
	}
}

func TestTheLifeOfAStream(t *testing.T) {
	t.Parallel()
	service := memory.New(basin)
	service.TrimAfter = 0
	c, ctx := connect(t, serve(t, service)), t.Context()
	s := c.Stream(basin, "a/b")
	if err := s.Create(ctx, s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 5}}); err != nil {
		t.Fatal(err)
	}
	if config, err := s.Configure(ctx, s2.StreamPatch{Timestamping: s2.To(s2.TimestampingPatch{Uncapped: s2.To(true)})}); err != nil || !*config.Timestamping.Uncapped || config.RetentionPolicy.AgeSecs != 5 {
		t.Errorf("%+v, %v", config, err)
	}
	if got := bodies(t, s); len(got) != 0 {
		t.Errorf("%q", got)
	}
	ack, err := s.Append(ctx, client.Batch{Records: []client.Record{client.Text("0"), client.Text("1")}, Match: client.At(0)})
	if err != nil || ack.End.SeqNum != 2 {
		t.Errorf("%+v, %v", ack, err)
	}
	var moved *client.Moved
	if _, err = s.Append(ctx, client.Batch{Records: []client.Record{client.Text("2")}, Match: client.At(0)}); !errors.As(err, &moved) || moved.Next != 2 {
		t.Error(err)
	}
	var fenced *client.Fenced
	if _, err = s.Append(ctx, client.Batch{Records: []client.Record{client.Text("2")}, Token: new("x")}); !errors.As(err, &fenced) || fenced.Token != "" {
		t.Error(err)
	}
	for i, c := range []struct {
		options []client.ReadOption
		want    []string
	}{
		{nil, numbers(0, 2)},
		{[]client.ReadOption{client.From(1)}, numbers(1, 2)},
		{[]client.ReadOption{client.From(2)}, numbers(0, 0)},
		{[]client.ReadOption{client.Last(1)}, numbers(1, 2)},
		{[]client.ReadOption{client.Count(1)}, numbers(0, 1)},
		{[]client.ReadOption{client.Since(time.Now().Add(-time.Hour)), client.Until(time.Now().Add(time.Hour))}, numbers(0, 2)},
		{[]client.ReadOption{client.Since(time.Now().Add(time.Hour))}, numbers(0, 0)},
		{[]client.ReadOption{client.Follow(), client.Count(2)}, numbers(0, 2)},
	} {
		if got := bodies(t, s, c.options...); !slices.Equal(got, c.want) {
			t.Errorf("read %d: %q, want %q", i, got, c.want)
		}
	}
	for _, err := range s.Read(ctx, client.From(9)) {
		var out *s2.OutOfRange
		if !errors.As(err, &out) {
			t.Errorf("a read from beyond the end: %v", err)
		}
	}
	if err := s.Trim(ctx, 1); err != nil {
		t.Error(err)
	}
	if got := bodies(t, s); len(got) != 2 || got[0] != "1" {
		t.Errorf("%q", got)
	}
	for info, err := range c.Streams(ctx, basin, "a") {
		if err != nil || info.Name != "a/b" {
			t.Errorf("%+v, %v", info, err)
		}
	}
	if err := s.Delete(ctx); err != nil {
		t.Error(err)
	}
	if err := s.Delete(ctx); err == nil {
		t.Error("the stream was deleted twice")
	}
}

// A Writer that is alone goes on after lost requests and answers: each record is in once, in its
// place. So does a reader.
//
// Spec W4.
func TestNothingIsLostAndNothingDoubled(t *testing.T) {
	t.Parallel()
	const records = 4000
	service := memory.New(basin)
	service.Latency = time.Millisecond
	c := connect(t, serve(t, service), client.Over(newBroken(3)))
	s := c.Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	got := make(chan []string)
	go func() {
		var all []string
		for r, err := range s.Read(t.Context(), client.Follow(), client.Count(records)) {
			if err != nil {
				t.Error(err)
			}
			all = append(all, string(r.Body))
		}
		got <- all
	}()
	for i := 0; i < records; {
		w := s.Writer(t.Context())
		for range 50 {
			if err := w.Add(client.Text(fmt.Sprint(i))); err != nil {
				t.Fatal(err)
			}
			i++
			if i%10 == 0 {
				time.Sleep(100 * time.Microsecond) // So that there are many batches.
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if p := w.Progress(); p.Records != 50 || p.End.SeqNum != uint64(i) || p.First.SeqNum != uint64(i-50) {
			t.Fatalf("%+v after %d", p, i)
		}
	}
	if all := <-got; !slices.Equal(all, numbers(0, records)) {
		t.Errorf("%d records came, or others", len(all))
	}
}

func TestWritersSideBySide(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, memory.New(basin)))
	s := c.Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for writer := range 4 {
		all.Go(func() {
			w := s.Writer(t.Context())
			for i := range 500 {
				if err := w.Add(client.Text(fmt.Sprint(500*writer + i))); err != nil {
					t.Error(err)
				}
				if i%50 == 0 {
					if err := w.Flush(); err != nil {
						t.Error(err)
					}
				}
			}
			if err := w.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	counts := map[string]int{}
	for _, b := range bodies(t, s) {
		counts[b]++
	}
	for i := range 4 * 500 {
		if counts[fmt.Sprint(i)] != 1 {
			t.Errorf("record %d is in %d times", i, counts[fmt.Sprint(i)])
		}
	}
}

func TestAWriterThatMustMatch(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, memory.New(basin)))
	s := c.Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false} {
		w := s.Writer(t.Context(), client.Match(0))
		_ = w.Add(client.Text("a"))
		var moved *client.Moved
		if err := w.Close(); (err == nil) != want || err != nil && !errors.As(err, &moved) {
			t.Errorf("writer %d: %v", i, err)
		}
		if p := w.Progress(); (p.Records == 1) != want || p.Undecided != 0 {
			t.Errorf("writer %d: %+v", i, p)
		}
	}
}

// When others append as well, a lost answer cannot be made good.
func TestALostAnswerIsUndecided(t *testing.T) {
	t.Parallel()
	b := newBroken(0)
	address := serve(t, memory.New(basin))
	s := connect(t, address, client.Over(b)).Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	b.posts = 1
	if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}}); !errors.Is(err, client.ErrUndecided) {
		t.Error(err)
	}
	b.posts = 1
	// The same records stand where they were expected: they may be another's.
	if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("b")}, Match: client.At(1)}); !errors.Is(err, client.ErrUndecided) {
		t.Error(err)
	}
	if got := bodies(t, s); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("%q", got)
	}
	w := s.Writer(t.Context())
	_ = w.Add(client.Text("c"))
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	// Another appends: the Writer finds out, and goes on without expecting numbers.
	if _, err := connect(t, address).Stream(basin, "x").Append(t.Context(), client.Batch{Records: []client.Record{client.Text("d")}}); err != nil {
		t.Fatal(err)
	}
	_ = w.Add(client.Text("e"))
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	if got := bodies(t, s); !slices.Equal(got, []string{"a", "b", "c", "d", "e"}) {
		t.Errorf("%q", got)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
}

// refusing carries requests until an append, of whose answer it loses the end. What it does
// afterwards the test says.
type refusing struct {
	http.RoundTripper
	appends int
	after   func(r *http.Request) (*http.Response, error)
}

func (f *refusing) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPost || !strings.HasSuffix(r.URL.Path, "/records") {
		return f.RoundTripper.RoundTrip(r)
	}
	if f.appends++; f.appends > 1 {
		return f.after(r)
	}
	answer, err := f.RoundTripper.RoundTrip(r)
	if err == nil {
		answer.Body = lostBody{answer.Body}
	}
	return answer, err
}

// The first attempt may be in, whatever becomes of the second.
func TestALaterRefusalSettlesNoLostAnswer(t *testing.T) {
	t.Parallel()
	f := &refusing{RoundTripper: newBroken(0), after: func(*http.Request) (*http.Response, error) { return nil, errLost }}
	s := connect(t, serve(t, memory.New(basin)), client.Over(f), client.Patience(time.Millisecond)).Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}, Match: client.At(0)}); !errors.Is(err, client.ErrUndecided) {
		t.Errorf("the record is in, and the client says: %v", err)
	}
}

// A refusal that breaks off does not say what it refuses.
func TestARefusalThatBreaksOffIsNone(t *testing.T) {
	t.Parallel()
	f := &refusing{RoundTripper: newBroken(0)}
	f.after = f.RoundTripper.RoundTrip
	s := connect(t, serve(t, memory.New(basin)), client.Over(f)).Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	var moved *client.Moved
	if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}, Match: client.At(7)}); !errors.As(err, &moved) || moved.Next != 0 {
		t.Errorf("the next record gets number 0, and the client says: %v", err)
	}
}

func TestAWriterEndsWithItsContext(t *testing.T) {
	t.Parallel()
	service := memory.New(basin)
	service.Latency = time.Minute
	s := connect(t, serve(t, service)).Stream(basin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := s.Writer(ctx)
	_ = w.Add(client.Text("a"))
	bodies(t, s, client.Follow(), client.Count(1)) // The record is in, and its acknowledgement is delayed.
	cancel()
	if err := w.Close(); !errors.Is(err, client.ErrUndecided) || w.Progress().Undecided != 1 {
		t.Errorf("%v, %+v", err, w.Progress())
	}
	idle := s.Writer(ctx)
	if err := idle.Flush(); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := idle.Close(); err != nil && !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// The answer to an append is lost, and a consumer trims the record before the append is sent again:
// then nobody knows, and the record is not appended twice.
func TestATrimHidesWhatBecameOfAnAppend(t *testing.T) {
	t.Parallel()
	service := memory.New(basin)
	service.TrimAfter = 0
	address := serve(t, service)
	other := connect(t, address).Stream(basin, "x")
	if err := other.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	trimming := func() *refusing {
		f := &refusing{RoundTripper: newBroken(0)}
		f.after = func(r *http.Request) (*http.Response, error) {
			tail, err := other.Tail(t.Context())
			if err == nil {
				err = other.Trim(t.Context(), tail.SeqNum)
			}
			if err != nil {
				t.Error(err)
			}
			f.after = f.RoundTripper.RoundTrip
			return f.RoundTripper.RoundTrip(r)
		}
		return f
	}
	s := connect(t, address, client.Over(trimming())).Stream(basin, "x")
	if _, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}, Match: client.At(0)}); !errors.Is(err, client.ErrUndecided) {
		t.Errorf("an append: %v", err)
	}
	before, err := other.Tail(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := connect(t, address, client.Over(trimming())).Stream(basin, "x").Writer(t.Context())
	_ = w.Add(client.Text("b"))
	if err := w.Close(); !errors.Is(err, client.ErrUndecided) {
		t.Errorf("a Writer: %v", err)
	}
	if after, err := other.Tail(t.Context()); err != nil || after.SeqNum != before.SeqNum+2 { // the record and the trim
		t.Errorf("the stream went from %d to %d: %v", before.SeqNum, after.SeqNum, err)
	}
}
