package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/status"
	"nova/scenarios/history"
)

// 128 clients create ten streams each, all at the same time.
func TestManyCreateStreamsAtOnce(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		r := l.begin()
		var all sync.WaitGroup
		var failed atomic.Int64
		var before, after int64
		r.s.locked(func() { before = r.s.world.Meta.Rev() })
		for k := range 128 {
			all.Go(func() {
				c, over := r.client(r.stars[k%len(r.stars)])
				defer over.CloseIdleConnections()
				for n := range 10 {
					err := c.Stream(basin, fmt.Sprintf("s%d.%d", k, n)).Create(context.Background(), s2.StreamConfig{})
					if err != nil && failed.Add(1) == 1 {
						t.Errorf("the first that failed: %v", err)
					}
				}
			})
		}
		began := time.Now()
		all.Wait()
		t.Logf("%d of 1280 streams were not created; it took %s", failed.Load(), time.Since(began))
		r.s.locked(func() { after = r.s.world.Meta.Rev() })
		t.Logf("%d transactions", after-before)
		if after-before > 1280/2 {
			t.Errorf("1280 creates took %d transactions: they share too few", after-before)
		}
		return r.end(nil)
	})
}

func TestIdleStreamsLeaveTheHost(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		const idle = 4 * time.Second
		l.Dials = func(d *core.Dials) { d.StreamIdle, d.KeptStreams = core.Ms(idle.Milliseconds()), 0 }
		ctx := context.Background()
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		use := func(name string) {
			if _, err := c.Stream(basin, name).Append(ctx, batch("one")); err != nil {
				t.Error(err)
			}
		}
		leads := func(name string) bool {
			var id uint64
			r.s.locked(func() { id = r.told.id(name) })
			return r.stars[0].star.Load().Leads(id)
		}
		for _, name := range []string{"idle", "busy"} {
			if err := c.Stream(basin, name).Create(ctx, s2.StreamConfig{}); err != nil {
				t.Error(err)
			}
			use(name)
		}
		if !leads("idle") {
			t.Error("the star does not lead a stream that it has just appended to")
		}
		for range 16 {
			if time.Sleep(idle / 8); !leads("busy") {
				t.Error("a stream in use has left the star's memory")
			}
			use("busy")
		}
		if leads("idle") {
			t.Error("an idle stream is still in the star's memory")
		}
		use("idle")
		return r.end(nil)
	})
}

// The only star of the express class is idle while its lease runs out. Nobody but another star
// asks for it afterwards, and that one goes by the registrations.
func TestAnIdleStarThatLostItsLeaseIsFound(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		express := s2.Express
		s := c.Stream(basin, "s")
		if err := s.Create(ctx, s2.StreamConfig{StorageClass: &express}); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Second) // Until it has begun, and has nothing to do any more.
		r.stars[1].p.Load().cutOff(3 * time.Duration(r.dials.SessionTTL) * time.Millisecond)
		time.Sleep(5 * time.Duration(r.dials.SessionTTL) * time.Millisecond)
		if _, err := s.Append(ctx, batch("one")); err != nil {
			t.Errorf("the star that serves the stream lives, and is not found: %v", err)
		}
		return r.end(nil)
	})
}

// An auditor may move a thousand bytes a second, and an output has parts of eight thousand.
// The right to write the output ends after three seconds. Everything is settled in the
// end all the same.
func TestASmallByteBudgetIsEnough(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.Bytes = 1000
		l.Dials = func(d *core.Dials) {
			d.OrphanGrace = 150_000 // nobody takes the output's intent away meanwhile: a part that the store finds expired is paid again
			d.Admission, d.Confirm = 3000, 500
			d.RequestLife = d.Admission + d.Service + 2*d.Skew
			d.ReadGrace = 2*d.RequestLife + 20
			d.PlanTTL, d.FooterLife = d.ReadGrace/2, d.ReadGrace/2-20
		}
		r := l.begin()
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		s := c.Stream(basin, "s")
		if err := s.Create(context.Background(), s2.StreamConfig{}); err != nil {
			t.Error(err)
		}
		for range 80 { // no chunk is large enough to be copied inside the store
			if _, err := s.Append(context.Background(), batch(strings.Repeat("text ", 120))); err != nil {
				t.Error(err)
			}
		}
		rep := r.end(nil)
		t.Logf("48,000 bytes were settled within %s", rep.Rest.Round(time.Second))
		return rep
	})
}

// etcd takes requests, and answers none, for up to a minute.
//
// Spec H2: Metrics are told at once while etcd does not answer, and a listing ends with an
// error that says so
func TestCountingDoesNotWaitForEtcd(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		u := r.caller()
		u.create(ctx, &stream{number: 0, class: core.Standard})
		c := r.open(ctx, &process{name: "watched"})
		defer c.Close()
		a, err := auditor.Start(c, auditor.Config{ID: "watched"}) // only auditors tell a backlog
		if err != nil {
			t.Fatal(err)
		}
		defer a.Kill()
		metrics := status.Metrics(&cluster.Counters{}, c)
		took := func(what string, most time.Duration, do func()) {
			r.net.begin(metastoreSilent, forGood)
			end := time.AfterFunc(time.Minute, func() { r.net.endAll(metastoreSilent) })
			began := time.Now()
			do()
			d := time.Since(began)
			end.Stop()
			r.net.endAll(metastoreSilent)
			t.Logf("%s took %v", what, d)
			if d > most {
				t.Errorf("while etcd does not answer, %s took %v", what, d)
			}
		}
		time.Sleep(time.Second)
		took("a look at the metrics", time.Second, func() {
			w := httptest.NewRecorder()
			metrics.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", http.NoBody))
			if !strings.Contains(w.Body.String(), `nova_queue_backlog{queue="reap"}`) {
				t.Errorf("%d: %s", w.Code, w.Body)
			}
		})
		took("a listing", 15*time.Second, func() {
			once, _ := client.New(u.at.name, client.Over(u.over), client.Patience(-1))
			for _, err = range once.Streams(ctx, basin, "") {
			}
		})
		if err == nil || !strings.Contains(err.Error(), "the metastore") {
			t.Errorf("a listing while etcd does not answer: %v", err)
		}
		u.done()
		return r.end(nil)
	})
}

