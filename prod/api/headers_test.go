package api_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"nova/prod/api"
	"nova/prod/s2"
)

// use is one way to append to a stream or to read it. Each append has the single record "x".
type use struct {
	method, query, body string
	fields              []string
}

func (u use) path(stream string) string { return "/streams/" + stream + "/records" + u.query }

func everyUse(t *testing.T) map[string]use {
	batch := (&s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: []byte("x")}}}}).EncodeProto()
	frame, err := s2.EncodeFrame(batch, s2.NoCompression, false)
	if err != nil {
		t.Fatal(err)
	}
	uses := map[string]use{}
	bodies := map[s2.Media]string{s2.JSON: `{"records":[{"body":"x"}]}`, s2.Protobuf: string(batch), s2.Session: string(frame), s2.Text: "x\n", s2.Lines: `{"body":"x"}`}
	for m, name := range map[s2.Media]string{s2.JSON: "json", s2.Protobuf: "protobuf", s2.Session: "session", s2.Events: "events", s2.Text: "text", s2.Lines: "lines"} {
		asks := "Accept"
		if m == s2.Session {
			asks = "Content-Type"
		}
		uses["read-"+name] = use{"GET", "?seq_num=0&wait=0", "", []string{asks, m.ContentType()}}
		if m != s2.Events {
			uses["append-"+name] = use{"POST", "", bodies[m], []string{"Content-Type", m.ContentType()}}
		}
	}
	return uses
}

// forwardingTo returns a star that forwards every request for records.
func forwardingTo(t *testing.T, leader *server) *server {
	near := serve(t, api.Config{})
	near.service.Elsewhere = func(api.Address) string { return leader.URL }
	return near
}

func TestTheConfigHeaderConfiguresANewStreamOnly(t *testing.T) {
	t.Parallel()
	leader := serve(t, api.Config{})
	const hour = `{"retention_policy":{"age":3600}}`
	leader.does("POST", "/streams/off/records", `{"records":[{}]}`, 404, "stream_not_found", s2.StreamConfigHeader, hour)
	leader.does("PATCH", "/basins/"+basin, `{"create_stream_on_append":true,"create_stream_on_read":true,"default_stream_config":{"storage_class":"express"}}`, 200, "")
	for route, s := range map[string]*server{"direct": leader, "forwarded": forwardingTo(t, leader)} {
		for name, u := range everyUse(t) {
			name = route + "-" + name
			with := func(config string) []string { return append([]string{s2.StreamConfigHeader, config}, u.fields...) }
			s.does(u.method, u.path(name), u.body, 400, "s2-stream-config", with(`{"retention_policy":{"age":0}}`)...)
			leader.does("GET", "/streams/"+name, "", 404, "stream_not_found")
			for _, config := range []string{hour, `{"retention_policy":{"age":5}}`} {
				s.send(u.method, u.path(name), u.body, with(config)...)
				leader.does("GET", "/streams/"+name, "", 200, `{"storage_class":"express","retention_policy":{"age":3600}`)
			}
			s.does(u.method, u.path(name), u.body, 400, "bad_header", with("{")...)
		}
	}
}

func TestUnknownHeadersAreLoggedOnceAndCounted(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	var counted headerCount
	s := serve(t, api.Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Headers: &counted})
	for range 2 {
		s.does("GET", "/streams", "", 200, "", "s2-next-thing", "hidden", "S2-Format", "raw", "X-Other", "1")
	}
	s.does("GET", "/streams", "", 200, "", "S2-Next-Thing", "hidden", "Nova-Forwarded", "1")
	var many []string
	for i := range 150 {
		many = append(many, fmt.Sprintf("S2-%d-%s", i, strings.Repeat("a", 500)), "1")
	}
	s.does("GET", "/streams", "", 200, "", many...)
	s.Close() // The handlers have ended.
	got := log.String()
	if strings.Count(got, "S2-Next-Thing") != 1 || strings.Contains(got, "hidden") || strings.Count(got, "\n") != 100 || len(got) > 30_000 {
		t.Errorf("the log is\n%s", got)
	}
	if counted.Load() != 152 {
		t.Errorf("%d headers are counted, want 152", counted.Load())
	}
}

func TestProxiesNeitherHoldNorKeepAnswers(t *testing.T) {
	t.Parallel()
	leader := serve(t, api.Config{})
	leader.creates("s")
	leader.appends("s", "a")
	for _, s := range []*server{leader, forwardingTo(t, leader)} {
		for name, u := range everyUse(t) {
			want := http.Header{"Cache-Control": {"no-store"}}
			if name == "append-session" || u.method == "GET" && name != "read-json" && name != "read-protobuf" {
				want = http.Header{"Cache-Control": {"no-cache, no-transform"}, "X-Accel-Buffering": {"no"}}
			}
			got := s.send(u.method, u.path("s"), u.body, u.fields...).Header
			for _, field := range []string{"Cache-Control", "X-Accel-Buffering"} {
				if fmt.Sprint(got[field]) != fmt.Sprint(want[field]) {
					t.Errorf("%s: %s is %q, want %q", name, field, got[field], want[field])
				}
			}
		}
		if got := s.send("GET", "/streams/none/records", "").Header["Cache-Control"]; len(got) != 1 || got[0] != "no-store" {
			t.Errorf("an error has Cache-Control %q", got)
		}
	}
}

func TestAQuietFollowerOfLinesGetsTheHeadAtOnce(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("s")
	answer := s.send("GET", "/streams/s/records?wait=60&count=1", "", usesText...)
	s.appends("s", "a")
	line := make([]byte, 2)
	if _, err := answer.Body.Read(line); string(line) != "a\n" {
		t.Errorf("the follower got %q, %v", line, err)
	}
}

type headerCount struct{ atomic.Int64 }

func (c *headerCount) CountUnknownHeader() { c.Add(1) }
