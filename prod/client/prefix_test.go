package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// reappearing is a server on which a producer creates a stream again after each of some deletions.
type reappearing struct {
	api     http.Handler
	service *memory.Service
	again   atomic.Int64
	isOld   bool   // it ignores the parameter require
	tokens  string // the list of access tokens, in JSON
}

func (s *reappearing) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set(client.UndoHeader, "1000 600000")
	w.Header().Set(client.ClusterHeader, client.Cluster{ID: "one", Prefix: new("")}.Encode())
	if s.isOld {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "&require=delete-stream", "", 1)
	}
	if s.tokens != "" && r.URL.Path == "/v1/access-tokens" {
		w.Header().Set("Content-Type", "application/json")
		_, err := fmt.Fprintf(w, `{"access_tokens": [%s], "has_more": false}`, s.tokens)
		return w.Result(), err
	}
	s.api.ServeHTTP(w, r)
	var err error
	if r.Method == http.MethodDelete && s.again.Add(-1) >= 0 {
		_, err = s.service.CreateStream(r.Context(), basin, s2.CreateStream{Stream: "users/42/a"}, "")
	}
	return w.Result(), err
}

func planDeletion(t *testing.T, s *reappearing) (*client.Deletion, error) {
	s.service = memory.New(basin)
	s.api = api.New(api.Config{Service: s.service})
	c, err := client.New("server", client.Over(s))
	if err == nil {
		err = c.Stream(basin, "users/42/a").Create(t.Context(), s2.StreamConfig{})
	}
	if err != nil {
		t.Fatal(err)
	}
	prefix, err := c.Prefix(basin, "users/42/")
	if err != nil {
		t.Fatal(err)
	}
	return prefix.PlanDeletion(t.Context())
}

func TestADeletionMakesAtMostThreePasses(t *testing.T) {
	for again, want := range map[int64]error{2: nil, 3: client.ErrStreamsReappear} {
		synctest.Test(t, func(t *testing.T) {
			s := &reappearing{}
			s.again.Store(again)
			d, err := planDeletion(t, s)
			if err != nil {
				t.Fatal(err)
			}
			var deletedAtUndo []int64
			err = d.Run(t.Context(), func(client.Clock) { deletedAtUndo = append(deletedAtUndo, d.Deleted.Load()) })
			if !errors.Is(err, want) || d.Deleted.Load() != 3 || d.DeletedAt.IsZero() != (want != nil) {
				t.Errorf("with %d returns of the stream: %v after %d deletions, at %v", again, err, d.Deleted.Load(), d.DeletedAt)
			}
			if fmt.Sprint(deletedAtUndo) != "[0]" {
				t.Errorf("the undo is offered after %v deletions, want once before the first", deletedAtUndo)
			}
		})
	}
}

func TestADeletionFailsIfATokenWasIssuedAfterItsPlan(t *testing.T) {
	for prefix, want := range map[string]error{"users/42/": client.ErrTokensReappear, "users/43/": nil} {
		synctest.Test(t, func(t *testing.T) {
			s := &reappearing{}
			d, err := planDeletion(t, s)
			if err != nil {
				t.Fatal(err)
			}
			s.tokens = fmt.Sprintf(`{"id": "renewed", "scope": {"basins": {"exact": %q}, "streams": {"prefix": %q}}}`, basin, prefix)
			if err := d.Run(t.Context(), nil); !errors.Is(err, want) || d.DeletedAt.IsZero() != (want != nil) {
				t.Errorf("with a new token for %s: %v, at %v", prefix, err, d.DeletedAt)
			}
		})
	}
}

func TestADeletionNeedsAServerThatChecksTheTokensScope(t *testing.T) {
	if _, err := planDeletion(t, &reappearing{isOld: true}); !strings.Contains(fmt.Sprint(err), "whether the token covers the prefix") {
		t.Errorf("the plan on an old server: %v", err)
	}
}
