package api_test

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/s2"
)

// counts is a Usage of one process.
type counts struct {
	mu       sync.Mutex
	traffic  s2.Traffic
	failures int
}

func (c *counts) Count(_ string, t s2.Traffic) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.traffic = c.traffic.Plus(t)
}

func (c *counts) CountAppend(basin string, bytes int64, _ time.Duration) {
	c.Count(basin, s2.Traffic{Appends: 1, AppendedBytes: bytes})
}

func (c *counts) CountFailure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failures++
}

func (c *counts) ByBasin(context.Context) (func(string) s2.BasinUsage, error) {
	return func(string) s2.BasinUsage {
		c.mu.Lock()
		defer c.mu.Unlock()
		return s2.BasinUsage{LastHour: c.traffic}
	}, nil
}

// refusing is a service that refuses to open a stream whose name is the code of an error.
type refusing struct{ api.Service }

func (r refusing) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	if q.At.Stream != "a" {
		return nil, nil, s2.Errorf(s2.Code(q.At.Stream), "refused")
	}
	return r.Service.Resolve(ctx, q)
}

func TestUsageCountsWhatWasServed(t *testing.T) {
	var c counts
	s := serve(t, api.Config{Service: refusing{memory.New(basin)}, Usage: &c})
	s.does("POST", "/streams", `{"stream": "a"}`, http.StatusCreated, "")
	s.does("POST", "/streams/a/records", `{"records": [{"body": "12"}, {"headers": [["k", "v"]]}]}`, http.StatusOK, "")
	s.does("POST", "/streams/a/records", "1234", http.StatusOK, "", "Content-Type", "text/plain")
	s.does("POST", "/streams/a/records", `{"records": [{}], "match_seq_num": 0}`, http.StatusPreconditionFailed, "")
	s.does("GET", "/streams/a/records?seq_num=0&count=1", "", http.StatusOK, "")
	s.does("GET", "/streams/a/records?seq_num=0&count=3", "", http.StatusOK, "[DONE]", "Accept", "text/event-stream")
	s.does("GET", "/streams/a/records/tail", "", http.StatusOK, "")
	for code, status := range map[string]int{"rate_limited": 429, "unavailable": 503, "stream_not_found": 404, "not_implemented": 501} {
		s.does("GET", "/streams/"+code+"/records", "", status, code)
	}
	s.does("GET", "/basins?usage=true", "", http.StatusOK, `"last_hour":{"appends":2,"appended_bytes":34,"reads":2,"read_bytes":44}`)
	s.does("GET", "/basins?usage=yes", "", http.StatusBadRequest, "true or false")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failures != 2 {
		t.Errorf("%d failures, want those with 429 and 503", c.failures)
	}
}
