package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
)

// held is a Service whose streams open only once a channel is closed.
type held struct {
	api.Service
	until <-chan struct{}
}

func (h held) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	<-h.until
	return h.Service.Resolve(ctx, q)
}

// direct carries a request to the handler of its host, without a network.
type direct map[string]http.Handler

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	d[r.URL.Host].ServeHTTP(w, r.Clone(r.Context()))
	return w.Result(), nil
}

func (d direct) append(t *testing.T, host, stream string, bytes int) {
	body := fmt.Sprintf(`{"records":[{"body":%q}]}`, strings.Repeat("x", bytes))
	r, w := httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1/v1/streams/"+stream+"/records", strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("S2-Basin", basin)
	if d[host].ServeHTTP(w, r); w.Code != http.StatusOK {
		t.Errorf("append to %s through %s: %d %s", stream, host, w.Code, w.Body)
	}
}

func serviceWith(t *testing.T, stream string) *memory.Service {
	t.Helper()
	s := memory.New(basin)
	if _, err := s.CreateStream(t.Context(), basin, s2.CreateStream{Stream: stream}, ""); err != nil {
		t.Fatal(err)
	}
	return s
}

// Each of two stars has its memory full of appends for the other.
func TestCrossedAppendsDoNotDeadlock(t *testing.T) {
	for name, c := range map[string]struct {
		requests int64
		bytes    int
	}{"small": {1, 1}, "long": {32 << 20, 2 * s2.SmallBody}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stars, full, others := direct{}, make(chan struct{}), map[string]string{"a": "b", "b": "a"}
				for own, other := range others {
					s := serviceWith(t, own)
					s.Elsewhere = func(at api.Address) string { return map[string]string{other: "http://" + other}[at.Stream] }
					stars[own] = api.New(api.Config{Service: held{s, full}, Stars: stars, Memory: api.Memory{
						Requests: budget.NewPool(c.requests), Bodies: budget.NewPool(1), ForwardedRequests: budget.NewPool(1), ForwardedBodies: budget.NewPool(1),
					}})
				}
				var clients sync.WaitGroup
				t.Cleanup(clients.Wait)
				for own, other := range others {
					for range 3 {
						clients.Go(func() { stars.append(t, own, other, c.bytes) })
					}
				}
				synctest.Wait()
				close(full)
				done := false
				go func() { clients.Wait(); done = true }()
				if synctest.Wait(); !done {
					t.Error("the stars wait for each other")
				}
			})
		})
	}
}

func TestLongForwardedBatchesHoldUpNoSmallOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bodies, near := budget.NewPool(1), serviceWith(t, "y")
		full, err := bodies.Borrow(t.Context(), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		near.Elsewhere = func(api.Address) string { return "http://far" }
		stars := direct{"far": api.New(api.Config{Service: serviceWith(t, "x"), Memory: api.Memory{ForwardedBodies: bodies}})}
		stars["near"] = api.New(api.Config{Service: near, Stars: stars})
		var long sync.WaitGroup
		long.Go(func() { stars.append(t, "near", "x", 2*s2.SmallBody) })
		synctest.Wait()
		defer time.AfterFunc(time.Minute, full.Return).Stop()
		began := time.Now()
		if stars.append(t, "near", "x", 100); time.Since(began) != 0 {
			t.Errorf("a small append waited %v", time.Since(began))
		}
		full.Return()
		long.Wait()
	})
}

func TestSmallAppendsHoldLittleWhileTheirStreamOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		open, requests := make(chan struct{}), budget.NewPool(32<<20)
		stars := direct{"a": api.New(api.Config{Service: held{serviceWith(t, "x"), open}, Memory: api.Memory{Requests: requests}})}
		go stars.append(t, "a", "x", 100)
		synctest.Wait()
		if used := requests.UsedBytes(); used == 0 || used > 32<<10 {
			t.Errorf("an append of 100 bytes holds %d", used)
		}
		close(open)
		synctest.Wait()
	})
}
