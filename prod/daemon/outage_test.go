package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/shipped"
	"nova/prod/driver"
)

// gone is a store that does not answer until somebody sets it right.
type gone struct {
	driver.ObjectStore
	back atomic.Bool
}

func (g *gone) Do(context.Context, core.Op, *driver.Body) (core.Reply, error) {
	if g.back.Load() {
		return core.Reply{Outcome: core.Absent}, nil
	}
	return core.Reply{Outcome: core.Unknown}, errors.New("connection refused")
}

// An outage is over when the store is back, also for a process that has nothing to do.
func TestAnOutageEndsForAnIdleProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &gone{}
		b := &Buckets{Base: newBase(shipped.Dials(), slog.New(slog.DiscardHandler)), objects: map[core.Store]driver.ObjectStore{"s": s}}
		c := b.WithRows(nil)
		op := core.Stat(core.Obj{Store: "s", Key: "k"})
		for range 10 {
			r, err := s.Do(t.Context(), op, nil)
			c.incidents.Hear(c.Log, &op, r, err)
		}
		c.background.Go(c.watchOutages)
		time.Sleep(time.Minute)
		if len(c.incidents.Away()) != 1 {
			t.Error("it is told that the store is back")
		}
		s.back.Store(true)
		time.Sleep(10 * time.Second)
		if away := c.incidents.Away(); len(away) != 0 {
			t.Errorf("%v is told to be away", away)
		}
		c.Close()
	})
}

// The stores answer, and a process whose clock is right may write.
func TestTheStoresShowTheirClock(t *testing.T) { synctest.Test(t, testTheStoresShowTheirClock) }
func testTheStoresShowTheirClock(t *testing.T) {
	c := cluster(t)
	if err := NewClockCheck(c.Buckets).checkClock(t.Context(), "transactions", 1); err != nil {
		t.Error(err)
	}
	if _, known := c.s3.Skew(); !known {
		t.Error("the answer shows no clock")
	}
}

// spoken is a log that a test listens to, line by line.
type spoken chan string

func (s spoken) Write(p []byte) (int, error) {
	select {
	case s <- string(p):
	default: // nobody listens any more
	}
	return len(p), nil
}

// awaitLine waits for the next line with a text.
func (s spoken) awaitLine(t *testing.T, text string) {
	t.Helper()
	late := time.After(30 * time.Second)
	for {
		select {
		case line := <-s:
			if strings.Contains(line, text) {
				return
			}
		case <-late:
			t.Fatalf("no line says %q", text)
		}
	}
}

// Spec B9: A cluster opens while a store is away, though `nova serve` waits for it. The store is down
// until it proves to be the cluster's; a wrong one is logged
func TestAStoreThatIsAwayAtTheStart(t *testing.T) { synctest.Test(t, testAStoreThatIsAwayAtTheStart) }
func testAStoreThatIsAwayAtTheStart(t *testing.T) {
	_, stores := clusterOn(t, shipped.Dials())
	away := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	empty := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
	})
	var at atomic.Pointer[http.HandlerFunc]
	at.Store(&away)
	url, _ := stores.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*at.Load())(w, r) }))

	cfg := configOf(t, stores)
	cfg.S3.URL = url
	log := make(spoken, 100)
	cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	c, err := Open(t.Context(), cfg)
	if err != nil {
		t.Fatal("it does not start without its store:", err)
	}
	defer c.Close()
	ask := func(want core.Outcome) {
		t.Helper()
		s, gone := c.objects["nova-standard"], core.Obj{Store: "nova-standard", Key: "gone"}
		r, err := s.Do(t.Context(), core.Stat(gone), nil)
		if r.Outcome != want {
			t.Errorf("stat: %v, not %v: %v", r.Outcome, want, err)
		}
		if want == core.Absent {
			want = core.OK
		}
		if rs, err := s.Delete(t.Context(), []string{"gone"}); rs[0].Outcome != want {
			t.Errorf("delete: %v, not %v: %v", rs[0].Outcome, want, err)
		}
	}
	ask(core.Unknown)
	at.Store(&empty)
	log.awaitLine(t, "cannot be used, and stays down")
	ask(core.Unknown)
	full := http.HandlerFunc(stores.S3Handler.ServeHTTP)
	at.Store(&full)
	log.awaitLine(t, "is here")
	log.awaitLine(t, "is here") // both of them
	ask(core.Absent)
}
