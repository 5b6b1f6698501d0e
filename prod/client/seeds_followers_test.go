package client_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/steptest"
	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// follower is a read that waits for records. The case's mutex guards it.
type follower struct {
	from, since, count uint64
	got                []s2.SequencedRecord
	ended              bool
	err                error
}

// addFollower starts one at the first record, at the tail, or at a time that may be yet to come.
func (s *proxySeed) addFollower() {
	f, start := &follower{from: 1, count: steptest.Pick[uint64](s.Case, "count", math.MaxUint64, 1, math.MaxUint64, 3)}, client.From(1)
	switch steptest.Pick(s.Case, "from", "the start", "a time", "the tail") {
	case "a time":
		since := time.Now().Add(steptest.Pick(s.Case, "in", time.Millisecond, 3*time.Second, 30*time.Second))
		f.since, start = uint64(since.UnixMilli()), client.Since(since)
	case "the tail":
		f.from, start = s.store.tail().SeqNum, client.Last(0)
	}
	options, stream := []client.ReadOption{start, client.Follow()}, s.connect(s.proxy.transport()).Stream(basin, "s")
	if f.count < math.MaxUint64 {
		options = append(options, client.Count(f.count))
	}
	if s.Below("has an end", 2) == 1 {
		options = append(options, client.Until(time.Now().Add(time.Hour)))
	}
	s.followers = append(s.followers, f)
	s.readers.Go(func() {
		defer s.Locked(func() { f.ended = true })
		for records, err := range stream.ReadBatches(s.ctx, options...) {
			s.Locked(func() { f.got, f.err = append(f.got, records...), err })
		}
	})
	time.Sleep(time.Second)
}

// judgeFollowers requires that each has its part of some records, and has ended only at its count or with an error.
func (s *proxySeed) judgeFollowers(stored []s2.SequencedRecord, failure error) {
	s.Lock()
	defer s.Unlock()
	for i, f := range s.followers {
		due := slices.DeleteFunc(slices.Clone(stored), func(r s2.SequencedRecord) bool { return r.SeqNum < f.from || r.Timestamp < f.since })
		want, isComplete := failure, uint64(len(due)) >= f.count
		if isComplete {
			due, want = due[:f.count], nil
		}
		hasAll := slices.EqualFunc(f.got, due, func(a, b s2.SequencedRecord) bool { return a.Position == b.Position && bytes.Equal(a.Body, b.Body) })
		if !hasAll || !errors.Is(f.err, want) || f.ended != (isComplete || want != nil) {
			s.Fatalf("a follower must get each record once, and report a restored copy: number %d has %d of %d; it has ended: %t, with %v, want %v",
				i, len(f.got), len(due), f.ended, f.err, want)
		}
	}
}

// restoreCopy goes back to before the last records. The stream may grow again before the followers are back.
func (s *proxySeed) restoreCopy() {
	copied := s.store.records()
	for range 1 + s.Below("further records", 2) {
		s.appendDirectly("not in the copy")
	}
	time.Sleep(30 * time.Second)
	passed := s.store.records()
	timestamp := passed[len(passed)-1].Timestamp
	if s.Below("equal timestamps", 2) == 0 {
		s.addFollower() // It may know the last record only by the tail's timestamp.
		time.Sleep(20 * time.Second)
		timestamp++
	}
	s.kill(serverNames...)
	s.proxy.own.Store(&ownAnswer{status: http.StatusNotFound})
	s.store = newMemoryStore(s.Case, steptest.Pick(s.Case, "generation", s.store.generation, s.store.generation+1, 1))
	s.startAll()
	s.must(s.direct.Create(s.ctx, s2.StreamConfig{}))
	for range steptest.Pick(s.Case, "appends", 3, 1, 0) {
		copied = append(copied, s2.SequencedRecord{Position: s2.Position{Timestamp: timestamp}})
	}
	batch := client.Batch{Records: []client.Record{{Timestamp: new(uint64(0))}}}
	for _, r := range copied { // No follower asks for the bodies of those that the copy has.
		batch.Records = append(batch.Records, client.Record{Timestamp: &r.Timestamp})
	}
	s.must(errorOf(s.direct.Append(s.ctx, batch)))
	s.proxy.own.Store(nil)
	time.Sleep(30 * time.Second)
	s.judgeFollowers(passed, client.ErrDiverged)
}

// memoryStore is the streams of one generation of a cluster. Its own methods are about the stream s.
type memoryStore struct {
	*memory.Service

	c          *steptest.Case
	generation uint32
}

func newMemoryStore(c *steptest.Case, generation uint32) memoryStore {
	m := memoryStore{Service: memory.New(basin), c: c, generation: generation}
	m.Latency = 20 * time.Millisecond
	return m
}

// appenderToken is the only token that a memoryStore has issued. It may create streams and append, but not read.
// Its id is "appender". Its secret is fixed, so that two runs of a seed are equal.
const appenderToken = "nova.YXBwZW5kZXI.secret"

func (memoryStore) TokenRights(context.Context, string) (api.Rights, error) {
	all := &s2.ResourceSet{Prefix: new("")}
	return access.RightsOf(s2.TokenInfo{Scope: s2.Scope{Basins: all, Streams: all, Ops: []s2.Op{s2.OpAppend, s2.OpCreateStream}}}), nil
}

func (m memoryStore) Origin() (string, uint32) { return "cluster", m.generation }

func (m memoryStore) ListTails(context.Context, string, s2.List, s2.Tails) ([]s2.StreamTail, bool, error) {
	tail := m.tail()
	return []s2.StreamTail{{StreamInfo: s2.StreamInfo{Name: "s"}, ID: m.open().ID(), MinTail: &tail.SeqNum, LastTimestamp: tail.Timestamp}}, false, nil
}

func (m memoryStore) open() api.Stream {
	stream, err := m.Open(context.Background(), api.Address{Basin: basin, Stream: "s"}, api.ToRead)
	if err != nil {
		m.c.Fatal(err)
	}
	return stream
}

func (m memoryStore) tail() s2.Position {
	tail, _ := m.open().Tail(context.Background()) // No stream is deleted.
	return tail
}

// records returns all but record 0, which is there to be trimmed.
func (m memoryStore) records() (all []s2.SequencedRecord) {
	_, _, err := m.open().Read(context.Background(), 1, func(r s2.RawRecord) bool { all = append(all, r.Decode()); return true })
	if err != nil {
		m.c.Fatal(err)
	}
	return all
}
