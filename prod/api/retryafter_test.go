package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

type limited struct{ api.Service }

func (limited) Resolve(context.Context, api.Request) (api.Stream, *api.Destination, error) {
	return nil, nil, s2.Errorf(s2.CodeRateLimited, "no room")
}

func (limited) Origin() (cluster string, generation uint32) { return "", 0 }

func TestARateLimitSaysWhenToRetry(t *testing.T) {
	t.Parallel()
	answer := serve(t, api.Config{Service: limited{}}).send("POST", "/streams/x/records", `{"records":[{}]}`)
	if answer.StatusCode != 429 || answer.Header.Get("Retry-After") != "1" {
		t.Errorf("%s, %v", answer.Status, answer.Header)
	}
}

func TestManyRefusalsAreDelayed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const perSecond, atOnce = 1000, 5000
	synctest.Test(t, func(t *testing.T) {
		ending, end := context.WithCancel(t.Context())
		h := api.New(api.Config{Service: limited{}, Ending: ending})
		var refused atomic.Int64
		send := func(requests int, forwardedBy string) {
			for range requests {
				go func() {
					w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/streams/x/records/tail", nil)
					r.Header.Set("S2-Basin", basin)
					if forwardedBy != "" {
						r.Header.Set("Nova-Forwarded", forwardedBy)
					}
					if h.ServeHTTP(w, r); w.Code == http.StatusTooManyRequests {
						refused.Add(1)
					}
				}()
			}
		}
		expect := func(when string, want int64) {
			t.Helper()
			synctest.Wait()
			if got := refused.Swap(0); got < want-1 || got > want+1 {
				t.Errorf("%s %d requests are refused, want %d", when, got, want)
			}
		}
		send(atOnce+2*perSecond, "")
		expect("at once", atOnce)
		send(10, "")
		expect("beyond the longest delay", 10)
		time.Sleep(time.Second)
		expect("in a second", perSecond)
		send(10, "1")
		expect("for another star", 10)
		end()
		expect("at the shutdown", perSecond)
	})
}
