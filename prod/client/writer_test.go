package client

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/s2"
)

// A batch of a broken session comes in just after the client has read its place.
func TestALateBatchIsNotTakenForATrim(t *testing.T) {
	star := api.New(api.Config{Service: memory.New(DefaultBasin)})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/tail") {
			late := httptest.NewRequest(http.MethodPost, "/v1/streams/x/records", strings.NewReader(`{"records":[{"body":"late"}]}`))
			late.Header.Set("S2-Basin", DefaultBasin)
			star.ServeHTTP(httptest.NewRecorder(), late)
		}
		star.ServeHTTP(w, r)
	}))
	defer server.Close()
	c, err := New(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := c.Stream(DefaultBasin, "x")
	if err := s.Create(t.Context(), s2.StreamConfig{}); err != nil {
		t.Fatal(err)
	}
	if same, err := s.stands(t.Context(), &s2.AppendInput{Records: []Record{Text("late")}, MatchSeqNum: At(0)}); !same || err != nil {
		t.Errorf("the batch is found: %t, %v", same, err)
	}
}

// A tag stands for the records that were sent with it.
func TestABatchThatMayBeInDoesNotGrow(t *testing.T) {
	sent := Text("a")
	w := &Writer{queue: []*piece{{in: s2.AppendInput{Records: []Record{sent}}, size: sent.MeteredSize(), risk: true}}}
	w.changed = sync.NewCond(&w.mu)
	for range 2 {
		if err := w.Add(Text("b")); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.queue) != 2 || len(w.queue[0].in.Records) != 1 || len(w.queue[1].in.Records) != 2 {
		t.Errorf("%d batches wait, and the one that was sent has %d records", len(w.queue), len(w.queue[0].in.Records))
	}
}

// A server that stores no tags may have the batch, so equal records without one decide nothing.
func TestEqualRecordsWithoutATagLeaveABatchUndecided(t *testing.T) {
	server := httptest.NewServer(api.New(api.Config{Service: memory.New(DefaultBasin)}))
	defer server.Close()
	c, err := New(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := c.Stream(DefaultBasin, "x")
	err = s.Create(t.Context(), s2.StreamConfig{})
	if _, failure := s.Append(t.Context(), Batch{Records: []Record{Text("a")}}); err != nil || failure != nil {
		t.Fatal(err, failure)
	}
	for body, want := range map[string]error{"a": errMayBeOwn, "b": nil} {
		w := &Writer{s: s, ctx: t.Context(), queue: []*piece{{in: s2.AppendInput{Records: []Record{Text(body)}, Tag: 1}, risk: true}}}
		if displaced, err := w.recoverMatched(); !errors.Is(err, want) || displaced != (want == nil) {
			t.Errorf("%s: displaced: %t, %v", body, displaced, err)
		}
	}
}
