package api_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"nova/prod/api"
	"nova/prod/s2"
)

func creatingOnUse(t *testing.T, c api.Config, fields ...string) *server {
	s := serve(t, c)
	s.does("PATCH", "/basins/"+basin, `{"create_stream_on_append":true,"create_stream_on_read":true}`, 200, "", fields...)
	return s
}

// warns requires a warning with a part, or none if that is empty.
func warns(t *testing.T, answer *http.Response, part string) {
	t.Helper()
	got := answer.Header.Values(s2.WarningHeader)
	if len(got) != min(len(part), 1) || !strings.Contains(strings.Join(got, ""), part) {
		t.Errorf("%s %s: %s with the warnings %q, want %q", answer.Request.Method, answer.Request.URL, answer.Status, got, part)
	}
}

func TestARefusedRequestCreatesNoStream(t *testing.T) {
	t.Parallel()
	s := creatingOnUse(t, api.Config{})
	refused := func(u use, status int, part string, fields ...string) {
		t.Helper()
		s.does(u.method, u.path("x"), u.body, status, part, slices.Concat(u.fields, fields)...)
		s.does("GET", "/streams/x", "", 404, "stream_not_found")
	}
	for _, u := range everyUse(t) {
		if u.method == "GET" {
			refused(u, 404, "is deleted", "If-Match", "7")
			continue
		}
		refused(u, 422, "no timestamp", s2.StreamConfigHeader, `{"timestamping":{"mode":"client-require"}}`)
		refused(u, 400, "gzip", "Content-Encoding", "gzip")
	}
	refused(use{method: "GET", query: "/tail"}, 404, "is deleted", "If-Match", "7")
	refused(use{method: "GET", query: "?seq_num=1"}, 416, `"seq_num":0`)
	refused(use{method: "GET", query: "?timestamp=1"}, 416, `"seq_num":0`)
	refused(use{method: "GET"}, 416, "tail", "Accept", "text/event-stream", "Last-Event-ID", "2,3,27")
	refused(use{method: "POST", body: `{"records":[{}],"match_seq_num":1}`}, 412, `"seq_num_mismatch":0`)
	refused(use{method: "POST", body: `{"records":[{}],"fencing_token":"t"}`}, 412, `"fencing_token_mismatch":""`)
	refused(use{method: "POST", body: "no JSON"}, 400, `"records":0`, "Content-Type", s2.Lines.ContentType())
	s.does("POST", "/streams/y/records", `{"records":[{}],"match_seq_num":0,"fencing_token":""}`, 200, "")

	s.does("PATCH", "/basins/"+basin, `{"stream_cipher":"aes-256-gcm"}`, 200, "")
	for _, u := range everyUse(t) {
		refused(u, 400, "the key is missing")
	}
	s.does("GET", "/streams/x/records/tail", "", 200, "")
}

func TestLinesThatCreateAStreamArriveWhole(t *testing.T) {
	t.Parallel()
	s := creatingOnUse(t, api.Config{})
	has := func(name, want string) {
		t.Helper()
		if got := s.does("GET", "/streams/"+name+"/records?seq_num=0", "", 200, "", "Accept", "text/plain"); got != want {
			t.Errorf("%s has %d bytes, %.20q, want %d", name, len(got), got, len(want))
		}
	}
	for i, lines := range []string{"a\n", strings.Repeat("a line of a log\n", 20_000), strings.Repeat("long", 100_000) + "\nb\n"} {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		if _, err := io.WriteString(z, lines); errors.Join(err, z.Close()) != nil {
			t.Fatal("gzip fails")
		}
		for encoding, body := range map[string]string{"identity": lines, "gzip": packed.String()} {
			name := fmt.Sprint(encoding, i)
			s.does("POST", "/streams/"+name+"/records", body, 200, "", "Content-Type", "text/plain", "Content-Encoding", encoding)
			has(name, lines)
		}
	}
	cutOff := iotest.DataErrReader(iotest.TimeoutReader(strings.NewReader("whole\nhal"))) // It fails once, and then ends.
	r := httptest.NewRequest("POST", "/v1/streams/cut/records", cutOff)
	r.Header = http.Header{"S2-Basin": {basin}, "Content-Type": {"text/plain"}}
	s.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
	has("cut", "whole\n")
}

func TestAReaderDoesNotConfigureAStream(t *testing.T) {
	t.Parallel()
	f := newFile(t, "tokens")
	admin, adminLine := token(t, "*", "", api.MayRead, api.MayManage)
	reader, readerLine := token(t, basin, "", api.MayRead)
	f.write(adminLine, readerLine)
	tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s := creatingOnUse(t, api.Config{Tokens: tokens}, admin...)
	config := []string{s2.StreamConfigHeader, `{"retention_policy":{"age":1}}`}
	warns(t, s.send("GET", "/streams/a/records", "", slices.Concat(reader, config)...), "S2-Stream-Config is ignored")
	s.does("GET", "/streams/a", "", 200, `"infinite"`, admin...)
	warns(t, s.send("GET", "/streams/b/records", "", slices.Concat(admin, config)...), "")
	s.does("GET", "/streams/b", "", 200, `"age":1}`, admin...)
}
