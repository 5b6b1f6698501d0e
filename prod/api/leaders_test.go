package api_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/memstores"
	"nova/prod/api"
	"nova/prod/roster"
	"nova/prod/s2"
)

// pair is the servers "a" and "b", which know each other by their rosters and share the stream "x".
// At first "a" leads it.
type pair struct {
	t       *testing.T
	store   *memory.Service
	servers map[string]*server
	stop    map[string]context.CancelFunc
	stars   http.RoundTripper
	proxy   innerProxy // nil: none

	mu        sync.Mutex
	leader    string
	term      context.Context // ends with the next move
	endTerm   context.CancelFunc
	refusals  int    // how many more opens get hot_server
	afterOpen func() // runs once, after the next successful open
}

var errTestMove = s2.Errorf(s2.CodeHotServer, "the test has moved the stream")

func newPair(t *testing.T) *pair {
	p := &pair{t: t, store: serviceWith(t, "x"), servers: map[string]*server{}, stop: map[string]context.CancelFunc{}, endTerm: func() {}}
	p.moveTo("a")
	meta, stars := memstores.NewReliableTable(), api.StarTransport(nil).(*http.Transport)
	p.stars = stars
	stars.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return p.servers[strings.TrimSuffix(address, ":80")].dial(ctx, network, address)
	}
	for _, name := range []string{"a", "b"} {
		r := roster.New(roster.Config{ID: name, Meta: meta, Session: meta, Now: func() core.Ms { return 1 }})
		r.Join(t.Context(), func(m *roster.Process) { m.Name, m.URL = name, "http://"+name })
		defer func() { time.Sleep(time.Millisecond); _ = r.Refresh(t.Context()) }() // The table never fails.
		ending, stop := context.WithCancel(context.Background())
		t.Cleanup(stop)
		p.stop[name] = stop
		p.servers[name] = serveOverPipes(t, api.Config{Service: pairService{p.store, p, name}, Roster: r, Stars: p, Ending: ending})
	}
	return p
}

// RoundTrip is the link between the servers.
func (p *pair) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.proxy != nil {
		return p.proxy(r, p.stars)
	}
	return p.stars.RoundTrip(r)
}

func (p *pair) moveTo(leader string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endTerm()
	p.leader = leader
	p.term, p.endTerm = context.WithCancel(context.Background())
}

func (p *pair) refuseOpens(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusals = n
}

// appendToStore appends records without a server.
func (p *pair) appendToStore(bodies ...string) {
	s, err := p.store.Open(p.t.Context(), api.Address{Basin: basin, Stream: "x"}, api.ToAppend)
	if err == nil {
		_, err = s.Appender(p.t.Context()).Add(p.t.Context(), batch(bodies...))
	}
	if err != nil {
		p.t.Error(err)
	}
}

// expectStored checks the bodies of all records.
func (p *pair) expectStored(want string) {
	p.t.Helper()
	p.refuseOpens(0)
	if got := p.servers["b"].does("GET", "/streams/x/records?seq_num=0", "", 200, "", "Accept", "text/plain"); got != want {
		p.t.Errorf("the stream has %q, want %q", got, want)
	}
}

// pairService is the Service of one server of a pair.
type pairService struct {
	api.Service
	pair *pair
	name string
}

func (s pairService) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	p := s.pair
	p.mu.Lock()
	switch {
	case p.leader != s.name:
		defer p.mu.Unlock()
		return nil, &api.Destination{URL: "http://" + p.leader}, nil
	case p.refusals > 0:
		defer p.mu.Unlock()
		p.refusals--
		return nil, nil, errTestMove
	}
	term, after := p.term, p.afterOpen
	p.afterOpen = nil
	p.mu.Unlock()
	if after != nil {
		after()
	}
	stream, to, err := s.Service.Resolve(ctx, q)
	return ledStream{stream, term}, to, err
}

