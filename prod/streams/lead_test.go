package streams

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/api"
	"nova/prod/s2"
	"nova/prod/star"
)

// serveHTTP gives a request to the front of a service.
func (f *fleet) serveHTTP(s *Service, method, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, "http://127.0.0.1/v1/streams"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("S2-Basin", basinName)
	api.New(api.Config{Service: s, Stars: f.transport}).ServeHTTP(w, r)
	return w
}

// starAt starts another star, and a service that has only this one.
func (f *fleet) starAt(session *star.Session, c star.Config) (*Service, *star.Star) {
	s, err := star.Start(f.cluster, c)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(s.Kill)
	return New(session, func(class core.Class) *star.Star {
		return map[core.Class]*star.Star{c.Class: s}[class]
	}), s
}

// The leader stays alive and registered, so only its refusing port can explain the takeover.
func TestAStarThatRefusesConnectionsIsTakenOver(t *testing.T) {
	synctest.Test(t, testAStarThatRefusesConnectionsIsTakenOver)
}

func testAStarThatRefusesConnectionsIsTakenOver(t *testing.T) {
	f := newFleet(t)
	b, _ := f.service("b")
	url, stop := f.stores.Serve(http.NotFoundHandler())
	a, _ := f.starAt(b.Session, star.Config{ID: "a", URL: url})
	f.create(a, "x", s2.StreamConfig{})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"))
	stop()
	if w := f.serveHTTP(b, "POST", "/x/records", `{"records":[{"body":"two"}],"match_seq_num":1}`); w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
}

func TestAForwardedRequestEndsWithItsStar(t *testing.T) {
	synctest.Test(t, testAForwardedRequestEndsWithItsStar)
}

func testAForwardedRequestEndsWithItsStar(t *testing.T) {
	f := newFleet(t)
	b, _ := f.service("b")
	var s *star.Star
	started := make(chan struct{})
	url, stop := f.stores.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-started
		s.Kill()
		<-r.Context().Done()
	}))
	defer stop()
	a, s := f.starAt(b.Session, star.Config{ID: "a", URL: url})
	close(started)
	f.create(a, "x", s2.StreamConfig{})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"))
	f.eventually("the tail comes from the other star", func() bool {
		return strings.Contains(f.serveHTTP(b, "GET", "/x/records/tail", "").Body.String(), `"seq_num":1`)
	})
}

// Spec C44.
func TestCachedStreamsFollowChangesMadeElsewhere(t *testing.T) {
	synctest.Test(t, testCachedStreamsFollowChangesMadeElsewhere)
}

func testCachedStreamsFollowChangesMadeElsewhere(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	at := api.Address{Basin: basinName, Stream: "x"}
	f.eventually("notices exist", func() bool { return a.recentNotices(t.Context()).Rev != 0 })
	f.create(b, "x", s2.StreamConfig{})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"))
	if err := b.DeleteStream(t.Context(), at, ""); err != nil {
		t.Fatal(err)
	}
	f.create(b, "x", s2.StreamConfig{})
	if w := f.serveHTTP(a, "GET", "/x/records/tail", ""); !strings.Contains(w.Body.String(), `"seq_num":0`) {
		t.Fatalf("the tail of the new stream: %d %s", w.Code, w.Body)
	}
	appendStatus := func() int { return f.serveHTTP(a, "POST", "/x/records", `{"records":[{}]}`).Code }
	f.eventually("appends read no rows", func() bool { return appendStatus() == http.StatusOK && time.Since(a.cached(at).read) > 3*knownFor/2 })
	if _, _, err := b.EnsureStream(t.Context(), at, s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.ClientRequire)}}); err != nil {
		t.Fatal(err)
	}
	f.eventually("appends need timestamps", func() bool { return appendStatus() == http.StatusUnprocessableEntity })
}

func TestAStreamMovesToAStarOfItsClass(t *testing.T) {
	synctest.Test(t, testAStreamMovesToAStarOfItsClass)
}

func testAStreamMovesToAStarOfItsClass(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	f.eventually("notices exist", func() bool { return a.recentNotices(t.Context()).Rev != 0 })
	f.create(a, "x", s2.StreamConfig{StorageClass: new(s2.Express)})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"))
	b, _ := f.starAt(a.Session, star.Config{ID: "b", Class: core.Express, URL: "http://b"})
	f.eventually("the standard star sends clients on", func() bool {
		_, err := a.Open(t.Context(), api.Address{Basin: basinName, Stream: "x"}, api.ToAppend)
		var other elsewhere
		return errors.As(err, &other) && other.URL == "http://b"
	})
	if ack := f.mustAppend(f.open(b, "x", api.ToAppend), text("two")); ack.Start.SeqNum != 1 {
		t.Errorf("the express star goes on at %d", ack.Start.SeqNum)
	}
}

func TestConcurrentCreatesOfOneNameHaveOneWinner(t *testing.T) {
	synctest.Test(t, testConcurrentCreatesOfOneNameHaveOneWinner)
}

func testConcurrentCreatesOfOneNameHaveOneWinner(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	errs := make([]error, 200)
	var clients sync.WaitGroup
	for i := range errs {
		clients.Go(func() {
			_, errs[i] = a.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: fmt.Sprint(i / 2)}, "")
		})
	}
	clients.Wait()
	for i := 0; i < len(errs); i += 2 {
		if said(errs[i])+said(errs[i+1]) != s2.CodeExists {
			t.Errorf("stream %d: %v, and %v", i/2, errs[i], errs[i+1])
		}
	}
}
