package api_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// session is an append session, or a read session, of a client.
type session struct {
	t      *testing.T
	up     *io.PipeWriter
	answer *http.Response
}

var protocols = map[string]func(*http.Protocols){
	"HTTP/1.1": func(p *http.Protocols) { p.SetHTTP1(true) },
	"HTTP/2":   func(p *http.Protocols) { p.SetUnencryptedHTTP2(true) },
}

func (s *server) session(set func(*http.Protocols), method, path string, fields ...string) *session {
	s.t.Helper()
	var p http.Protocols
	set(&p)
	transport := &http.Transport{Protocols: &p, DialContext: s.dial}
	s.t.Cleanup(transport.CloseIdleConnections)
	body, up := io.Pipe()
	r, _ := http.NewRequest(method, s.URL+"/v1/streams/"+path, body)
	if method == "GET" {
		r.Body = nil
	}
	r.Header.Set("S2-Basin", basin)
	r.Header.Set("Content-Type", "s2s/proto")
	for i := 0; i < len(fields); i += 2 {
		r.Header.Set(fields[i], fields[i+1])
	}
	answer, err := transport.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = up.Close(); _ = answer.Body.Close() })
	return &session{t: s.t, up: up, answer: answer}
}

func (s *session) send(in *s2.AppendInput) {
	s.t.Helper()
	frame, err := s2.EncodeFrame(in.EncodeProto(), s2.Zstd, false)
	if err != nil {
		s.t.Fatal(err)
	}
	if _, err := s.up.Write(frame); err != nil {
		s.t.Fatal(err)
	}
}

func (s *session) frame() s2.Frame {
	s.t.Helper()
	f, err := s2.ReadFrame(s.answer.Body, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return f
}

// acked wants the next frame to acknowledge a batch.
func (s *session) acked(start uint64) {
	s.t.Helper()
	f := s.frame()
	if ack, err := s2.DecodeAppendAck(f.Body); f.Status != 0 || err != nil || ack.Start.SeqNum != start {
		s.t.Errorf("status %d, %+v, %v: want an acknowledgement of %d", f.Status, ack, err, start)
	}
}

// ended wants the session to end, with an error or (status 0) without one.
func (s *session) ended(status int, part string) {
	s.t.Helper()
	if status != 0 {
		if f := s.frame(); f.Status != status || !strings.Contains(string(f.Body), part) {
			s.t.Errorf("the session ends with %d, %s: want %d, %s", f.Status, f.Body, status, part)
		}
	}
	if f, err := s2.ReadFrame(s.answer.Body, nil); err != io.EOF {
		s.t.Errorf("after the end comes %+v, %v", f, err)
	}
}

// Spec W3.
func TestAppendSessions(t *testing.T) {
	t.Parallel()
	for name, set := range protocols {
		t.Run(name, func(t *testing.T) {
			s := serve(t, api.Config{})
			s.creates("x")
			a := s.session(set, "POST", "x/records")
			for i := range 3 { // Both directions go on.
				a.send(batch("a", strings.Repeat("b", 100_000)))
				a.acked(uint64(2 * i))
			}
			_ = a.up.Close()
			a.ended(0, "")

			// After the first error nothing is appended, even if it would match.
			a = s.session(set, "POST", "x/records")
			a.send(batch("in"))
			wrong, right := batch("not in"), batch("not in either")
			wrong.MatchSeqNum, right.MatchSeqNum = new(uint64(0)), new(uint64(7))
			var frames bytes.Buffer
			for _, in := range []*s2.AppendInput{wrong, right, batch("nor this")} {
				f, _ := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
				frames.Write(f)
			}
			_, _ = a.up.Write(frames.Bytes())
			a.acked(6)
			a.ended(412, `{"seq_num_mismatch":7}`)
			s.does("GET", "/streams/x/records/tail", "", 200, `"seq_num":7`)

			a = s.session(set, "POST", "x/records")
			a.send(batch("in"))
			a.send(&s2.AppendInput{})
			a.acked(7)
			a.ended(422, "invalid")
			if a = s.session(set, "POST", "none/records"); a.answer.StatusCode != 404 {
				t.Errorf("status %d", a.answer.StatusCode)
			}
		})
	}
}

func (s *session) batch() s2.ReadBatch {
	s.t.Helper()
	f := s.frame()
	b, err := s2.DecodeReadBatch(f.Body)
	if f.Status != 0 || err != nil {
		s.t.Fatalf("status %d, %s, %v: want records", f.Status, f.Body, err)
	}
	return b
}

func TestReadSessions(t *testing.T) {
	t.Parallel()
	for name, set := range protocols {
		t.Run(name, func(t *testing.T) {
			s := serve(t, api.Config{})
			s.creates("x")
			long := strings.Repeat("x", 700_000)
			s.appends("x", long, long, "c")
			r := s.session(set, "GET", "x/records?seq_num=0", "Accept-Encoding", "zstd")
			if b := r.batch(); len(b.Records) != 1 || b.Tail != nil {
				t.Errorf("%d records, %v", len(b.Records), b.Tail)
			}
			if b := r.batch(); len(b.Records) != 2 || b.Tail == nil {
				t.Errorf("%d records, %v", len(b.Records), b.Tail)
			}
			for range 2 { // At once when the read has caught up, and again and again.
				if b := r.batch(); len(b.Records) != 0 || b.Tail == nil || b.Tail.SeqNum != 3 {
					t.Errorf("%d records, %v", len(b.Records), b.Tail)
				}
			}
			s.appends("x", "new")
			for b := r.batch(); len(b.Records) != 1 || string(b.Records[0].Body) != "new"; b = r.batch() {
				if len(b.Records) != 0 {
					t.Fatalf("%+v", b)
				}
			}
			s.does("DELETE", "/streams/x", "", 202, "")
			for f := r.frame(); f.Status != 404; f = r.frame() {
				if f.Status != 0 {
					t.Fatalf("status %d, %s", f.Status, f.Body)
				}
			}

			s.creates("y")
			s.session(set, "GET", "y/records?seq_num=0&wait=0").ended(0, "")
			if r = s.session(set, "GET", "y/records?seq_num=1"); r.answer.StatusCode != 416 {
				t.Errorf("status %d", r.answer.StatusCode)
			}
		})
	}
}

// readInBackground stands in for the buffers of a socket, which a pipe lacks.
func readInBackground(body io.Reader) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		all, err := io.ReadAll(body)
		_, _ = w.Write(all) // An error means that the test has closed r.
		w.CloseWithError(err)
	}()
	return r
}

