package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// restarting fails its first requests: each after a connection was made, or without one.
type restarting struct {
	http.RoundTripper
	connects []bool
}

func (f *restarting) RoundTrip(r *http.Request) (*http.Response, error) {
	if len(f.connects) == 0 {
		return f.RoundTripper.RoundTrip(r)
	}
	if f.connects[0] {
		httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	}
	f.connects = f.connects[1:]
	return nil, errLost
}

func TestANewClientWaitsOnlyForAStarThatItHasConnectedTo(t *testing.T) {
	t.Parallel()
	for _, connected := range []bool{true, false} {
		over := &restarting{RoundTripper: newBroken(0), connects: []bool{connected, false, false}}
		c := connect(t, serve(t, memory.New(basin)), client.Over(over), client.Patience(time.Minute))
		if err := c.Stream(basin, "x").Create(t.Context(), s2.StreamConfig{}); (err == nil) != connected {
			t.Errorf("connected %t: %v", connected, err)
		}
	}
}

func TestBackPressureOutlastsThePatience(t *testing.T) {
	t.Parallel()
	var held atomic.Int64
	api := api.New(api.Config{Service: memory.New(basin)})
	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if held.Load() > 0 {
			api.ServeHTTP(w, r)
			return
		}
		status, body := s2.EncodeError(s2.Errorf(s2.CodeRateLimited, "the disk is full"))
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write(body)
	}))
	defer full.Close()
	c := connect(t, full.URL, client.Patience(0), client.OnBackPressure(func(error) { held.Add(1) }))
	if err := c.Stream(basin, "x").Create(t.Context(), s2.StreamConfig{}); err != nil || held.Load() != 1 {
		t.Errorf("after %d refusals: %v", held.Load(), err)
	}
}

// frozenServer takes requests, and never answers.
type frozenServer struct{}

func (frozenServer) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

func TestThePatienceEndsTheWaitForAFrozenServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, "frozen", client.Over(frozenServer{}), client.Patience(10*time.Minute), client.OnWait(func(error, time.Duration) {}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		_, err := c.Stream(basin, "x").Tail(ctx)
		if took := time.Since(began); err == nil || took < 10*time.Minute || took > 11*time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// seldomReachable passes one request every 30 seconds. Like a proxy that cuts sessions, it ends a read after one new record.
type seldomReachable struct {
	api  http.Handler
	last time.Time
}

func (s *seldomReachable) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		if time.Since(s.last) < 30*time.Second {
			return nil, errLost
		}
		r, s.last = r.Clone(r.Context()), time.Now()
		r.URL.RawQuery += "&count=2"
	}
	answer := httptest.NewRecorder()
	s.api.ServeHTTP(answer, r)
	return answer.Result(), nil
}

func TestAFollowerHasItsWholePatienceForEachOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		over := &seldomReachable{api: api.New(api.Config{Service: memory.New(basin)})}
		stream := connect(t, "http://a", client.Over(over), client.Patience(40*time.Second)).Stream(basin, "s")
		if err := stream.Create(t.Context(), s2.StreamConfig{}); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Append(t.Context(), client.Batch{Records: slices.Repeat([]client.Record{client.Text("r")}, 4)}); err != nil {
			t.Fatal(err)
		}
		for r, err := range stream.Read(t.Context(), client.Follow()) {
			if err != nil {
				t.Fatal(err)
			}
			if r.SeqNum == 3 {
				return
			}
		}
		t.Error("the follower has ended")
	})
}
