package host

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"nova/prod/s2"
)

// wrongRequests have no effect, and always the same answer.
var wrongRequests = []struct {
	method, path, body string
	header             []string
	want               s2.Code
}{
	{"GET", "/nowhere", "", nil, s2.CodeBadPath},
	{"GET", "/metrics", "", nil, s2.CodeNotImplemented},
	{"GET", "/basins/X", "", nil, s2.CodeBadPath},
	{"GET", "/basins?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/access-tokens?limit=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records?count=x", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records?limit=1", "", nil, s2.CodeBadQuery},
	{"GET", "/streams/s/records", "", []string{"Last-Event-ID", "1,1,1"}, s2.CodeBadHeader},
	{"GET", "/streams/s/records", "", []string{"Accept", "text/event-stream", "Last-Event-ID", "x"}, s2.CodeBadHeader},
	{"GET", "/streams/s/records?seq_num=0", "", []string{"If-Match", "0"}, s2.CodeStreamNotFound},
	{"GET", "/streams/s/records/tail", "", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"GET", "/streams", "", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"POST", "/streams", "{}", []string{"S2-Basin", "X"}, s2.CodeBadHeader},
	{"POST", "/streams", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams", "x", []string{"Content-Type", "text/plain"}, s2.CodeMediaType},
	{"POST", "/basins", "{", nil, s2.CodeBadJSON},
	{"POST", "/access-tokens", "{", nil, s2.CodeBadJSON},
	{"PUT", "/basins/" + basin, "{", nil, s2.CodeBadJSON},
	{"PATCH", "/basins/" + basin, "{", nil, s2.CodeBadJSON},
	{"PUT", "/streams/s", "{", nil, s2.CodeBadJSON},
	{"PATCH", "/streams/s", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams/s/records", "{", nil, s2.CodeBadJSON},
	{"POST", "/streams/s/records", "x", []string{"Content-Type", "image/png"}, s2.CodeMediaType},
	{"POST", "/streams/s/records", "x", []string{"Content-Type", "text/plain", "S2-Format", "base64"}, s2.CodeBadHeader},
	{"POST", "/streams/s/records", `{"records":[]}`, nil, s2.CodeInvalid},
	{"POST", "/streams/s/records", `{"records":[{}],"match_seqnum":0}`, nil, s2.CodeBadJSON},
	{"POST", "/streams/s/records", `{"records":[{"headers":[["","trim"]],"body":"short"}]}`, nil, s2.CodeInvalid},
	{"POST", "/streams/s/records", `{"records":[{"headers":[["","fence"],["a","b"]]}]}`, nil, s2.CodeInvalid},
	{"POST", "/streams/s/records", `{"records":[{"headers":[["","fence"]],"body":"` + strings.Repeat("f", 37) + `"}]}`, nil, s2.CodeInvalid},
	{"POST", "/streams/s/records", `{"seq_num":1,"headers":[["","fence"]]}`, []string{"Content-Type", "application/x-ndjson"}, s2.CodeInvalid},
	{"POST", "/streams/s/records?match_seq_num=0", `{"records":[{}]}`, nil, s2.CodeBadQuery},
	{"POST", "/streams/s/records", `{"records":[{}]}`, []string{"If-None-Match", "*"}, s2.CodeBadHeader},
	{"POST", "/streams/s/records", `{"records":[{}]}`, []string{s2.StreamConfigHeader, `{"retention_policy":{"age":0}}`}, s2.CodeBadHeader},
	{"GET", "/streams/s/records?seq_num=0&tail_offset=1", "", nil, s2.CodeInvalid},
	{"DELETE", "/streams/s", "", []string{"If-Match", `"999999999"`}, s2.CodeStreamNotFound},
	{"PATCH", "/streams/s", `{"retention_policy":{"age":0}}`, nil, s2.CodeInvalid},
	{"PATCH", "/streams/s", `{"retention_policy":{"age":1099511627777}}`, nil, s2.CodeInvalid},
	{"PATCH", "/streams/s", `{"delete_on_empty":{"min_age_secs":1099511627777}}`, nil, s2.CodeInvalid},
	{"PATCH", "/streams/s", `{"timestamping":{"mode":"other"}}`, nil, s2.CodeInvalid},
	{"PUT", "/streams/s", `{"storage_class":"other"}`, nil, s2.CodeInvalid},
	{"POST", "/streams", `{"stream":"` + strings.Repeat("n", 513) + `"}`, nil, s2.CodeInvalid},
	{"POST", "/basins", `{"basin":"elsewhere","location":"other"}`, nil, s2.CodeInvalid},
	{"PATCH", "/basins/" + basin, `{"stream_cipher":"aegis-256"}`, nil, s2.CodeNotImplemented},
	{"POST", "/access-tokens", `{"id":"x","scope":{"ops":["read"]},"expires_at":"1970-01-01T00:00:00Z"}`, nil, s2.CodeInvalid},
}

func (u *user) askWrongly() {
	q := pick(u.rng, wrongRequests...)
	x := call[nothing](u, request{method: q.method, path: q.path, header: q.header}, q.body, nil)
	x.expectRefusal(q.want)
}

// expectRefusal requires one code, unless something else has gone wrong first.
func (x *exchange) expectRefusal(want s2.Code) {
	if !s2.HasCode(x.err, want) {
		x.what += fmt.Sprintf(", which must get %s", want)
		x.expect(func(*ledger, window) bool { return false })
	}
}

// writeBeforeReading sends all its lines before it reads the answer, as many HTTP libraries do. The
// first line is refused, and that refusal must arrive.
func (u *user) writeBeforeReading([]*topic) {
	t := &topic{name: "refusing"}
	if !u.createTopic(t, settings{}) {
		return
	}
	for _, at := range u.r.stars {
		began := time.Now()
		status, err := u.sendWrongLines(t, at)
		undecided := status == 0 || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
		excused := undecided && u.r.net.excuses(failedRequest, since(began), (*injection).movesStreams) ||
			status == http.StatusNotFound && u.r.net.excuses(oldRows, since(began), of(metastoreLost))
		u.require(status == http.StatusBadRequest || excused, "wrong lines at star %s get status %d: %v", at.name, status, err)
	}
}

func (u *user) sendWrongLines(t *topic, at *node) (status int, _ error) {
	conn, err := at.dial(context.Background(), nil)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	defer time.AfterFunc(patience, func() { _ = conn.Close() }).Stop()
	body, lines := io.Pipe()
	defer func() { _ = body.Close() }()
	go func() {
		for range 8 {
			_, _ = io.WriteString(lines, "no JSON\n") // The write of the request fails too.
			time.Sleep(50 * time.Millisecond)
		}
		_ = lines.Close()
	}()
	q := u.appendTo(t, "Content-Type", s2.Lines.ContentType())
	sent, err := http.NewRequestWithContext(context.Background(), q.method, "http://"+at.name+"/v1"+q.path, body)
	if err != nil {
		return 0, err
	}
	u.setHeaders(sent, q)
	if err := sent.Write(conn); err != nil {
		return 0, err
	}
	got, err := http.ReadResponse(bufio.NewReader(conn), sent)
	if err != nil {
		return 0, err
	}
	return got.StatusCode, got.Body.Close()
}
