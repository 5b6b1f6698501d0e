package streams

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/prod/api"
	"nova/prod/s2"
)

func absorbsLate(d *core.Dials) { d.AbsorbEvery = 600_000 }

// wantTails requires that a server lists some tails.
func (f *fleet) wantTails(s *Service, which s2.Tails, want map[string]uint64) {
	f.t.Helper()
	w := f.serveHTTP(s, "GET", "?tails="+string(which), "")
	var page s2.TailList
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
		f.t.Fatalf("%d %s", w.Code, w.Body)
	}
	got := map[string]uint64{}
	for _, stream := range page.Streams {
		got[stream.Name] = 0
		if stream.MinTail != nil {
			got[stream.Name] = *stream.MinTail
		}
	}
	if !maps.Equal(got, want) {
		f.t.Errorf("tails=%s lists %v, want %v", which, got, want)
	}
}

func TestCurrentTailsHaveUnabsorbedRecordsAndWriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, absorbsLate)
		a, _ := f.service("a")
		b, dying := f.service("b")
		for name, leader := range map[string]*Service{"one": a, "two": a, "of-the-dead": b} {
			f.create(leader, name, s2.StreamConfig{})
			for range 3 {
				f.mustAppend(f.open(leader, name, api.ToAppend), text("x"), text("y"))
			}
		}
		f.create(b, "unused", s2.StreamConfig{})
		dying.Kill()
		synctest.Wait()

		var writes atomic.Int64
		f.stores.BeforeMetaRequest(func(op *core.Op) { writes.Add(int64(len(op.Txn))) })
		f.wantTails(a, s2.AbsorbedTails, map[string]uint64{"one": 0, "two": 0, "of-the-dead": 0, "unused": 0})
		f.wantTails(a, s2.CurrentTails, map[string]uint64{"one": 6, "two": 6, "of-the-dead": 6, "unused": 0})
		if n := writes.Load(); n > 0 {
			t.Errorf("the lists have written %d rows", n)
		}
	})
}

// An absorb, and the deletion of the stream that leads to the chain, come between any two reads of a list.
func TestCurrentTailsMissNothingThatIsAbsorbedMeanwhile(t *testing.T) {
	for before, hasMet := int64(1), true; hasMet; before++ {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, func(d *core.Dials) { d.AbsorbEvery = 1000 })
			s, _ := f.service("a")
			for _, name := range []string{"deleted", "kept"} {
				f.create(s, name, s2.StreamConfig{})
				f.mustAppend(f.open(s, name, api.ToAppend), text("x"))
			}
			var reads atomic.Int64
			f.stores.BeforeMetaRequest(func(op *core.Op) {
				isOfList := strings.HasPrefix(op.Key, "writer/") || strings.HasPrefix(op.Key, "chain/")
				if !isOfList || reads.Add(1) != before {
					return
				}
				if err := s.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: "deleted"}, ""); err != nil {
					t.Error(err)
				}
				time.Sleep(1500 * time.Millisecond)
			})
			page, _, err := s.ListTails(t.Context(), basinName, s2.List{Limit: 9}, s2.CurrentTails)
			if err != nil || len(page) != 2 || page[1].MinTail == nil || *page[1].MinTail != 1 {
				t.Fatalf("with an absorb before read %d, the list is %+v: %v", before, page, err)
			}
			hasMet = reads.Load() >= before
		})
	}
}

func TestCurrentTailsAreRefusedWhileTheBucketIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, absorbsLate)
		s, _ := f.service("a")
		f.create(s, "s", s2.StreamConfig{})
		f.mustAppend(f.open(s, "s", api.ToAppend), text("x"))
		end := f.stores.Inject(memstores.StoreDown)
		if w := f.serveHTTP(s, "GET", "?tails=current", ""); w.Code != http.StatusServiceUnavailable {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		end()
		f.wantTails(s, s2.CurrentTails, map[string]uint64{"s": 1})
	})
}

// The streams of a chain share the search for its slots.
func TestCurrentTailsReadThreeRowsForEachStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams = 50
		f := newFleet(t, absorbsLate)
		s, _ := f.service("a")
		want := map[string]uint64{}
		for i := range streams {
			name := fmt.Sprint("s", i)
			f.create(s, name, s2.StreamConfig{})
			want[name] = f.mustAppend(f.open(s, name, api.ToAppend), text("x")).Tail.SeqNum
		}
		var reads atomic.Int64
		f.stores.BeforeMetaRequest(func(*core.Op) { reads.Add(1) })
		f.wantTails(s, s2.CurrentTails, want)
		if n := reads.Load(); n > 2*streams+20 { // The names come in one scan.
			t.Errorf("a list of %d streams has made %d reads", streams, n)
		}
	})
}

func TestAReadCanLeaveAnIdleStreamWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, func(d *core.Dials) { d.AbsorbEvery = 1000 })
		old, stopped := f.service("a")
		f.create(old, "s", s2.StreamConfig{})
		f.mustAppend(f.open(old, "s", api.ToAppend), text("x"), text("y"))
		if err := stopped.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		s, star := f.service("b")
		id, err := s.Session.Lookup(t.Context(), basinName, "s")
		if err != nil {
			t.Fatal(err)
		}
		for _, leavesIdle := range []bool{true, false} {
			r, w := httptest.NewRequest("GET", "http://127.0.0.1/v1/streams/s/records?seq_num=0&count=2", nil), httptest.NewRecorder()
			r.Header = http.Header{"S2-Basin": {basinName}, "Accept": {"text/plain"}, s2.LeaveIdleHeader: {fmt.Sprint(leavesIdle)}}
			api.New(api.Config{Service: s, Stars: f.transport}).ServeHTTP(w, r)
			if w.Body.String() != "x\ny\n" || star.Leads(id) == leavesIdle {
				t.Errorf("with %s %t: %d %q, and the stream is led: %t", s2.LeaveIdleHeader, leavesIdle, w.Code, w.Body, star.Leads(id))
			}
		}
	})
}
