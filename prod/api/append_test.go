package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/gzip"

	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
)

func batch(bodies ...string) *s2.AppendInput {
	in := &s2.AppendInput{}
	for _, b := range bodies {
		in.Records = append(in.Records, s2.AppendRecord{Record: s2.Record{Body: []byte(b)}})
	}
	return in
}

func command(c s2.Command) string {
	in := &s2.AppendInput{Records: []s2.AppendRecord{{Record: c.Record()}}}
	return string(in.EncodeProto())
}

// The time is simulated: net/http gives a client half a second to read the refusal of a long body.
func TestAppends(t *testing.T) { synctest.Test(t, testAppends) }

func testAppends(t *testing.T) {
	s := serveOverPipes(t, api.Config{Service: serviceWith(t, "x")})
	const x = "/streams/x/records"
	s.does("POST", x, `{"records":[{"body":"a"},{"body":"b","headers":[["n","v"]]}]}`, 200, `{"start":{"seq_num":0,`)
	s.does("POST", x, `{"records":[{"body":"Yw=="}],"match_seq_num":2}`, 200, `"end":{"seq_num":3`, "S2-Format", "base64")
	s.does("POST", x, `{"records":[{"body":"d"}],"match_seq_num":2}`, 412, `{"seq_num_mismatch":3}`)
	s.does("POST", x, `{"records":[]}`, 422, "invalid")
	s.does("POST", "/streams/none/records", `{"records":[]}`, 422, "invalid")
	s.does("POST", "/streams/none/records", `{"records":[{}]}`, 404, "stream_not_found")
	s.does("POST", x, `{"records":[{"body":"`+strings.Repeat("x", s2.MaxBatchSize-8)+`"}]}`, 200, "start")
	s.does("POST", x, `{"records":[{"body":"`+strings.Repeat("x", s2.MaxBatchSize-7)+`"}]}`, 422, "invalid")
	s.does("POST", x, `{"records":[{"body":"`+strings.Repeat(" ", 9<<20)+`"}]}`, 422, "too long")
	s.does("POST", x, `{"records":[{"text":"x"}]}`, 400, "bad_json")
	s.does("POST", x, "\xff", 400, "bad_proto", "Content-Type", "application/protobuf")
	s.does("POST", x, "a=b", 415, "text/plain", "Content-Type", "application/x-www-form-urlencoded")
	s.does("POST", x, string(batch("e").EncodeProto()), 200, `"start":{"seq_num":4`, "Content-Type", "application/x-protobuf")

	// Protobuf both ways, and compressed.
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(batch("f").EncodeProto())
	_ = w.Close()
	answer := s.does("POST", x, packed.String(), 200, "", "Content-Type", "application/protobuf", "Accept", "application/protobuf", "Content-Encoding", "gzip")
	if ack, err := s2.DecodeAppendAck([]byte(answer)); err != nil || ack.Start.SeqNum != 5 || ack.End.SeqNum != 6 {
		t.Errorf("%+v, %v", ack, err)
	}
	packed.Reset()
	w.Reset(&packed)
	_, _ = w.Write(make([]byte, 64<<20))
	_ = w.Close()
	s.does("POST", x, packed.String(), 422, "too long", "Content-Type", "application/protobuf", "Content-Encoding", "gzip")
}

func TestCommands(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	const x = "/streams/x/records"
	proto := []string{"Content-Type", "application/protobuf"}
	s.appends("x", "0", "1")
	s.does("POST", x, command(s2.Command{Name: s2.Fence, Token: "mine"}), 200, "", proto...)
	s.does("POST", x, `{"records":[{}],"fencing_token":""}`, 412, `{"fencing_token_mismatch":"mine"}`)
	s.does("POST", x, `{"records":[{}],"fencing_token":"no","match_seq_num":0}`, 412, `{"fencing_token_mismatch":"mine"}`)
	s.does("POST", x, `{"records":[{"body":"3"}],"fencing_token":"mine"}`, 200, "")
	s.does("POST", x, `{"records":[{"body":"4"}]}`, 200, "")
	s.does("POST", x, `{"records":[{"headers":[["","no"]]}]}`, 422, "invalid")
	s.does("POST", x, command(s2.Command{Name: s2.Trim, First: 4}), 200, "", proto...)
	s.does("GET", x+"?seq_num=0", "", 200, `{"records":[{"seq_num":4,`)
	s.does("POST", x, command(s2.Command{Name: s2.Trim, First: 2}), 200, "", proto...)
	s.does("GET", x+"?seq_num=0&count=1", "", 200, `{"records":[{"seq_num":4,`)
	s.does("POST", x, command(s2.Command{Name: s2.Trim, First: 100}), 200, "", proto...)
	s.does("GET", x+"?seq_num=0", "", 200, `{"records":[],"tail":{"seq_num":8`)
	s.does("POST", x, `{"records":[{"body":"8"}]}`, 200, "")
	s.does("GET", x+"?seq_num=0", "", 200, `{"records":[{"seq_num":8`)
}

