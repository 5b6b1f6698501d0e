package streams

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
)

const basinName = "test-basin"

// fleet is a cluster on stores in memory, with services that each have a star of their own.
type fleet struct {
	t         *testing.T
	cluster   *cluster.Cluster
	stores    *memstores.Stores
	transport *http.Transport // reaches what stores.Serve serves
}

func newFleet(t *testing.T, changes ...func(*core.Dials)) *fleet {
	t.Helper()
	config := cluster.Config{Dials: shipped.Dials(), Log: slog.New(slog.DiscardHandler), Unprobed: true}
	for _, change := range changes {
		change(&config.Dials)
	}
	stores := memstores.Start(t, config.Dials)
	config.Meta, config.S3, config.Buckets = stores.Meta, stores.S3, stores.Buckets
	if _, err := cluster.Init(t.Context(), config, cluster.InitOptions{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &fleet{t, c, stores, &http.Transport{DialContext: stores.DialContext, DisableCompression: true}}
}

// service starts a star of class standard, and what serves its clients.
func (f *fleet) service(name string) (*Service, *star.Star) {
	f.t.Helper()
	session, err := star.NewSession(f.cluster, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	leader, err := star.Start(f.cluster, star.Config{ID: name, URL: "http://" + name})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { leader.Kill(); _ = session.Close(context.Background()) })
	s := New(session, func(c core.Class) *star.Star {
		if c == core.Standard {
			return leader
		}
		return nil
	})
	if _, _, err := s.EnsureBasin(f.t.Context(), basinName, s2.EnsureBasin{}); err != nil {
		f.t.Fatal(err)
	}
	return s, leader
}

func (f *fleet) open(s *Service, name string, purpose api.Purpose) api.Stream {
	f.t.Helper()
	stream, err := s.Open(f.t.Context(), api.Address{Basin: basinName, Stream: name}, purpose)
	if err != nil {
		f.t.Fatal(err)
	}
	return stream
}

func (f *fleet) create(s *Service, name string, c s2.StreamConfig) {
	f.t.Helper()
	if _, err := s.CreateStream(f.t.Context(), basinName, s2.CreateStream{Stream: name, Config: &c}, ""); err != nil {
		f.t.Fatal(err)
	}
}

// append appends bodies as one batch.
func (f *fleet) append(s api.Stream, records ...s2.AppendRecord) (s2.AppendAck, error) {
	promise, err := s.Appender(f.t.Context()).Add(f.t.Context(), &s2.AppendInput{Records: records})
	if err != nil {
		return s2.AppendAck{}, err
	}
	return promise(f.t.Context())
}

func (f *fleet) mustAppend(s api.Stream, records ...s2.AppendRecord) s2.AppendAck {
	f.t.Helper()
	ack, err := f.append(s, records...)
	if err != nil {
		f.t.Fatal(err)
	}
	return ack
}

func text(body string) s2.AppendRecord {
	return s2.AppendRecord{Record: s2.Record{Body: []byte(body)}}
}

func dated(body string, timestamp uint64) s2.AppendRecord {
	return s2.AppendRecord{Timestamp: &timestamp, Record: s2.Record{Body: []byte(body)}}
}

// read reads a stream from a number to its tail.
func (f *fleet) read(s api.Stream, from uint64) (bodies []string) {
	f.t.Helper()
	next, tail, err := s.Read(f.t.Context(), from, func(r s2.RawRecord) bool {
		bodies = append(bodies, string(r.Body))
		return true
	})
	if err != nil || tail == nil || next != tail.SeqNum {
		f.t.Fatalf("read from %d: to %d of %v, %v", from, next, tail, err)
	}
	return bodies
}

func said(err error) s2.Code {
	var e *s2.Error
	errors.As(err, &e)
	if e == nil {
		return ""
	}
	return e.Code
}

// What is acknowledged is read at once, by whoever asks, and also once it was absorbed.
func TestAStreamIsReadToItsTail(t *testing.T) { synctest.Test(t, testAStreamIsReadToItsTail) }
func testAStreamIsReadToItsTail(t *testing.T) {
	f := newFleet(t)
	s, star := f.service("one")
	f.create(s, "a/b", s2.StreamConfig{})
	w := f.open(s, "a/b", api.ToAppend)
	for i := range 50 {
		f.mustAppend(w, text(fmt.Sprint(i)), text("and"))
	}
	check := func(when string) {
		t.Helper()
		got := f.read(f.open(s, "a/b", api.ToRead), 10)
		if len(got) != 90 || got[0] != "5" || got[89] != "and" {
			t.Errorf("%s: %d records, %v …", when, len(got), got[:min(3, len(got))])
		}
	}
	check("from memory")
	star.Forget(w.(*stream).known.id) // as if others had needed the memory
	f.eventually("the records are absorbed", func() bool {
		info, err := s.Session.Info(t.Context(), w.(*stream).known.id)
		return err == nil && info.End == 100
	})
	check("by the refs")
}

// A star that does not lead a stream says who does. When that one is gone, it leads the stream
// itself, and nothing is missing.
func TestAnyStarKnowsWhoServes(t *testing.T) { synctest.Test(t, testAnyStarKnowsWhoServes) }
func testAnyStarKnowsWhoServes(t *testing.T) {
	f := newFleet(t)
	one, first := f.service("one")
	two, _ := f.service("two")
	f.create(one, "x", s2.StreamConfig{})
	f.mustAppend(f.open(one, "x", api.ToAppend), text("one"))
	_, err := two.Open(t.Context(), api.Address{Basin: basinName, Stream: "x"}, api.ToRead)
	var other elsewhere
	if !errors.As(err, &other) || other.URL != "http://one" {
		t.Fatalf("%v", err)
	}
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.eventually("the other star has heard that the leader is gone", func() bool {
		stream, err := two.Open(t.Context(), api.Address{Basin: basinName, Stream: "x"}, api.ToRead)
		if err == nil {
			stream.Close()
		}
		return !errors.As(err, &other)
	})
	if got := f.read(f.open(two, "x", api.ToRead), 0); len(got) != 1 || got[0] != "one" {
		t.Errorf("%v", got)
	}
	_, err = two.Open(t.Context(), api.Address{Basin: basinName, Stream: "none"}, api.ToRead)
	if said(err) != s2.CodeStreamNotFound {
		t.Errorf("%v", err)
	}
	f.create(two, "fast", s2.StreamConfig{StorageClass: new(s2.Express)})
	starless := New(two.Session, func(core.Class) *star.Star { return nil })
	_, err = starless.Open(t.Context(), api.Address{Basin: basinName, Stream: "fast"}, api.ToAppend)
	if said(err) != s2.CodeHotServer || !strings.Contains(err.Error(), "start one") {
		t.Errorf("no star of its class: %v", err)
	}
}

// Clients choose timestamps, and retention does not go by them: a record of 1970 in a stream that
// keeps its records for a week stands.
func TestRecordsOf1970Stand(t *testing.T) { synctest.Test(t, testRecordsOf1970Stand) }
func testRecordsOf1970Stand(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	f.create(s, "old", s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 7 * 24 * 3600}})
	w := f.open(s, "old", api.ToAppend)
	if ack := f.mustAppend(w, dated("a", 0), dated("b", 5)); ack.End.Timestamp != 5 {
		t.Errorf("%+v", ack)
	}
	f.mustAppend(w, dated("c", 3), dated("d", 900))
	auditor, err := auditor.Start(f.cluster, auditor.Config{ID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	defer auditor.Kill()
	id := w.(*stream).known.id
	due := keys.DueRetention(keys.ShardOfStream(id, f.cluster.Dials.Shards), cluster.WallClock(), id)
	if _, err := s.Session.Commit(t.Context(), core.Put(due, format.RetentionMarker{}.Encode())); err != nil {
		t.Fatal(err)
	}
	f.eventually("the retention has looked", func() bool {
		rows, err := s.Session.Get(t.Context(), due)
		return err == nil && rows[0].Rev == 0
	})
	reader := f.open(s, "old", api.ToRead)
	if got := f.read(reader, 0); len(got) != 4 {
		t.Errorf("a retention of a week has left %v", got)
	}
	for timestamp, want := range map[uint64]uint64{0: 0, 1: 1, 5: 1, 6: 3, 900: 3, 901: 4} {
		if got, err := reader.Seek(t.Context(), timestamp); err != nil || got != want {
			t.Errorf("the first record at or after %d is %d, %v: want %d", timestamp, got, err, want)
		}
	}
}

// Who has come to the tail gets what follows, trimmed or not. Who comes later begins at the first
// record that stands.
func TestATrimTakesNothingFromWhoIsReading(t *testing.T) {
	synctest.Test(t, testATrimTakesNothingFromWhoIsReading)
}

func testATrimTakesNothingFromWhoIsReading(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	f.create(s, "x", s2.StreamConfig{})
	w, follower := f.open(s, "x", api.ToAppend), f.open(s, "x", api.ToRead)
	if got := f.read(follower, 0); len(got) != 0 {
		t.Fatal(got)
	}
	woken := make(chan error, 1)
	go func() { woken <- follower.Await(t.Context(), 0) }()
	f.mustAppend(w, text("last words"))
	f.mustAppend(w, s2.AppendRecord{Record: s2.Command{Name: s2.Trim, First: 1 << 60}.Record()})
	if err := <-woken; err != nil {
		t.Fatal(err)
	}
	f.eventually("the watermark has risen", func() bool {
		in, err := s.Session.Info(t.Context(), w.(*stream).known.id)
		must(t, err)
		return in.First == 2
	})
	if got := f.read(follower, 0); len(got) != 2 || got[0] != "last words" {
		t.Errorf("the follower misses records: %q", got)
	}
	if got := f.read(f.open(s, "x", api.ToRead), 0); len(got) != 0 {
		t.Errorf("a new reader finds %q", got)
	}
}

// A stream is deleted while several clients append to it and one follows it: all of them hear so.
func TestABusyStreamIsDeleted(t *testing.T) { synctest.Test(t, testABusyStreamIsDeleted) }
func testABusyStreamIsDeleted(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("a")
	for round := range 5 {
		name := fmt.Sprint("busy", round)
		f.create(s, name, s2.StreamConfig{})
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				stream, err := s.Open(t.Context(), api.Address{Basin: basinName, Stream: name}, api.ToAppend)
				for err == nil {
					if i == 0 {
						time.Sleep(time.Millisecond) // A tail from memory takes no time.
						_, err = stream.Tail(t.Context())
					} else {
						_, err = f.append(stream, text("x"))
					}
				}
				if c := said(err); c != s2.CodeStreamNotFound && c != s2.CodeHotServer {
					t.Errorf("client %d: %v", i, err)
				}
			})
		}
		time.Sleep(50 * time.Millisecond)
		if err := s.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: name}, ""); err != nil {
			t.Fatal(err)
		}
		all.Wait()
	}
}

