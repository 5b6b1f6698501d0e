package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
)

// stub is the servers old and new of a worker. A stream's name is also its id, and a record's timestamp its number.
type stub struct {
	*testing.T
	positions, servers string

	sync.Mutex
	cluster string
	tails   map[string]uint64 // as listed; each stream has five more records
	refuse  func(stream string, from uint64) error
	reads   map[string]int
	events  []string // deliveries and notices
}

func withStub(t *testing.T, tails map[string]uint64, test func(*stub)) {
	positions := filepath.Join(t.TempDir(), "positions")
	synctest.Test(t, func(t *testing.T) {
		refuse := func(string, uint64) error { return nil }
		test(&stub{T: t, positions: positions, servers: "old,new", cluster: "one", tails: tails, refuse: refuse, reads: map[string]int{}})
	})
}

func (s *stub) RoundTrip(r *http.Request) (*http.Response, error) {
	s.Lock()
	defer s.Unlock()
	w := httptest.NewRecorder()
	media, body, err := s.answer(r)
	status := http.StatusOK
	if err != nil {
		status, body = s2.EncodeError(err)
	}
	w.Header().Set("Content-Type", media.ContentType())
	w.WriteHeader(status)
	_, err = w.Write(body)
	return w.Result(), err
}

func (s *stub) answer(r *http.Request) (s2.Media, []byte, error) {
	if r.URL.Path == "/v1/streams" {
		if r.URL.Host == "old" {
			return s2.JSON, nil, s2.CheckConditions(r, "prefix", "start_after", "limit")
		}
		page := s2.TailList{ListOrigin: s2.ListOrigin{Cluster: s.cluster, Generation: 1, Scope: "all"}}
		for _, name := range slices.Sorted(maps.Keys(s.tails)) {
			tail := s.tails[name]
			page.Streams = append(page.Streams, s2.StreamTail{StreamInfo: s2.StreamInfo{Name: name}, ID: name, MinTail: &tail, LastTimestamp: tail - 1})
		}
		body, err := json.Marshal(page)
		return s2.JSON, body, err
	}
	name := r.Header.Get("If-Match")
	s.reads[name]++
	ask, err := s2.ParseRead(r.URL.Query())
	var batch s2.ReadBatch
	for n := max(ask.Start, 2); n < s.tails[name]+5 && len(batch.Records) < int(*ask.Count); n++ { // The first two are trimmed.
		batch.Records = append(batch.Records, s2.SequencedRecord{Position: s2.Position{SeqNum: n, Timestamp: n}})
	}
	return s2.Protobuf, batch.Encode(s2.Encoding{Media: s2.Protobuf}), errors.Join(err, s.refuse(name, ask.Start))
}

func (s *stub) work(ctx context.Context, follow bool) error {
	c, err := client.New(s.servers, client.Over(s))
	if err != nil {
		return err
	}
	note := func(event string) { s.locked(func() { s.events = append(s.events, event) }) }
	return c.Work(ctx, client.Worker{
		Basin: basin, Positions: s.positions, Follow: follow, Report: func(n client.Notice) { note(n.String()) },
		Handle: func(stream s2.StreamTail, records []s2.SequencedRecord) error {
			note(fmt.Sprintf("%s %d-%d", stream.Name, records[0].SeqNum, records[len(records)-1].SeqNum))
			return nil
		},
	})
}

func (s *stub) locked(do func()) {
	s.Lock()
	defer s.Unlock()
	do()
}

// follow runs a worker until the test ends.
func (s *stub) follow() {
	go func() { _ = s.work(s.Context(), true) }() // The events show an early end.
	s.Cleanup(synctest.Wait)
}

// wantEvents requires that the events since the last call contain some texts, one each and in order.
func (s *stub) wantEvents(want ...string) {
	s.Helper()
	s.locked(func() {
		if !slices.EqualFunc(s.events, want, strings.Contains) {
			s.Errorf("the events are %q, want %q", s.events, want)
		}
		s.events = nil
	})
}

func (s *stub) wantError(err error, text string) {
	s.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		s.Errorf("the error is %v, want %q", err, text)
	}
}

func TestAWorkerRefusesAnotherClusterAndOldServers(t *testing.T) {
	withStub(t, map[string]uint64{"s": 3}, func(s *stub) {
		s.wantError(s.work(s.Context(), false), "<nil>")
		s.wantEvents("trimmed", "s 2-2")
		s.cluster, s.tails["s"] = "two", 9
		if err := s.work(s.Context(), true); !errors.Is(err, client.ErrOtherCluster) {
			t.Errorf("with another cluster: %v", err)
		}
		s.cluster, s.servers = "", "new" // It ignores the parameter.
		s.wantError(s.work(s.Context(), true), "a release after 0.9")
		s.servers = "old"
		s.wantError(s.work(s.Context(), true), "a release after 0.9")
		s.wantEvents()
	})
}

func TestAStreamThatFailsDelaysNoOther(t *testing.T) {
	for code, longest := range map[s2.Code]time.Duration{s2.CodeRateLimited: 10 * time.Minute, s2.CodeUnavailable: 20 * time.Second} {
		withStub(t, map[string]uint64{"failing": 3, "s": 2500}, func(s *stub) {
			s.refuse = func(stream string, _ uint64) error { return map[string]error{"failing": s2.Errorf(code, "no")}[stream] }
			s.wantError(s.work(s.Context(), false), "1 stream could not be read to the end")
			want := []string{"s: records 0 to 1", "s 2-1001", "s 1002-2001", "s 2002-2499", "failing cannot be read"}
			if code == s2.CodeRateLimited { // Of an outage, only every third failure is reported.
				want = append(want, "failing cannot be read")
			}
			s.wantEvents(want...)
			s.follow()
			time.Sleep(time.Hour + time.Second) // No read is due then.
			s.locked(func() { clear(s.reads) })
			time.Sleep(10 * longest)
			s.locked(func() {
				if n := s.reads["failing"]; n < 9 || n > 10 {
					t.Errorf("%s: %d reads in %v", code, n, 10*longest)
				}
				s.events, s.tails["s"] = nil, 2501
				delete(s.tails, "failing")
			})
			time.Sleep(6 * time.Second)
			s.wantEvents("failing was deleted before records 0 to 2 were read", "s 2500-2500")
		})
	}
}

// A current tail has a slot as soon as it is stored, and the star serves it once the store has answered.
func TestARunWaitsForListedRecordsThatAreNotServedYet(t *testing.T) {
	withStub(t, map[string]uint64{"s": 4}, func(s *stub) {
		began := time.Now()
		s.positions = ""
		s.refuse = func(string, uint64) error {
			if time.Since(began) < time.Second {
				return &s2.OutOfRange{}
			}
			return nil
		}
		s.wantError(s.work(s.Context(), false), "<nil>")
		s.wantEvents("were trimmed", "s 2-3")
		s.wantError(s.work(s.Context(), true), "follows needs Positions")
	})
}

// A follower's list lacks what a run without Follow has just delivered. That is no sign of a restore.
func TestAFollowerTakesOverPositionsBeyondItsTails(t *testing.T) {
	withStub(t, map[string]uint64{"s": 4, "trimmed": 2}, func(s *stub) {
		s.wantError(s.work(s.Context(), false), "<nil>")
		s.events, s.tails["s"], s.tails["trimmed"] = nil, 3, 1
		s.follow()
		time.Sleep(7 * time.Second)
		s.wantEvents()
		s.locked(func() { s.tails = map[string]uint64{"s": 5} })
		time.Sleep(7 * time.Second)
		s.wantEvents("trimmed was deleted", "s 4-4")
	})
}
