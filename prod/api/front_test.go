package api_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/tier"
	"nova/prod/api"
)

const basin = "nova-default"

// server is a front over a service in memory.
type server struct {
	*httptest.Server
	t       *testing.T
	service *memory.Service
	dial    func(ctx context.Context, network, address string) (net.Conn, error) // nil: TCP
}

// heartbeat is how long clients of the test server hear nothing.
const heartbeat = 50 * time.Millisecond

func serve(t *testing.T, c api.Config) *server {
	t.Helper()
	s := &server{t: t, service: memory.New(basin)}
	s.service.TrimAfter = 0
	if c.Service == nil {
		c.Service = s.service
	}
	if stars, ok := api.StarTransport(nil).(*http.Transport); ok && c.Stars == nil {
		stars.DialContext = nil // A busy machine can miss the timeout of a second.
		c.Stars = stars
	}
	s.Server = httptest.NewUnstartedServer(api.NewWithHeartbeat(c, heartbeat))
	api.Speak(s.Config)
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// refusingURL returns an address that refuses connections. Its port is the near end of an open
// connection, so no other test's server can get it.
func (s *server) refusingURL() string {
	conn, err := net.Dial("tcp", s.Listener.Addr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	return "http://" + conn.LocalAddr().String()
}

// send sends a request. Fields are pairs of a header's name and its value.
func (s *server) send(method, path, body string, fields ...string) *http.Response {
	s.t.Helper()
	r, err := http.NewRequest(method, s.URL+"/v1"+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("S2-Basin", basin)
	for i := 0; i < len(fields); i += 2 {
		r.Header.Set(fields[i], fields[i+1])
	}
	if r.Header.Get("Host") != "" {
		r.Host = r.Header.Get("Host")
	}
	client := s.Client()
	if s.dial != nil {
		client = &http.Client{Transport: &http.Transport{DialContext: s.dial}}
	}
	answer, err := client.Do(r)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	s.t.Cleanup(func() { _ = answer.Body.Close() })
	return answer
}

// does sends a request, and checks the status and a part of the answer.
func (s *server) does(method, path, body string, status int, part string, fields ...string) string {
	s.t.Helper()
	answer := s.send(method, path, body, fields...)
	got, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != status || !strings.Contains(string(got), part) {
		s.t.Errorf("%s %s %.200s: status %d, %v, %.600s\nwant %d, %s", method, path, body, answer.StatusCode, err, got, status, part)
	}
	return string(got)
}

func (s *server) creates(streams ...string) {
	s.t.Helper()
	for _, name := range streams {
		s.does("POST", "/streams", fmt.Sprintf(`{"stream":%q}`, name), 201, name)
	}
}

// appends appends a record for each body.
func (s *server) appends(stream string, bodies ...string) {
	s.t.Helper()
	s.does("POST", "/streams/"+stream+"/records", strings.Join(bodies, "\n")+"\n", 200, "start", "Content-Type", "text/plain")
}

func TestBasins(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	config := `"config":{"create_stream_on_append":true,"default_stream_config":{"retention_policy":{"age":60}}}`
	s.does("POST", "/basins", `{"basin":"my-basin",`+config+`}`, 201, `"name":"my-basin","location":"nova"`, "S2-Request-Token", "a")
	s.does("POST", "/basins", `{"basin":"my-basin",`+config+`}`, 201, `"name":"my-basin"`, "S2-Request-Token", "a")
	s.does("POST", "/basins", `{"basin":"my-basin",`+config+`}`, 409, "resource_already_exists", "S2-Request-Token", "b")
	s.does("POST", "/basins", `{"basin":"my-basin"}`, 409, "resource_already_exists", "S2-Request-Token", "a")
	s.does("POST", "/basins", `{"basin":"my"}`, 422, "8 to 48")
	s.does("POST", "/basins", `{"basin":"my-basin","config":{"stream_cipher":"aegis-256"}}`, 501, "use aes-256-gcm")
	s.does("POST", "/basins", `{"basin":"on-empty","config":{"default_stream_config":{"delete_on_empty":{"min_age_secs":1}}}}`, 201, "on-empty")
	s.does("GET", "/basins/my-basin", "", 200, `"create_stream_on_append":true`)
	s.does("PATCH", "/basins/my-basin", `{"create_stream_on_append":null}`, 200, `"create_stream_on_append":false`)
	s.does("PATCH", "/basins/my-basin", `{"default_stream_config":{"delete_on_empty":{"min_age_secs":1}}}`, 200, `"min_age_secs":1`)
	s.does("GET", "/basins/my-basin", "", 200, `"age":60`)
	s.does("GET", "/basins/no-basin", "", 404, "basin_not_found")
	s.does("GET", "/basins/NO", "", 400, "bad_path")
	for _, ensure := range []struct {
		body, became string
		status       int
	}{{"", "created", 201}, {"", "noop", 200}, {`{"config":{"create_stream_on_read":true}}`, "updated", 200}} {
		if a := s.send("PUT", "/basins/basin-two", ensure.body); a.StatusCode != ensure.status || a.Header.Get("S2-Provision-Result") != ensure.became {
			t.Errorf("ensure with %q: status %d, %s", ensure.body, a.StatusCode, a.Header.Get("S2-Provision-Result"))
		}
	}
	s.does("GET", "/basins?prefix=basin&limit=1", "", 200, `"has_more":false`)
	s.does("GET", "/basins?limit=1&start_after=basin-two", "", 200, `"has_more":true`)
	s.does("GET", "/basins?start_after=z", "", 200, `{"basins":[],"has_more":false}`)
	s.service.DeleteAfter = time.Hour
	s.does("DELETE", "/basins/my-basin", "", 202, "")
	s.does("GET", "/basins?prefix=my", "", 200, `"deleted_at":"20`)
	s.does("POST", "/basins", `{"basin":"my-basin"}`, 409, "basin_deletion_pending")
	s.does("PATCH", "/basins/my-basin", `{}`, 409, "basin_deletion_pending")
	s.does("DELETE", "/basins/no-basin", "", 404, "basin_not_found")
}

func TestStreams(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.does("POST", "/streams", `{"stream":"a/b","config":{"timestamping":{"mode":"arrival"}}}`, 201, `"name":"a/b"`)
	s.does("POST", "/streams", `{"stream":"a/b"}`, 409, "resource_already_exists")
	s.does("POST", "/streams", `{"stream":"a/b","config":{"retention_policy":{"age":0}}}`, 422, "age 0")
	s.does("POST", "/streams", `{"stream":"c","config":{"delete_on_empty":{"min_age_secs":5}}}`, 201, `"name":"c"`)
	for _, want := range []string{"created", "noop"} {
		if a := s.send("POST", "/streams", `{"stream":"d"}`, "S2-Request-Token", "t"); a.StatusCode != 201 || a.Header.Get("S2-Provision-Result") != want {
			t.Errorf("a create with a token: status %d, %q, want %s", a.StatusCode, a.Header.Get("S2-Provision-Result"), want)
		}
	}
	s.does("POST", "/streams", `stream`, 400, "bad_json")
	s.does("POST", "/streams", `{"stream":"..","config":null}`, 422, "a folder")
	s.does("POST", "/streams", `{"stream":"x"}`, 404, "basin_not_found", "S2-Basin", "no-basin")
	s.does("POST", "/streams", `{"stream":"x"}`, 400, "bad_header", "S2-Basin", "")
	s.does("POST", "/streams", `{"stream":"x"}`, 415, "application/json", "Content-Type", "application/protobuf")
	s.does("POST", "/streams", `{"stream":"`+strings.Repeat("x", 70_000)+`"}`, 422, "too long")
	s.does("GET", "/streams/a%2Fb", "", 200, `{"storage_class":"standard","retention_policy":{"infinite":{}},"timestamping":{"mode":"arrival","uncapped":false},"delete_on_empty":{"min_age_secs":0}}`)
	s.does("PATCH", "/streams/a%2Fb", `{"retention_policy":{"age":5}}`, 200, `"age":5`)
	s.does("PATCH", "/streams/a%2Fb", `{"timestamping":null}`, 200, `"age":5},"timestamping":{"mode":"client-prefer"`)
	s.does("PATCH", "/streams/a%2Fb", `{"storage_class":"express"}`, 200, `"storage_class":"express"`)
	s.does("PUT", "/streams/a%2Fb", `{"storage_class":"express"}`, 200, `"name":"a/b"`)
	s.does("PUT", "/streams/a%2Fb", "", 200, `"name":"a/b"`)
	s.does("GET", "/streams/a%2Fb", "", 200, `"infinite"`)
	s.does("PUT", "/streams/a%2Fd", `{"storage_class":"express"}`, 201, `"name":"a/d"`)
	s.does("GET", "/streams?prefix=a/&start_after=a&limit=1", "", 200, `"has_more":true`)
	s.does("GET", "/streams?prefix=a/&start_after=b", "", 200, `{"streams":[],"has_more":false}`)
	s.does("GET", "/streams/%2E%2E", "", 400, "bad_path")

	id := s.send("GET", "/streams/c/records/tail", "").Header.Get("Nova-Stream-Id")
	s.does("DELETE", "/streams/c", "", 202, "", "If-Match", `"`+id+`"`)
	s.creates("c")
	s.does("DELETE", "/streams/c", "", 404, "stream_not_found", "If-Match", id)
	s.does("DELETE", "/streams/c", "", 202, "")
	s.does("DELETE", "/streams/c", "", 404, "stream_not_found")
	s.does("GET", "/streams/c", "", 404, "stream_not_found")
}

func TestWhatIsNotHere(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	for _, path := range []string{"/access-tokens", "/metrics", "/metrics/nova-default"} {
		s.does("GET", path, "", 501, "not_implemented")
	}
	s.does("GET", "/records", "", 400, "bad_path")
	s.does("GET", "/../health", "", 200, "OK")
}

func TestTheHostNamesTheBasin(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{Domain: "nova.example"})
	s.does("POST", "/streams", `{"stream":"x"}`, 201, `"x"`, "S2-Basin", "", "Host", basin+".nova.example:80")
	s.does("GET", "/streams/x", "", 200, "", "S2-Basin", "", "Host", basin+".nova.example")
	s.does("GET", "/streams/x", "", 400, "bad_header", "S2-Basin", "", "Host", basin+".other.example")
	s.does("GET", "/streams/x", "", 400, "bad_header", "Host", "my-basin.nova.example")
	s = serve(t, api.Config{})
	s.does("GET", "/streams/x", "", 400, "bad_header", "S2-Basin", "", "Host", basin+".nova.example")
}

// The log of a failed request names the path, and nothing of the query or of the token.
//
// Spec A2.
func TestTheLogLeavesOutTheQuery(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	var log strings.Builder
	s := serve(t, api.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
	away := s.refusingURL()
	s.service.Elsewhere = func(api.Address) string { return away }
	s.does("GET", "/streams/x/records?seq_num=0&secret=hidden", "", 502, "hot_server", "Authorization", "Bearer hidden")
	s.Close() // The handler has ended.
	if got := log.String(); !strings.Contains(got, "/v1/streams/x/records") || strings.Contains(got, "hidden") {
		t.Error(got)
	}
}
