package api_test

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
)

func TestWhereAReadBegins(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("empty", "x")
	s.appends("x", "a", "b", "c")
	for _, c := range []struct {
		query  string
		status int
		part   string
	}{
		{"x/records?seq_num=1", 200, `{"records":[{"seq_num":1,`},
		{"x/records?seq_num=3", 416, `{"tail":{"seq_num":3,`},
		{"x/records?seq_num=4&wait=5", 416, `{"tail":{"seq_num":3,`},
		{"x/records?seq_num=4&clamp=true", 416, `{"tail":{"seq_num":3,`},
		{"x/records", 416, `{"tail":{"seq_num":3,`},
		{"x/records?tail_offset=2&count=1", 200, `{"records":[{"seq_num":1,`},
		{"x/records?tail_offset=9", 200, `{"records":[{"seq_num":0,`},
		{"x/records?timestamp=0&count=0", 200, `{"records":[]`},
		{"x/records?seq_num=0&bytes=8", 200, `{"records":[]`},
		{"x/records?seq_num=0&bytes=9", 200, `"body":"a"}]`},
		{"x/records?seq_num=0&until=1", 200, `{"records":[]`},
		{"x/records?seq_num=0&tail_offset=1", 422, "invalid"},
		{"x/records?timestamp=5&until=5", 422, "invalid"},
		{"x/records?seq_num=-1", 400, "bad_query"},
		{"empty/records?seq_num=0", 416, `{"tail":{"seq_num":0,"timestamp":0}}`},
		{"empty/records/tail", 200, `{"tail":{"seq_num":0,"timestamp":0}}`},
		{"none/records?seq_num=0", 404, "stream_not_found"},
	} {
		s.does("GET", "/streams/"+c.query, "", c.status, c.part)
	}
	s.does("GET", "/streams/x/records?seq_num=0", "", 200, `"body":"YQ=="`, "S2-Format", "base64")
	got := s.does("GET", "/streams/x/records?seq_num=0", "", 200, "", "Accept", "application/protobuf")
	if b, err := s2.DecodeReadBatch([]byte(got)); err != nil || len(b.Records) != 3 || b.Tail == nil {
		t.Errorf("%+v, %v", b, err)
	}
}

func TestStreamsCreateThemselves(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.does("PATCH", "/basins/"+basin, `{"create_stream_on_read":true,"create_stream_on_append":true}`, 200, "")
	s.does("GET", "/streams/x/records?seq_num=0&tail_offset=1", "", 422, "")
	s.does("POST", "/streams/x/records", `{"records":[]}`, 422, "")
	s.does("GET", "/streams/x", "", 404, "")
	s.does("GET", "/streams/x/records?seq_num=0", "", 416, "")
	s.does("GET", "/streams/x", "", 200, "")
	s.appends("y", "a")
}

// appendsAfter appends in the background. The test must wait for the answer before it ends.
func (s *server) appendsAfter(pause time.Duration, stream, body string) (wait func()) {
	var appender sync.WaitGroup
	appender.Go(func() {
		time.Sleep(pause)
		s.appends(stream, body)
	})
	return appender.Wait
}

func TestLongPolls(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	begun := time.Now()
	s.does("GET", "/streams/x/records?seq_num=9&clamp=true&wait=1", "", 200, `{"records":[],"tail":{"seq_num":0,`)
	if took := time.Since(begun); took < time.Second || took > 20*time.Second {
		t.Errorf("a second took %v", took)
	}
	defer s.appendsAfter(100*time.Millisecond, "x", "a")()
	begun = time.Now()
	s.does("GET", "/streams/x/records?seq_num=0&wait=30", "", 200, `"body":"a"`)
	if took := time.Since(begun); took > 20*time.Second {
		t.Errorf("the answer came after %v, not with the record", took)
	}
}

// events reads server-sent events.
type events struct{ *bufio.Scanner }

func (s *server) events(query string, fields ...string) *events {
	s.t.Helper()
	answer := s.send("GET", "/streams/"+query, "", append(fields, "Accept", "text/event-stream")...)
	if answer.StatusCode != 200 || answer.Header.Get("X-Accel-Buffering") != "no" || answer.Header.Get("Cache-Control") != "no-cache, no-transform" {
		s.t.Fatalf("status %d, %v", answer.StatusCode, answer.Header)
	}
	return &events{bufio.NewScanner(answer.Body)}
}

// next is the next event, its lines with a space between them.
func (e *events) next() string {
	var lines []string
	for e.Scan() && e.Text() != "" {
		lines = append(lines, e.Text())
	}
	return strings.Join(lines, " ")
}