// Whoever is served for long hears of the end of the process, and of what is in.
func TestTheProcessEnds(t *testing.T) {
	t.Parallel()
	for name, set := range protocols {
		runSimulated(t, name, func(t *testing.T) {
			ending, end := context.WithCancel(context.Background())
			s := serveOverPipes(t, api.Config{Service: serviceWith(t, "x"), Ending: ending})
			a, r := s.session(set, "POST", "x/records"), s.session(set, "GET", "x/records?seq_num=0")
			events := s.send("GET", "/streams/x/records?seq_num=0", "", "Accept", "text/event-stream")
			r.answer.Body, events.Body = readInBackground(r.answer.Body), readInBackground(events.Body) // Cleanups close them.
			a.send(batch("in"))
			a.acked(0)
			end()
			begun := time.Now()
			a.send(batch("the last one"))
			if f := a.frame(); !f.Reconnect {
				t.Error("no advice to connect elsewhere")
			}
			a.ended(502, "hot_server")
			for f := r.frame(); f.Status != 503; f = r.frame() {
				if f.Status != 0 {
					t.Fatalf("status %d, %s", f.Status, f.Body)
				}
			}
			if b, err := io.ReadAll(events.Body); err != nil || !strings.Contains(string(b), "event: error\ndata: {\"code\":\"server_draining\"") {
				t.Errorf("%s, %v", b, err)
			}
			if took := time.Since(begun); took > 30*time.Second {
				t.Errorf("the clients heard of the end after %v", took)
			}
			s.does("GET", "/streams/x/records/tail", "", 200, `"seq_num":2`)
		})
	}
}
