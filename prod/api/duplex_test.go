package api_test

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/s2"
)

// A request that is refused before its body has ended announces the end of its connection, and
// the server does not panic. One that succeeds keeps the connection.
func TestEarlyRefusalsEndTheConnection(t *testing.T) {
	t.Parallel()
	var logged strings.Builder
	s := &server{t: t, Server: httptest.NewUnstartedServer(api.New(api.Config{Service: memory.New(basin)}))}
	s.Config.ErrorLog = log.New(&logged, "", 0)
	s.Start()
	s.creates("x")
	for _, c := range []struct {
		stream, media, encoding, body string
		status                        int
		closes                        bool
	}{
		{"nope", "text/plain", "", "x", 404, true},
		{"nope", s2.Session.ContentType(), "", "x", 404, true},
		{"x", "text/plain", "deflate", "x", 415, true},
		{"x", "text/plain", "gzip", strings.Repeat("x", 10_000), 400, true},
		{"x", "application/x-ndjson", "", strings.Repeat("this line is not a JSON object\n", 4000), 400, true},
		{"x", "application/x-ndjson", "", `{"seq_num":7,"headers":[["","fence"]],"body":"copied"}`, 422, true},
		{"x", s2.Session.ContentType(), "", strings.Repeat("\xff", 10_000), 200, true},
		{"x", "text/plain", "", "x", 200, false},
	} {
		answer := s.send("POST", "/streams/"+c.stream+"/records", c.body, "Content-Type", c.media, "Content-Encoding", c.encoding)
		if body, err := io.ReadAll(answer.Body); err != nil || answer.StatusCode != c.status || answer.Close != c.closes {
			t.Errorf("%s %s %.20q: status %d, closes %v, %q, %v", c.media, c.encoding, c.body, answer.StatusCode, answer.Close, body, err)
		}
	}
	s.does("GET", "/streams/x/records/tail", "", 200, `"seq_num":1,`)
	if s.Close(); logged.Len() > 0 {
		t.Errorf("the server logged: %s", &logged)
	}
}
