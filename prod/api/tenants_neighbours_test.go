package api_test

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// Long bodies share an HTTP/2 connection with the small appends of a client that has no limit.
func TestPacedLinesSpareTheNeighboursOnTheirConnection(t *testing.T) {
	const lines = 1000
	text := numberedLines(lines)
	for _, c := range []struct {
		hasLength bool
		bodies    int
	}{{true, 4}, {true, 6}, {false, 4}} {
		synctest.Test(t, func(t *testing.T) {
			p := newLimitedPair(t, api.TenantLimits{BytesPerSecond: 128 << 10}, "leader", 2)
			p.postBatch(5) // It opens the connection.
			var posts sync.WaitGroup
			var passed atomic.Int64
			post := func(body io.Reader) {
				got := p.post(s2.Text, body)
				if got.status == http.StatusOK {
					passed.Add(1)
				} else if !strings.Contains(got.body, "HTTP/2 connection") || !strings.Contains(got.body, `"records":0`) || got.header.Get("Retry-After") == "" {
					t.Errorf("%+v: %v", c, got)
				}
			}
			for range c.bodies {
				body := io.MultiReader(strings.NewReader(text[:1000]), pause(time.Second), strings.NewReader(text[1000:]))
				if c.hasLength {
					body = announced{body, int64(len(text))}
				}
				posts.Go(func() { post(body) })
			}
			time.Sleep(2100 * time.Millisecond)
			post(strings.NewReader(text))
			for range 20 {
				began := time.Now()
				answer, err := p.begin("", http.MethodPost, "/x/records", s2.Text, strings.NewReader("hello"))
				if err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusOK || time.Since(began) > 10*time.Millisecond {
					t.Errorf("%+v: the neighbour gets %+v after %v: %v", c, answer, time.Since(began), err)
				}
				time.Sleep(130 * time.Millisecond)
			}
			if posts.Wait(); passed.Load() != 4 || len(p.stored()) != 1+20+4*lines {
				t.Errorf("%+v: %d bodies have passed, and %d records are stored", c, passed.Load(), len(p.stored()))
			}
			time.Sleep(time.Minute)
			if post(strings.NewReader(text)); passed.Load() != 5 {
				t.Errorf("%+v: bodies that have ended keep another out", c)
			}
		})
	}
}

// pause is an empty reader that takes a time.
type pause time.Duration

func (p pause) Read([]byte) (int, error) {
	time.Sleep(time.Duration(p))
	return 0, io.EOF
}

// announced is a body with a Content-Length.
type announced struct {
	io.Reader
	length int64
}

func TestALimitThatEndsAnUnconditionalPythonSessionIsLogged(t *testing.T) {
	for _, c := range []struct {
		agent string
		match *uint64
		lines int
	}{{"s2-sdk-python/0.13.0", nil, 1}, {"s2-sdk-python/0.13.0", new(uint64(1)), 0}, {"s2-sdk-go/0.1", nil, 0}} {
		synctest.Test(t, func(t *testing.T) {
			p := newLimitedPair(t, api.TenantLimits{BytesPerSecond: 1000}, "leader", 1)
			p.postBatch(50_000)
			var log strings.Builder
			config, in := p.servers["leader"].config, batch(strings.Repeat("x", 3000))
			config.Log, in.MatchSeqNum = slog.New(slog.NewTextHandler(&log, nil)), c.match
			frame, err := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
			if err != nil {
				t.Fatal(err)
			}
			api := api.New(config)
			for range 3 {
				w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/x/records", bytes.NewReader(frame))
				r.Header = http.Header{"S2-Basin": {basin}, "Authorization": {"Bearer " + publisher}, "Content-Type": {s2.Session.ContentType()}, "User-Agent": {c.agent}}
				if api.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "rate_limited") {
					t.Errorf("the session ends with %q", w.Body)
				}
			}
			if strings.Count(log.String(), `set match_seq_num" token=acme`) != c.lines {
				t.Errorf("%+v: the log has %q", c, &log)
			}
		})
	}
}

// Six bodies without a length are open before any sends. Then each sends fast.
func TestAStreamedBodyIsRefusedAtItsFirstBytesIfTheWindowIsTaken(t *testing.T) {
	for _, asked := range []string{"leader", "entry"} {
		synctest.Test(t, func(t *testing.T) {
			p := newLimitedPair(t, api.TenantLimits{BytesPerSecond: 1 << 20}, asked, 2)
			p.postBatch(5) // It opens the connection.
			var posts sync.WaitGroup
			for i := range 6 {
				posts.Go(func() {
					begin := pause(time.Second + time.Duration(i)*time.Millisecond)
					got := p.post(s2.Text, io.MultiReader(begin, strings.NewReader(numberedLines(100)), pause(time.Second)))
					refused := got.status == http.StatusTooManyRequests && strings.Contains(got.body, `"records":0,"undecided":0`)
					if refused != (i >= 4) {
						t.Errorf("at the %s, body %d: %v", asked, i, got)
					}
				})
			}
			if posts.Wait(); len(p.stored()) != 1+4*100 {
				t.Errorf("at the %s, %d records are stored", asked, len(p.stored()))
			}
		})
	}
}