func TestTimestamps(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.does("POST", "/streams", `{"stream":"x","config":{"timestamping":{"mode":"client-require"}}}`, 201, "")
	const x = "/streams/x/records"
	s.does("POST", x, `{"records":[{"timestamp":5},{"timestamp":3}]}`, 200, `"end":{"seq_num":2,"timestamp":5}`)
	s.does("POST", x, `{"records":[{"timestamp":5},{}]}`, 422, "invalid")
	s.does("GET", x+"?timestamp=4", "", 200, `"seq_num":0`)
	s.does("PATCH", "/streams/x", `{"timestamping":{"mode":"client-prefer","uncapped":true}}`, 200, "")
	s.does("POST", x, `{"records":[{"timestamp":99999999999999}]}`, 200, `"timestamp":99999999999999`)
	s.does("PATCH", "/streams/x", `{"timestamping":{"mode":"arrival"}}`, 200, "")
	s.does("POST", x, `{"records":[{"timestamp":1}]}`, 200, `"start":{"seq_num":3,"timestamp":99999999999999}`)
}

func TestOfSixteenAppendsWithOneNumberOneWins(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	var all sync.WaitGroup
	statuses := make([]int, 16)
	for i := range statuses {
		all.Go(func() {
			statuses[i] = s.send("POST", "/streams/x/records", `{"records":[{}],"match_seq_num":0}`).StatusCode
		})
	}
	all.Wait()
	won := 0
	for _, status := range statuses {
		if status == 200 {
			won++
		} else if status != 412 {
			t.Errorf("status %d", status)
		}
	}
	if won != 1 {
		t.Errorf("%d have won: %v", won, statuses)
	}
}

func TestLines(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	const x = "/streams/x/records"
	text, lines := []string{"Content-Type", "text/plain"}, []string{"Content-Type", "application/x-ndjson"}
	s.does("POST", x, "", 200, `"records":0`, text...)
	long := strings.Repeat("y", s2.MaxBatchSize-8)
	s.does("POST", x, "a\n\n"+long+"\nb", 200, `"records":4}`, text...)
	s.does("POST", x, `{"body":"c","timestamp":7,"headers":[["n","v"]]}`+"\n"+`{"base64":"/w=="}`, 200, `"start":{"seq_num":4,`, lines...)
	s.does("GET", x, "", 200, "", "Accept", "text/plain")
	if got := s.does("GET", x+"?seq_num=0", "", 200, "", "Accept", "text/plain"); got != "a\n\n"+long+"\nb\nc\n\xff\n" {
		t.Errorf("%.100q", got)
	}
	s.does("GET", x+"?seq_num=4", "", 200, `"headers":[["n","v"]],"body":"c"}`+"\n{", "Accept", "application/x-ndjson")

	// The lines before a bad one are in, and the answer says so.
	s.does("POST", x, "{}\n{}\nno\n{}\n", 400, `"records":2,"undecided":0`, lines...)
	s.does("GET", x+"/tail", "", 200, `"seq_num":8`)
	s.does("POST", x, long+"12345678901\n", 422, `"records":0`, text...)
}

func TestLinesAreAppendedWhileMoreCome(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	body, in := io.Pipe()
	r, _ := http.NewRequest("POST", s.URL+"/v1/streams/x/records", body)
	r.Header.Set("S2-Basin", basin)
	r.Header.Set("Content-Type", "text/plain")
	status := make(chan int, 1)
	go func() {
		answer, err := s.Client().Do(r)
		if err != nil {
			t.Error(err)
			status <- 0
			return
		}
		status <- answer.StatusCode
	}()
	for i := range 3 {
		_, _ = fmt.Fprintf(in, "%d\nhalf a line", i)
		s.does("GET", fmt.Sprintf("/streams/x/records?seq_num=%d&wait=60", i), "", 200, fmt.Sprintf(`%d"}`, i))
	}
	// A stream that is deleted takes no more, and the client hears of it although it is silent.
	s.does("DELETE", "/streams/x", "", 202, "")
	_, _ = io.WriteString(in, "\n")
	if got := <-status; got != 404 {
		t.Errorf("status %d", got)
	}
}