func TestEvents(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	s.appends("x", "a", "b", "c")
	e := s.events("x/records?seq_num=0&count=5&wait=60")
	if got := e.next(); !strings.HasPrefix(got, `event: batch id: 2,3,27,1 data: {"records":[{"seq_num":0,`) {
		t.Error(got)
	}
	for range 2 {
		if got := e.next(); !strings.HasPrefix(got, `event: ping data: {"timestamp":`) || !strings.Contains(got, `"tail":{"seq_num":3,`) {
			t.Error(got)
		}
	}
	s.appends("x", "d", "e", "f")
	var got string
	for got = e.next(); strings.HasPrefix(got, "event: ping"); got = e.next() {
	}
	if !strings.HasPrefix(got, "event: batch id: 4,5,45,1 ") { // The bound counts what came before and after the wait.
		t.Error(got)
	}
	if got := e.next() + e.next(); got != "data: [DONE]" {
		t.Error(got)
	}

	// A client that was cut off goes on after what it has seen, within the same bounds.
	e = s.events("x/records?seq_num=0&count=5", "Last-Event-ID", "2,3,27")
	if got := e.next(); !strings.HasPrefix(got, `event: batch id: 4,5,45,1 data: {"records":[{"seq_num":3,`) {
		t.Error(got)
	}
	if got := e.next(); got != "data: [DONE]" {
		t.Error(got)
	}
	if got := s.events("x/records?seq_num=0&count=5", "Last-Event-ID", "4,5,45").next(); got != "data: [DONE]" {
		t.Error(got)
	}
	sse := []string{"Accept", "text/event-stream", "Last-Event-ID"}
	s.does("GET", "/streams/x/records?seq_num=0", "", 400, "bad_header", append(sse, "4,5")...)
	s.does("GET", "/streams/x/records?seq_num=0", "", 416, `"tail"`, append(sse, "18446744073709551615,1,9")...)
	s.does("GET", "/streams/x/records?seq_num=9", "", 416, `"tail"`, sse[:2]...)

	// An id does not resume a read in another stream of the name.
	s.does("GET", "/streams/x/records?seq_num=0&count=5", "", 200, `"seq_num":3`, append(sse, "2,3,27,1")...)
	s.does("DELETE", "/streams/x", "", 202, "")
	s.creates("x")
	s.appends("x", "a", "b", "c", "d", "e")
	s.does("GET", "/streams/x/records?seq_num=0&count=5", "", 404, "stream_not_found", append(sse, "2,3,27,1")...)
	s.does("GET", "/streams/x/records?seq_num=0&count=5", "", 400, "different streams", append(sse, "2,3,27,1", "If-Match", "2")...)
}

// A batch renews the wait, a ping does not.
func TestTheWaitIsBetweenRecords(t *testing.T) { synctest.Test(t, testTheWaitIsBetweenRecords) }

func testTheWaitIsBetweenRecords(t *testing.T) {
	s := overPipes(t, api.NewWithHeartbeat(api.Config{Service: serviceWith(t, "x")}, heartbeat))
	begun := time.Now()
	e := s.events("x/records?wait=3")
	defer s.appendsAfter(600*time.Millisecond, "x", "a")()
	last := ""
	for got := e.next(); got != ""; got = e.next() {
		last = got
	}
	if took := time.Since(begun); last != "data: [DONE]" || took != 3600*time.Millisecond {
		t.Errorf("the read ended after %v with %s", took, last)
	}
}

// Readers that take nothing hold no more memory than the pool has, and small batches do as well.
func TestReadersShareMemory(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{Memory: api.Memory{Answers: budget.NewPool(1 << 20)}})
	s.creates("x")
	s.appends("x", strings.Repeat("x", 1<<19), strings.Repeat("y", 1<<20-8))
	var others sync.WaitGroup
	defer others.Wait()
	for range 3 {
		others.Go(func() {
			_, _ = io.Copy(io.Discard, s.send("GET", "/streams/x/records?seq_num=0&wait=0", "", "Accept", "text/event-stream").Body)
		})
	}
	read := 0
	for next := 0; next < 2; {
		got := s.does("GET", fmt.Sprintf("/streams/x/records?seq_num=%d", next), "", 200, `"body"`, "Accept-Encoding", "identity")
		next += strings.Count(got, `"body"`)
		read += len(got)
	}
	if read < 3<<19 {
		t.Errorf("%d bytes", read)
	}
}

// Spec H4.
func TestAReaderThatTakesNothingGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(1 << 20)
		s := serveOverPipes(t, api.Config{Service: serviceWith(t, "x"), Memory: api.Memory{Answers: pool}})
		s.appends("x", strings.Repeat("x", 1<<20-8))
		const path = "/streams/x/records?seq_num=0"
		s.send("GET", path, "", "Accept", "text/event-stream", "Accept-Encoding", "identity")
		time.Sleep(10 * budget.Patience)
		if held := pool.UsedBytes(); held < 1<<19 {
			t.Errorf("nobody else needs memory, and the reader holds only %d bytes", held)
		}
		s.does("GET", path, "", 200, `"body"`, "Accept-Encoding", "identity")
		synctest.Wait()
		if held := pool.UsedBytes(); held != 0 {
			t.Errorf("another read has needed the memory, and the reader still holds %d bytes", held)
		}
	})
}

// Whoever has caught up gets all that follows, even if a trim comes after it at once.
func TestATrimTakesNothingFromFollowers(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	e := s.events("x/records?seq_num=0")
	if got := e.next(); !strings.HasPrefix(got, "event: ping") {
		t.Error(got)
	}
	trim := &s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: []byte("last words")}}, {Record: s2.Command{Name: s2.Trim, First: 9}.Record()}}}
	s.does("POST", "/streams/x/records", string(trim.EncodeProto()), 200, "", "Content-Type", "application/protobuf")
	for got := e.next(); !strings.Contains(got, "last words"); got = e.next() {
		if !strings.HasPrefix(got, "event: ping") {
			t.Fatal(got)
		}
	}
}