// Two clients are connected when a star is told to end: one has sent nothing yet, the other
// is silent half-way through an append.
//
// Spec H1: Idle connections and silent appends delay a star's orderly end by less than three seconds,
// and readers that take nothing by less than five. Whoever appends lines is told how many are in
func TestSilentClientsDoNotHoldUpTheEnd(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		u, s := r.caller(), &stream{number: 0, class: core.Standard}
		u.create(ctx, s)
		name := s.name()
		if _, err := u.c.Stream(basin, name).Append(ctx, batch("one")); err != nil {
			t.Fatal(err)
		}
		idle, err := u.at.dial(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		silent, err := u.at.dial(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(silent, "POST /v1/streams/%s/records HTTP/1.1\r\nHost: star\r\nS2-Basin: %s\r\nContent-Type: text/plain\r\nContent-Length: 1000\r\n\r\ntwo\nthr", name, basin)
		time.Sleep(time.Second)
		began := time.Now()
		r.serving.end()
		took := time.Since(began)
		answer, _ := io.ReadAll(silent)
		t.Logf("the stars ended in %v, and the silent client was told:\n%s", took, answer)
		if took >= 3*time.Second {
			t.Errorf("with silent clients the stars took %v to end", took)
		}
		if !strings.Contains(string(answer), `"records":1`) {
			t.Errorf("one record is in, and the client that was half-way through an append was told %q", answer)
		}
		_ = idle.Close()
		_ = silent.Close()
		u.done()
		return r.end(nil)
	})
}

// Spec H1.
func TestAReaderThatTakesNothingDoesNotHoldUpTheEnd(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		l.shape.socketBuffer = 64 << 10
		r := l.begin()
		u, s := r.caller(), &stream{number: 0, class: core.Standard}
		u.create(ctx, s)
		record := strings.Repeat("x", 300<<10) // more than a connection buffers
		if _, err := u.c.Stream(basin, s.name()).Append(ctx, batch(record)); err != nil {
			t.Fatal(err)
		}
		reader, err := u.at.dial(ctx, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(reader, "GET /v1/streams/%s/records?seq_num=0 HTTP/1.1\r\nHost: star\r\nS2-Basin: %s\r\nAccept: text/event-stream\r\n\r\n", s.name(), basin)
		time.Sleep(time.Second)
		began := time.Now()
		r.serving.end()
		if took := time.Since(began); took >= 5*time.Second {
			t.Errorf("the stars took %v to end", took)
		}
		if got, _ := io.ReadAll(reader); !strings.Contains(string(got), "xxx") || strings.HasSuffix(string(got), "\r\n0\r\n\r\n") {
			t.Errorf("the answer should have begun, and lack its last chunk: %d bytes, %.200q", len(got), got)
		}
		_ = reader.Close()
		u.done()
		return r.end(nil)
	})
}

// A star is cut off for so long that another one takes its stream over, and comes back. It still
// thinks that it leads the stream when a client appends. Nothing was done, and the client hears so:
// it asks again, and is sent on.
func TestAStreamHasMovedToAnotherStar(t *testing.T) {
	tier.Long(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		old, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		other, over := r.client(r.stars[1])
		defer over.CloseIdleConnections()
		s := old.Stream(basin, "s")
		if err := s.Create(ctx, s2.StreamConfig{}); err != nil {
			t.Error(err)
		}
		if _, err := s.Append(ctx, batch("one")); err != nil {
			t.Error(err)
		}
		lease := time.Duration(r.dials.SessionTTL) * time.Millisecond
		r.stars[0].p.Load().cutOff(2 * lease)
		time.Sleep(3 * lease / 2)
		if _, err := other.Stream(basin, "s").Append(ctx, batch("two")); err != nil {
			t.Error(err)
		}
		time.Sleep(lease)
		if _, err := s.Append(ctx, batch("three")); err != nil {
			t.Errorf("the star that was asked first does not lead the stream any more: %v", err)
		}
		return r.end(nil)
	})
}

// A star is frozen for so long that another one takes its stream over. When it goes on it still
// thinks that it leads the stream, and a client asks where that ends.
func TestATailIsNotFromMemory(t *testing.T) {
	tier.Long(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		h := &history.History{}
		var stream *client.Stream
		user := func(name string, star *node) *history.Client {
			c, over := r.client(star)
			t.Cleanup(over.CloseIdleConnections)
			s := c.Stream(basin, "s")
			if err := s.Create(ctx, s2.StreamConfig{}); err != nil && !isCode(err, s2.CodeExists) {
				t.Error(err)
			}
			stream = s
			return h.Client(name, s, rand.New(rand.NewPCG(1, 1)))
		}
		old, other := user("old", r.stars[0]), user("other", r.stars[1])
		failed := old.Append(ctx)
		time.Sleep(2 * time.Second) // Until it is absorbed, and the star has nothing to do.
		lease := time.Duration(r.dials.SessionTTL) * time.Millisecond
		r.stars[0].p.Load().freeze(2 * lease)
		time.Sleep(3 * lease / 2)
		failed = errors.Join(failed, other.Append(ctx), old.Tail(ctx))
		if err := errors.Join(failed, h.Judge(ctx, stream)); err != nil {
			t.Error(err)
		}
		return r.end(nil)
	})
}