// ledStream refuses everything once its term has ended.
type ledStream struct {
	api.Stream
	term context.Context
}

func (s ledStream) Tail(ctx context.Context) (s2.Position, error) {
	if s.term.Err() != nil {
		return s2.Position{}, errTestMove
	}
	return s.Stream.Tail(ctx)
}

func (s ledStream) Await(ctx context.Context, seqNum uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.term, cancel)()
	if err := s.Stream.Await(ctx, seqNum); s.term.Err() == nil {
		return err
	}
	return errTestMove
}

func (s ledStream) Appender(ctx context.Context) api.Appender {
	return ledAppender{s.Stream.Appender(ctx), s.term}
}

type ledAppender struct {
	api.Appender
	term context.Context
}

func (a ledAppender) Add(ctx context.Context, in *s2.AppendInput) (api.Promise, error) {
	if a.term.Err() != nil {
		return nil, errTestMove
	}
	return a.Appender.Add(ctx, in)
}

// leaderChanges are what a client of one server must not notice.
var leaderChanges = map[string]struct {
	client string
	happen func(*pair)
}{
	"a move away":                 {"a", func(p *pair) { p.moveTo("b") }},
	"a move here":                 {"b", func(p *pair) { p.moveTo("b") }},
	"a stop of the leader":        {"b", func(p *pair) { p.stop["a"](); p.moveTo("b") }},
	"refusals here":               {"a", func(p *pair) { p.refuseOpens(3); p.moveTo("a") }},
	"refusals of another server":  {"b", func(p *pair) { p.refuseOpens(3); p.moveTo("a") }},
	"a move away, then a refusal": {"a", func(p *pair) { p.refuseOpens(1); p.moveTo("b") }},
}

var recordBody = regexp.MustCompile(`record-\d`)

func TestReadsGoOnAtTheNextLeader(t *testing.T) {
	for name, change := range leaderChanges {
		for _, m := range []s2.Media{s2.JSON, s2.Protobuf, s2.Events, s2.Session, s2.Text, s2.Lines} {
			runSimulated(t, name+"/"+m.ContentType(), func(t *testing.T) {
				p := newPair(t)
				p.appendToStore("record-0")
				query, want := "seq_num=0&count=3", "[record-0 record-1 record-2]"
				if m == s2.JSON || m == s2.Protobuf { // A single batch waits only while it is empty.
					query, want = "tail_offset=0&count=2", "[record-1 record-2]"
				}
				time.AfterFunc(time.Second, func() {
					change.happen(p)
					p.appendToStore("record-1", "record-2", "record-3") // before the next try finds its start
				})
				field := "Accept"
				if m == s2.Session {
					field = "Content-Type"
				}
				answer := p.servers[change.client].send("GET", "/streams/x/records?wait=30&"+query, "", field, m.ContentType(), "Accept-Encoding", "identity")
				body, err := io.ReadAll(answer.Body)
				if got := fmt.Sprintf("%s", recordBody.FindAll(body, -1)); got != want || err != nil || answer.StatusCode != 200 || bytes.Contains(body, []byte(`"code"`)) {
					t.Errorf("status %d, %v, %q: want %s", answer.StatusCode, err, body, want)
				}
				if seen := fmt.Sprint(answer.Header, answer.Trailer); regexp.MustCompile("Nova-(Rest|Receiver|Pieces)").MatchString(seen) {
					t.Errorf("the client sees what is meant for servers: %s", seen)
				}
			})
		}
	}
}

