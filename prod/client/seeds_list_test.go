package client_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// Before any page of a worker's list, the names change with its token's scope, or a restored copy gives ids to other
// streams of the same length. The worker gets each stream once, and is told of just those that were replaced.
func TestSeedsOfAWorkersList(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &listSeed{Case: c, origin: s2.ListOrigin{Cluster: "c", Generation: 1, Scope: "m/"}, got: map[listedStream]int{}, told: map[listedStream]bool{}}
		through, err := client.New("a", client.Over(s))
		if err != nil {
			c.Fatal(err)
		}
		disk := memfs.New(1 << 20).Start(func(memfs.Call, string) error { return nil })
		worker := client.Worker{Basin: basin, Positions: "/nova-positions", Handle: s.handle, Report: s.report}
		for range 3 {
			s.drawChange()
			_ = through.WorkOn(c.Context(), disk, worker) // Its reads may be of the old generation.
			if err := through.WorkOn(c.Context(), disk, worker); err != nil {
				c.Fatal(err)
			}
			for id, born := range s.born {
				if n := s.got[listedStream{id, born}]; n != 1 {
					c.Fatalf("a worker must get each record once: it has that of stream %d %d times", id, n)
				}
			}
			for l := range s.got {
				if s.born[l.id] != l.born && !s.told[l] {
					c.Fatal("a worker must be told that a stream was replaced")
				}
			}
		}
	}))
}

// listedStream is a stream, which has one record.
type listedStream struct {
	id   int
	born uint32 // in this generation
}

// listSeed is a server that lists one stream on each page.
type listSeed struct {
	*steptest.Case
	origin      s2.ListOrigin
	born, known [3]uint32 // by id: of the present stream, and of the last that was delivered
	change      func()
	pagesLeft   int // before the change
	got         map[listedStream]int
	told        map[listedStream]bool
}

func (s *listSeed) drawChange() {
	scope, replaced := steptest.Pick(s.Case, "scope", s.origin.Scope, "a/", "m/"), s.Below("replaced stream", len(s.born)+1)
	s.pagesLeft = s.Below("pages before", len(s.born))
	s.change = func() {
		s.origin.Scope = scope
		if replaced < len(s.born) {
			s.origin.Generation++
			s.born[replaced] = s.origin.Generation
		}
	}
}

func (s *listSeed) handle(stream s2.StreamTail, records []s2.SequencedRecord) error {
	id, err := strconv.Atoi(stream.ID)
	s.known[id] = s.born[id]
	s.got[listedStream{id, s.born[id]}] += len(records)
	return err
}

func (s *listSeed) report(n client.Notice) {
	id, _ := strconv.Atoi(n.ID) // A notice without one is wrong here.
	isUnread := s.got[listedStream{id, s.born[id]}] == 0
	switch {
	case n.Kind == client.ReadFailed:
	case (n.Kind == client.Diverged || n.Kind == client.Deleted) && n.Missed && isUnread && s.born[id] > 0:
		s.told[listedStream{id, s.known[id]}] = true
	default:
		s.Errorf("the worker wrongly reports: %v", n)
	}
}

func (s *listSeed) RoundTrip(r *http.Request) (*http.Response, error) {
	s.Lock()
	defer s.Unlock()
	s.Trace(r.URL.String())
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	var err error
	switch {
	case r.URL.Query().Has("tails"):
		err = json.NewEncoder(w).Encode(s.page(r.URL.Query().Get("start_after")))
	case r.Header.Get(s2.GenerationHeader) != fmt.Sprint(s.origin.Generation):
		w.WriteHeader(http.StatusConflict)
		_, err = w.WriteString(`{"code":"invalid","message":"another generation"}`)
	default:
		w.Header().Set("Content-Type", s2.Protobuf.ContentType())
		batch := s2.ReadBatch{Records: make([]s2.SequencedRecord, 1)}
		_, err = w.Write(batch.Encode(s2.Encoding{Media: s2.Protobuf}))
	}
	return w.Result(), err
}

func (s *listSeed) page(after string) s2.TailList {
	s.pagesLeft--
	if s.pagesLeft == -1 {
		s.change()
	}
	page := s2.TailList{ListOrigin: s.origin}
	for id, born := range s.born {
		if name := fmt.Sprint(s.origin.Scope, id); name > after {
			info := s2.StreamInfo{Name: name, CreatedAt: time.Unix(1+int64(born), 0)}
			page.Streams, page.HasMore = []s2.StreamTail{{StreamInfo: info, ID: fmt.Sprint(id), MinTail: new(uint64(1))}}, id < len(s.born)-1
			break
		}
	}
	return page
}
