package streams

import (
	"errors"
	"testing"
	"testing/synctest"

	"nova/prod/api"
	"nova/prod/s2"
)

var atX = api.Address{Basin: basinName, Stream: "x"}

// Star a has opened a stream for an append by what it knew, and the stream was deleted through b.
//
// Spec C19.
func TestAnAppendToAReplacedStreamIsRetried(t *testing.T) {
	synctest.Test(t, testAnAppendToAReplacedStreamIsRetried)
}

func testAnAppendToAReplacedStreamIsRetried(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	for _, c := range []struct {
		name                                  string
		recreated, onAppend, hasAcks, noLines bool
		want                                  s2.Code
	}{
		{name: "recreated", recreated: true, want: s2.CodeHotServer},
		{name: "created on append", onAppend: true, want: s2.CodeHotServer},
		{name: "deleted", want: s2.CodeStreamNotFound},
		{name: "a session that has appended", recreated: true, hasAcks: true, want: s2.CodeStreamNotFound},
		{name: "no lines, created on append", onAppend: true, noLines: true, want: s2.CodeHotServer},
		{name: "no lines, deleted", noLines: true, want: s2.CodeStreamNotFound},
	} {
		_, _, err := b.EnsureBasin(t.Context(), basinName, s2.EnsureBasin{Config: &s2.BasinConfig{CreateStreamOnAppend: c.onAppend}})
		must(t, err)
		f.create(a, c.name, s2.StreamConfig{})
		open := f.open(a, c.name, api.ToAppend)
		session := open.Appender(t.Context())
		if c.hasAcks {
			must(t, f.add(session, text("one")))
		}
		must(t, b.DeleteStream(t.Context(), api.Address{Basin: basinName, Stream: c.name}, ""))
		if c.recreated {
			f.create(b, c.name, s2.StreamConfig{})
		}
		if c.noLines {
			_, err = open.Tail(t.Context())
		} else {
			err = f.add(session, text("two"))
		}
		if said(err) != c.want {
			t.Errorf("%s: %v; want %s", c.name, err, c.want)
		}
		if c.want == s2.CodeHotServer {
			if ack := f.mustAppend(f.open(a, c.name, api.ToAppend), text("two")); ack.Start.SeqNum != 0 {
				t.Errorf("%s: the retry is at %d", c.name, ack.Start.SeqNum)
			}
		}
	}
}

func TestARefusalGoesByThePresentConfiguration(t *testing.T) {
	synctest.Test(t, testARefusalGoesByThePresentConfiguration)
}

func testARefusalGoesByThePresentConfiguration(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	for _, name := range []string{"reconfigured", "recreated"} {
		f.create(a, name, s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.ClientRequire)}})
		session := f.open(a, name, api.ToAppend).Appender(t.Context())
		at := api.Address{Basin: basinName, Stream: name}
		if name == "recreated" {
			must(t, b.DeleteStream(t.Context(), at, ""))
		}
		_, _, err := b.EnsureStream(t.Context(), at, s2.StreamConfig{})
		must(t, err)
		err = f.add(session, text("no timestamp"))
		if name == "reconfigured" {
			must(t, err)
		} else if said(err) != s2.CodeHotServer {
			t.Errorf("an append to a stream that was created again: %v; want %s", err, s2.CodeHotServer)
		}
	}
}

// add appends a batch in a session.
func (f *fleet) add(session api.Appender, records ...s2.AppendRecord) error {
	promise, err := session.Add(f.t.Context(), &s2.AppendInput{Records: records})
	if err == nil {
		_, err = promise(f.t.Context())
	}
	return err
}

func TestASessionFollowsTheTimestampConfiguration(t *testing.T) {
	synctest.Test(t, testASessionFollowsTheTimestampConfiguration)
}

func testASessionFollowsTheTimestampConfiguration(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	f.create(a, "x", s2.StreamConfig{})
	session := f.open(a, "x", api.ToAppend).Appender(t.Context())
	must(t, f.add(session, text("one")))
	_, _, err := b.EnsureStream(t.Context(), atX, s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.ClientRequire)}})
	must(t, err)
	f.eventually("the session needs timestamps", func() bool { return said(f.add(session, text("two"))) == s2.CodeInvalid })
}

func TestAForwardedReadKeepsTheLeader(t *testing.T) {
	synctest.Test(t, testAForwardedReadKeepsTheLeader)
}

func testAForwardedReadKeepsTheLeader(t *testing.T) {
	f := newFleet(t)
	a, _ := f.service("a")
	b, _ := f.service("b")
	f.eventually("notices exist", func() bool { return a.recentNotices(t.Context()).Rev != 0 })
	f.create(a, "x", s2.StreamConfig{})
	f.mustAppend(f.open(a, "x", api.ToAppend), text("one"))
	var other elsewhere
	if _, err := b.Open(t.Context(), atX, api.ToRead); !errors.As(err, &other) {
		t.Fatal(err)
	}
	leader := b.cached(atX).leader.Load()
	k, err := b.find(t.Context(), atX)
	must(t, err)
	if got := k.leader.Load(); got == nil || got != leader {
		t.Errorf("the leader is %v after the rows were read again, and was %v", got, leader)
	}
	must(t, a.DeleteStream(t.Context(), atX, ""))
	f.create(a, "x", s2.StreamConfig{})
	if k, err = b.find(t.Context(), atX); err != nil || k.leader.Load() != nil {
		t.Errorf("a successor has the leader of the deleted stream, or: %v", err)
	}
}

// A first batch that met a star without the stream is given again, unless a second has followed it:
// the client was told that the second is not in, and would send both again.
func TestOnlyABatchWithoutSuccessorIsGivenAgain(t *testing.T) {
	synctest.Test(t, testOnlyABatchWithoutSuccessorIsGivenAgain)
}

func testOnlyABatchWithoutSuccessorIsGivenAgain(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("a")
	f.create(s, "x", s2.StreamConfig{})
	refused := errors.New("not open")
	a, ok := f.open(s, "x", api.ToAppend).Appender(t.Context()).(*appender)
	if !ok {
		t.Fatal("the stream has another kind of appender")
	}
	batch, err := a.batch(&s2.AppendInput{Records: []s2.AppendRecord{text("once")}})
	must(t, err)
	for _, want := range []error{nil, refused} {
		a.given++
		if _, err := a.again(t.Context(), batch, refused); !errors.Is(err, want) {
			t.Errorf("with %d batches given: %v, want %v", a.given, err, want)
		}
	}
	if got := f.read(f.open(s, "x", api.ToRead), 0); len(got) != 1 {
		t.Errorf("the stream has %q", got)
	}
}