// undecided is a stream whose appends fail from the second batch on, and nobody knows how.
type undecided struct{ api.Service }

type undecidedStream struct{ api.Stream }

type undecidedAppender struct {
	api.Appender
	batches int
}

func (u undecided) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	s, to, err := u.Service.Resolve(ctx, q)
	return undecidedStream{s}, to, err
}

func (u undecidedStream) Appender(ctx context.Context) api.Appender {
	return &undecidedAppender{Appender: u.Stream.Appender(ctx)}
}

func (u *undecidedAppender) Add(ctx context.Context, in *s2.AppendInput) (api.Promise, error) {
	if u.batches++; u.batches == 1 {
		return u.Appender.Add(ctx, in)
	}
	return func(context.Context) (s2.AppendAck, error) { return s2.AppendAck{}, fmt.Errorf("the store is away") }, nil
}

// Spec W6.
func TestLinesThatFailHalfWay(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	half := serve(t, api.Config{Service: undecided{s.service}})
	answer := half.does("POST", "/streams/x/records", strings.Repeat("x\n", 2500), 500, `"code":"other"`, "Content-Type", "text/plain")
	var got struct{ Records, Undecided int }
	if err := json.Unmarshal([]byte(answer), &got); err != nil || got.Records == 0 || got.Records > 1000 || got.Undecided == 0 || got.Records+got.Undecided > 2500 {
		t.Errorf("%+v, %v", got, err)
	}
}

// Clients that never finish a line hold no more memory than the pools have, and whoever needs it
// gets it.
//
// Spec H4.
func TestSilentClientsGiveWay(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := serve(t, api.Config{Memory: api.Memory{Sessions: budget.NewPool(400 << 10), Bodies: budget.NewPool(4 << 20)}})
	s.creates("x")
	silent := make(chan *http.Response, 2)
	var senders []io.Closer
	begun := time.Now()
	for range 2 {
		body, in := io.Pipe()
		senders = append(senders, in)
		r, _ := http.NewRequest("POST", s.URL+"/v1/streams/x/records", body)
		r.Header.Set("S2-Basin", basin)
		r.Header.Set("Content-Type", "text/plain")
		go func() { _, _ = in.Write([]byte("line\nhalf a line")) }()
		go func() {
			answer, err := s.Client().Do(r)
			if err != nil {
				t.Error(err)
			}
			silent <- answer
		}()
	}
	for i := range 2 {
		s.does("GET", fmt.Sprintf("/streams/x/records?seq_num=%d&wait=60", i), "", 200, "line")
	}
	s.appends("x", "a single batch needs nothing of theirs")
	for status := 429; status == 429; {
		more := s.send("POST", "/streams/x/records", strings.Repeat("x", s2.SmallBody), "Content-Type", "text/plain")
		if status = more.StatusCode; status != 200 && more.Header.Get("Retry-After") == "" {
			t.Errorf("further lines: %s", more.Status)
		}
		_ = more.Body.Close()
	}
	if took := time.Since(begun); took < budget.Patience/2 {
		t.Errorf("there was memory after %v: the silent clients held none", took)
	}
	answer := <-silent
	if b, _ := io.ReadAll(answer.Body); answer.StatusCode != 429 || answer.Header.Get("Retry-After") != "" || !strings.Contains(string(b), `"records":1,"undecided":0`) {
		t.Errorf("status %d, %s", answer.StatusCode, b)
	}
	for _, in := range senders {
		_ = in.Close()
	}
	_ = (<-silent).Body.Close()
}

// Lines that fail after their end leave the connection as it was: the next request on it is served.
func TestAFailureSparesTheNextRequest(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	half := serve(t, api.Config{Service: undecided{s.service}})
	for range 50 {
		half.does("POST", "/streams/x/records", strings.Repeat("x\n", 1500), 500, `"code":"other"`, "Content-Type", "text/plain")
		half.does("GET", "/streams/x/records?seq_num=0&count=1", "", 200, "")
	}
}
