package api_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"nova/prod/api"
)

var (
	sendsNDJSON = []string{"Content-Type", "application/x-ndjson"}
	usesText    = []string{"Content-Type", "text/plain", "Accept", "text/plain"}
)

func (s *server) hasText(path, want string) {
	s.t.Helper()
	if got := s.does("GET", path, "", 200, "", usesText...); got != want {
		s.t.Errorf("%s: %q, want %q", path, got, want)
	}
}

func TestLineFilesAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	writer, first := token(t, basin, "", api.MayAppend, api.MayManage)
	reader, second := token(t, basin, "", api.MayRead)
	first, second = strings.TrimSpace(first), strings.TrimSpace(second)
	f := newFile(t, "tokens")
	for _, layout := range []string{"%s\n%s\n", "%s\r\n%s\r\n", "%s\r%s\r", "\ufeff%s\n%s\n", "\n%s\n \n%s\n\n", "%s\n%s", "\ufeff\r\n %s \r\n\ufeff%s"} {
		f.write(fmt.Sprintf(layout, first+" # ops", second))
		tokens, err := api.ReadTokens(f.path, nil)
		if err != nil {
			t.Fatalf("%q: %v", layout, err)
		}
		s := serve(t, api.Config{Tokens: tokens})
		s.does("POST", "/streams", "\ufeff"+`{"stream":"s"}`, 201, "", writer...)
		s.does("POST", "/streams/s/records", fmt.Sprintf(layout, `{"body":"a"}`, `{"body":"b"}`), 200, `"records":2}`, slices.Concat(writer, sendsNDJSON)...)
		s.does("GET", "/streams/s/records?seq_num=0", "", 200, "a\nb\n", slices.Concat(reader, usesText)...)
	}
	for text, want := range map[string]string{first + second: "a line of its own", "\xff\xfe{\x00": "UTF-16", "\r\n\r\nnova_secret": "line 3 "} {
		f.write(text)
		if _, err := api.ReadTokens(f.path, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestRefusedJSONNamesTheRemedy(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("s")
	for line, want := range map[string]string{
		`{"level":"info"}`:                     "text/plain",
		`a log line`:                           "text/plain",
		`{"body":{"a":1}}`:                     "body must be a string",
		`{"body":"x"}{"body":"y"}`:             "--data-binary",
		`{"timestamp":"2026-01-01T00:00:00Z"}`: "milliseconds",
		`{"headers":{"a":"b"}}`:                "pairs of strings",
		"\xff\xfe{\x00}\x00":                   "UTF-16",
	} {
		s.does("POST", "/streams/s/records", line, 400, want, sendsNDJSON...)
	}
	s.does("POST", "/streams/s/records", "{}", 415, "application/x-ndjson", "Content-Type", "application/jsonl")
	s.does("POST", "/streams/s/records", `{"records":[{"body":1}]}`, 400, "body must be a string")
	s.does("POST", "/streams/s/records", `{"body":"a"}`, 400, "a batch is")
	s.does("PATCH", "/streams/s", `{"retention_policy":{"age":"7d"}}`, 400, "seconds")
}

func TestRefusedLinesAreLoggedWithoutTheirContent(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s := serve(t, api.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
	s.creates("s")
	for _, size := range []int{1<<20 - 7, 1<<20 + 1} {
		s.does("POST", "/streams/s/records", fmt.Sprintf("a\n%-*s%*s\nb\n", size/2, "secret", size-size/2, ""), 422, "line 2", usesText...)
	}
	const malformed = 50
	for range malformed {
		s.does("POST", "/streams/s/records", "{}\r\n\r\n"+`{"secret":1}`, 400, "secret", sendsNDJSON...)
	}
	s.Close()
	got, place := log.String(), "basin="+basin+" stream=s "
	long, other := strings.Count(got, place+"line=2 too_long=true"), strings.Count(got, place+"line=3 too_long=false")
	if long != 2 || other == 0 || other > malformed/2 || strings.Contains(got, "secret") {
		t.Errorf("the log has %.2000s", got)
	}
}

func TestTheStreamNamedSlash(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("/")
	s.appends("%2f", "a")
	s.does("DELETE", "/streams/", "", 400, "bad_path")
	s.hasText("/streams/%2F/records?seq_num=0", "a\n")
	s.does("DELETE", "/streams/%2F", "", 202, "")
	s.does("GET", "/streams/%2F", "", 404, "stream_not_found")
}

func TestTextHasOnlyDataRecords(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("s")
	for _, body := range []string{"a", "b", "c"} {
		s.appends("s", body)
		s.does("POST", "/streams/s/records", `{"headers":[["","trim"]],"base64":"AAAAAAAAAAE="}`, 200, "", sendsNDJSON...)
	}
	for query, want := range map[string]string{"seq_num=0": "b\nc\n", "seq_num=0&count=1": "b\n", "tail_offset=1": "c\n", "tail_offset=3": "b\nc\n", "seq_num=5": ""} {
		s.hasText("/streams/s/records?"+query, want)
	}
}

func TestNothingIsIgnoredInSilence(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("s")
	const records = "/streams/s/records"
	for _, query := range []string{"match_seq_num=0", "fencingToken=a", "expected_seq_num=0", "a=1;match_seq_num=0"} {
		s.does("POST", records+"?"+query, "q", 400, "bad_query", usesText...)
	}
	s.does("POST", records, `{"records":[{}]}`, 400, "If-Match", "If-Match", "0")
	s.does("POST", records, "cQ==", 400, "S2-Format", "Content-Type", "text/plain", "S2-Format", "base64")
	s.does("PUT", "/streams/s", "", 400, "If-None-Match", "If-None-Match", "*")
	s.does("DELETE", "/streams/s?before=5", "", 400, "bad_query")
	s.does("GET", records+"?seq_num=0&limit=1", "", 400, "count")
	s.does("GET", records+"?start_seq_num=8", "", 400, "it takes seq_num")
	s.does("GET", "/streams?cursor=b", "", 400, "start_after")
	s.does("GET", "/streams?include_deleted=true&t=1&cacheBust=2&_trace=3", "", 200, `"name":"s"`)
	s.does("GET", records+"?seq_num=0", "", 400, "event-stream", "Last-Event-ID", "2,3,27")
	s.appends("s", "a\r")
	s.hasText(records+"?seq_num=0&_=1", "a\r\n")
	s.does("POST", records, "\xff\xfea\x00\n\x00b\x00\n\x00", 200, "UTF-16", usesText...)

	resume := []string{"Accept", "text/event-stream", "Last-Event-ID", "2,3,27", "If-Match", s.send("GET", records+"/tail", "").Header.Get("Nova-Stream-Id")}
	s.does("GET", records+"?wait=0", "", 200, `"seq_num":3`, resume...)
	s.does("DELETE", "/streams/s", "", 202, "")
	s.creates("s")
	s.appends("s", "0", "1", "2", "3")
	s.does("GET", records+"?wait=0", "", 404, "another has its name", resume...)
}
