package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// oneName is a server with at most one stream, whose name stays while its id changes. Each stream has one record.
type oneName struct {
	positions string

	sync.Mutex
	id         string // "": there is no stream
	generation uint32
	slowReads  time.Duration
	failsAfter bool // a list fails at its second page
	events     []string
}

func (s *oneName) change(do func()) {
	s.Lock()
	defer s.Unlock()
	do()
}

func (s *oneName) RoundTrip(r *http.Request) (*http.Response, error) {
	s.Lock()
	id, slow, failsAfter := s.id, s.slowReads, s.failsAfter
	page := s2.TailList{HasMore: failsAfter, ListOrigin: s2.ListOrigin{Cluster: "one", Generation: s.generation, Scope: "all"}}
	s.Unlock()
	w := httptest.NewRecorder()
	switch {
	case r.URL.Path != "/v1/streams":
		time.Sleep(slow)
		w.Header().Set("Content-Type", s2.Protobuf.ContentType())
		batch := s2.ReadBatch{Records: []s2.SequencedRecord{{Position: s2.Position{Timestamp: 1}}}}
		_, _ = w.Write(batch.Encode(s2.Encoding{Media: s2.Protobuf}))
	case r.URL.Query().Get("start_after") != "":
		s2.Refuse(w, r, s2.Errorf(s2.CodeInvalid, "the second page fails"))
	default:
		if id != "" {
			page.Streams = []s2.StreamTail{{StreamInfo: s2.StreamInfo{Name: "a"}, ID: id, MinTail: new(uint64(1)), LastTimestamp: 1}}
		}
		w.Header().Set("Content-Type", s2.JSON.ContentType())
		_ = json.NewEncoder(w).Encode(page)
	}
	return w.Result(), nil
}

func (s *oneName) work(ctx context.Context, follow bool, failure error) error {
	c, err := client.New("server", client.Over(s))
	if err != nil {
		return err
	}
	note := func(event string) { s.change(func() { s.events = append(s.events, event) }) }
	return c.Work(ctx, client.Worker{
		Basin: basin, Positions: s.positions, Follow: follow, Report: func(client.Notice) {},
		Handle:     func(stream s2.StreamTail, _ []s2.SequencedRecord) error { note("record of " + stream.ID); return nil },
		HandleGone: func(gone client.Gone) error { note(fmt.Sprint(gone.ID, " ", gone.Cause)); return failure },
	})
}

func withOneName(t *testing.T, want string, test func(*testing.T, *oneName)) {
	s := &oneName{positions: filepath.Join(t.TempDir(), "positions"), id: "1", generation: 1}
	synctest.Test(t, func(t *testing.T) { test(t, s) })
	if !slices.Equal(s.events, strings.Split(want, ", ")) {
		t.Errorf("the events are %q, want %s", s.events, want)
	}
}

func (s *oneName) mustWork(t *testing.T) {
	if err := s.work(t.Context(), false, nil); err != nil {
		t.Fatal(err)
	}
}

func TestAnEventIsRepeatedUntilItIsHandled(t *testing.T) {
	withOneName(t, "record of 1, 1 deleted, 1 deleted", func(t *testing.T, s *oneName) {
		s.mustWork(t)
		s.id = ""
		failure := errors.New("the index is down")
		if err := s.work(t.Context(), true, failure); !errors.Is(err, failure) {
			t.Errorf("the work ends with %v", err)
		}
		s.mustWork(t)
		s.mustWork(t)
	})
}

func TestAStreamThatIsMissingAfterARestoreIsNotCalledDeleted(t *testing.T) {
	withOneName(t, "record of 1, 1 vanished", func(t *testing.T, s *oneName) {
		s.mustWork(t)
		s.id, s.generation = "", 2
		s.mustWork(t)
	})
}

// follow runs a worker for a minute, and changes the server a second after its first list.
func (s *oneName) follow(t *testing.T, change func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	time.AfterFunc(time.Second, func() { s.change(change) })
	if err := s.work(ctx, true, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the work ends with %v", err)
	}
}

func TestAnEventPrecedesTheSuccessorAlthoughTheListFails(t *testing.T) {
	withOneName(t, "record of 1, 1 deleted, record of 2", func(t *testing.T, s *oneName) {
		s.follow(t, func() { s.id, s.failsAfter = "2", true })
	})
}

func TestNoRecordFollowsItsStreamsEvent(t *testing.T) {
	withOneName(t, "1 deleted, record of 2", func(t *testing.T, s *oneName) {
		s.slowReads = 20 * time.Second
		s.follow(t, func() { s.id, s.slowReads = "2", 0 })
	})
}