func TestListsPageFromAnyName(t *testing.T) { synctest.Test(t, testListsPageFromAnyName) }
func testListsPageFromAnyName(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	names := []string{"a", "device/0998", "device/0999", "device/1000", "devices", "e", "ü"}
	for _, name := range names {
		f.create(s, name, s2.StreamConfig{})
	}
	for _, prefix := range []string{"", "device/", "x"} {
		for _, after := range append([]string{"", "device/09985", "üü"}, names...) {
			want := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n <= after || !strings.HasPrefix(n, prefix) })
			got, err := s.ListStreams(t.Context(), basinName, s2.List{Prefix: prefix, StartAfter: after, Limit: 2})
			same := slices.EqualFunc(got.Streams, want[:min(2, len(want))], func(s s2.StreamInfo, name string) bool { return s.Name == name })
			if err != nil || !same || got.HasMore != (len(want) > 2) {
				t.Errorf("prefix %q after %q: %+v, %v", prefix, after, got, err)
			}
		}
	}
}

// Open is Resolve with a destination as an error.
func (s *Service) Open(ctx context.Context, at api.Address, purpose api.Purpose) (api.Stream, error) {
	open, to, err := s.Resolve(ctx, api.Request{At: at, Purpose: purpose})
	if to != nil {
		return nil, elsewhere(*to)
	}
	return open, err
}
