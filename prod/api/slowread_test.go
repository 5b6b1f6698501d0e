package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// slowStore is a Service that takes a second for each record that it reads.
type slowStore struct{ api.Service }

func (s slowStore) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	stream, to, err := s.Service.Resolve(ctx, q)
	return slowStoreStream{stream}, to, err
}

type slowStoreStream struct{ api.Stream }

func (s slowStoreStream) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	return s.Stream.Read(ctx, from, func(r s2.RawRecord) bool {
		time.Sleep(time.Second)
		return take(r)
	})
}

// batchCounter notes how many records each write of an answer has.
type batchCounter struct {
	*httptest.ResponseRecorder
	batches []int
}

func (w *batchCounter) Write(b []byte) (int, error) {
	if n := strings.Count(string(b), "xxx"); n > 0 {
		w.batches = append(w.batches, n)
	}
	return w.ResponseRecorder.Write(b)
}

func TestASlowReadSendsWhatItHas(t *testing.T) {
	for media, want := range map[s2.Media][]int{s2.Events: {1, 2, 2}, s2.Session: {1, 2, 2}, s2.Text: {1, 2, 2}, s2.JSON: {5}} {
		synctest.Test(t, func(t *testing.T) {
			stars := direct{"a": api.New(api.Config{Service: slowStore{serviceWith(t, "s")}})}
			for range 5 {
				stars.append(t, "a", "s", 3)
			}
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/streams/s/records?seq_num=0&count=9", nil)
			r.Header.Set("S2-Basin", basin)
			if media == s2.Session {
				r.Header.Set("Content-Type", media.ContentType())
			} else {
				r.Header.Set("Accept", media.ContentType())
			}
			w := &batchCounter{ResponseRecorder: httptest.NewRecorder()}
			if stars["a"].ServeHTTP(w, r); !slices.Equal(w.batches, want) {
				t.Errorf("%s: status %d with batches of %v records, want %v", media.ContentType(), w.Code, w.batches, want)
			}
		})
	}
}