func TestSingleRequestsAreRepeatedAtTheNextLeader(t *testing.T) {
	for name, change := range leaderChanges {
		for m, body := range map[s2.Media]string{
			s2.JSON: `{"records":[{"body":"one"}]}`, s2.Protobuf: string(batch("one").EncodeProto()), s2.Text: "one\n", s2.Lines: `{"body":"one"}`,
		} {
			runSimulated(t, name+"/"+m.ContentType(), func(t *testing.T) {
				p := newPair(t)
				p.afterOpen = func() { change.happen(p) }
				p.servers[change.client].does("POST", "/streams/x/records", body, 200, `"start":{"seq_num":0`, "Content-Type", m.ContentType(), "Accept", "application/json")
				p.expectStored("one\n")
			})
		}
		runSimulated(t, name+"/tail", func(t *testing.T) {
			p := newPair(t)
			p.appendToStore("one")
			p.afterOpen = func() { change.happen(p) }
			p.servers[change.client].does("GET", "/streams/x/records/tail", "", 200, `"seq_num":1`)
		})
	}
}

func TestAppendSessionsGoOnAtTheNextLeader(t *testing.T) {
	for name, change := range leaderChanges {
		for protocol, set := range protocols {
			runSimulated(t, name+"/"+protocol, func(t *testing.T) {
				p := newPair(t)
				a := p.servers[change.client].session(set, "POST", "x/records")
				a.send(batch("one"))
				a.acked(0)
				change.happen(p)
				a.send(batch("two"))
				a.send(batch("three"))
				a.acked(1)
				a.acked(2)
				_ = a.up.Close() // A pipe's Close never fails.
				a.ended(0, "")
				p.expectStored("one\ntwo\nthree\n")
			})
		}
	}
}

func TestALastingRefusalReachesTheClientInTime(t *testing.T) {
	for _, client := range []string{"a", "b"} {
		for name, u := range everyUse(t) {
			runSimulated(t, client+"/"+name, func(t *testing.T) {
				p := newPair(t)
				p.refuseOpens(1000)
				began := time.Now()
				p.servers[client].does(u.method, u.path("x"), u.body, 502, "hot_server", u.fields...)
				if took := time.Since(began); took < 3*time.Second || took >= 5*time.Second {
					t.Errorf("the refusal came after %v", took)
				}
			})
		}
	}
}

// A leader elsewhere knows nothing of the stop, so the client's own server ends the read.
func TestAStopEndsTheReadsThatAServerForwards(t *testing.T) {
	for m, want := range map[s2.Media]string{s2.Events: "server_draining", s2.Session: "server_draining", s2.Text: "record-0\n", s2.Lines: "record-0"} {
		runSimulated(t, m.ContentType(), func(t *testing.T) {
			p := newPair(t)
			p.appendToStore("record-0")
			field, began := "Accept", time.Now()
			if m == s2.Session {
				field = "Content-Type"
			}
			answer := p.servers["b"].send("GET", "/streams/x/records?seq_num=0&wait=60", "", field, m.ContentType(), "Accept-Encoding", "identity")
			p.stop["b"]()
			body, err := io.ReadAll(answer.Body)
			broken := errors.Is(err, io.ErrUnexpectedEOF) // Lines have no place for an error.
			if !strings.Contains(string(body), want) || broken != (m == s2.Text || m == s2.Lines) || time.Since(began) > time.Second {
				t.Errorf("after %v: %q, %v", time.Since(began), body, err)
			}
		})
	}
}

// The first read of a body makes net/http send 100 Continue, even after a refusal that is not flushed
// yet. A forwarding server would then send lines that it cannot repeat.
func TestRefusedLinesGetNoLate100Continue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines, w := strings.NewReader("one\n"), httptest.NewRecorder()
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/streams/"+string(s2.CodeHotServer)+"/records", lines)
		r.ProtoMajor, r.Header = 2, http.Header{"S2-Basin": {basin}, "Content-Type": {"text/plain"}, "Expect": {"100-continue"}}
		api.New(api.Config{Service: refusing{memory.New(basin)}}).ServeHTTP(w, r)
		if synctest.Wait(); w.Code != http.StatusBadGateway || lines.Len() == 0 {
			t.Errorf("status %d, with %d bytes unread", w.Code, lines.Len())
		}
	})
}
