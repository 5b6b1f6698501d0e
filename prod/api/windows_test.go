package api_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/budget"
)

// Five uploads of one connection find no memory. Over HTTP/2, only three may keep their windows.
func TestWaitingUploadsAreRefusedInTime(t *testing.T) {
	for protocol, want := range map[int][]float64{1: {10, 10, 10, 10, 10}, 2: {1, 1, 10, 10, 10}} {
		synctest.Test(t, func(t *testing.T) {
			bodies := budget.NewPool(1)
			bodies.TryBorrow(t.Context(), 1, 1)
			h := api.New(api.Config{Service: serviceWith(t, "x"), Memory: api.Memory{Bodies: bodies}})
			answers, began := make(chan *httptest.ResponseRecorder), time.Now()
			for range want {
				go func() {
					w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/x/records", strings.NewReader(strings.Repeat(" ", 1<<20)))
					r.Header.Set("S2-Basin", basin)
					r.ProtoMajor = protocol
					h.ServeHTTP(w, r)
					answers <- w
				}()
			}
			var seconds []float64
			for range want {
				if w := <-answers; w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
					t.Errorf("status %d, %v", w.Code, w.Header())
				}
				seconds = append(seconds, time.Since(began).Seconds())
			}
			if !slices.Equal(seconds, want) {
				t.Errorf("HTTP/%d: refused after %v seconds, want %v", protocol, seconds, want)
			}
		})
	}
}

// Lines of a known length wait for their turn. Others are sessions, which are refused at once.
func TestAnUploadOfLinesWaitsForMemory(t *testing.T) {
	lines := strings.Repeat(strings.Repeat("x", 99)+"\n", 200)
	for _, c := range []struct {
		media        string
		length, want int
	}{
		{"text/plain", len(lines), http.StatusOK},
		{"text/plain", -1, http.StatusTooManyRequests},
		{"s2s/proto", len(lines), http.StatusTooManyRequests},
	} {
		synctest.Test(t, func(t *testing.T) {
			sessions := budget.NewPool(1)
			defer time.AfterFunc(5*time.Second, sessions.TryBorrow(t.Context(), 1, 1).Return).Stop()
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/x/records", strings.NewReader(lines))
			r.Header.Set("S2-Basin", basin)
			r.Header.Set("Content-Type", c.media)
			r.ContentLength = int64(c.length)
			api.New(api.Config{Service: serviceWith(t, "x"), Memory: api.Memory{Sessions: sessions}}).ServeHTTP(w, r)
			if w.Code != c.want {
				t.Errorf("%+v: status %d: %s", c, w.Code, w.Body)
			}
		})
	}
}
