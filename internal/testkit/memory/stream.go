package memory

import (
	"context"
	"encoding/json"
	"fmt"
	"sort"
	"sync"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// describe is a configuration as text, to compare it.
func describe(config any) string {
	b, err := json.Marshal(config)
	if err != nil {
		panic(fmt.Sprintf("a configuration is not JSON: %v", err))
	}
	return string(b)
}

type stream struct {
	id        string
	info      s2.StreamInfo
	created   string // the request that created it
	trimAfter time.Duration

	mu      sync.Mutex
	config  s2.StreamConfig
	records []s2.RawRecord // the first has sequence number 0
	token   string
	trims   []trim
	deleted bool
	changed chan struct{} // closed when there is a new record, or the stream is deleted
}

// trim hides the records below a sequence number from some time on.
type trim struct {
	first uint64
	from  time.Time
}

func (s *stream) configuration() s2.StreamConfig {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config
}

// configure puts a complete configuration in place, and reports whether it is another.
func (s *stream) configure(c s2.StreamConfig) (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed = describe(s.config) != describe(c)
	s.config = c
	return changed
}

func (s *stream) delete() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.deleted {
		s.deleted = true
		close(s.changed)
	}
}

// check says whether the stream still stands. s.mu is held.
func (s *stream) check() error {
	if s.deleted {
		return s2.Errorf(s2.CodeStreamNotFound, "the stream %s is deleted", s.info.Name)
	}
	return nil
}

// tail is where the stream ends. s.mu is held.
func (s *stream) tail() s2.Position {
	n := len(s.records)
	if n == 0 {
		return s2.Position{}
	}
	return s2.Position{SeqNum: uint64(n), Timestamp: s.records[n-1].Timestamp}
}

// first is the sequence number of the first record that is not trimmed. s.mu is held.
func (s *stream) first() uint64 {
	first, now := uint64(0), time.Now()
	for _, t := range s.trims {
		if !now.Before(t.from) {
			first = max(first, t.first)
		}
	}
	return first
}

// append appends a batch whole, or not at all.
func (s *stream) append(in *s2.AppendInput) (s2.AppendAck, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.check(); err != nil {
		return s2.AppendAck{}, err
	}
	old := s.tail()
	if in.FencingToken != nil && *in.FencingToken != s.token {
		return s2.AppendAck{}, &s2.FencingTokenMismatch{Token: s.token}
	}
	if (in.MatchSeqNum != nil && *in.MatchSeqNum != old.SeqNum) || (in.Epoch != 0 && in.Epoch != onlyEpoch) {
		return s2.AppendAck{}, &s2.SeqNumMismatch{Next: old.SeqNum}
	}
	records, last := s.records, old.Timestamp
	for i, r := range in.Records {
		var err error
		if last, err = s.timestamp(r.Timestamp, last); err != nil {
			return s2.AppendAck{}, s2.Errorf(s2.CodeInvalid, "record %d: %v", i, err)
		}
		stored := s2.SequencedRecord{Position: s2.Position{SeqNum: uint64(len(records)), Timestamp: last}, Record: r.Record}
		records = append(records, stored.Raw())
	}
	records[old.SeqNum].Tag = in.Tag
	s.records = records
	for _, r := range records[old.SeqNum:] {
		switch c, _ := r.Command(); c.Name {
		case s2.Fence:
			s.token = c.Token
		case s2.Trim:
			s.trims = append(s.trims, trim{first: min(c.First, r.SeqNum+1), from: time.Now().Add(s.trimAfter)})
		}
	}
	close(s.changed)
	s.changed = make(chan struct{})
	return s2.AppendAck{Start: records[old.SeqNum].Position, End: s.tail(), Tail: s.tail()}, nil
}

// timestamp is that of a record which a client sends after one with the timestamp last.
func (s *stream) timestamp(sent *uint64, last uint64) (uint64, error) {
	arrival := uint64(time.Now().UnixMilli())
	mode, at := *s.config.Timestamping.Mode, arrival
	switch {
	case mode == s2.ClientRequire && sent == nil:
		return 0, fmt.Errorf("it has no timestamp, and the stream requires one")
	case mode != s2.Arrival && sent != nil && *s.config.Timestamping.Uncapped:
		at = *sent
	case mode != s2.Arrival && sent != nil:
		at = min(*sent, arrival)
	}
	return max(at, last), nil
}

// open is a api.Stream.
type open struct {
	*stream
	latency time.Duration
	// Where the last read met the tail, plus 1. Whoever came so far gets everything that
	// follows, trimmed or not.
	caughtUp uint64
}

func (o *open) ID() string              { return o.id }
func (o *open) Close()                  {}
func (o *open) Keep()                   {}
func (o *open) Expect(_, _ uint64)      {}
func (o *open) Config() s2.StreamConfig { return s2.StreamConfig{} }
func (o *open) LastBatch() func() bool  { return func() bool { return false } }
func (o *open) Cipher() string          { return valueOf(o.info.Cipher) }

// onlyEpoch never ends.
const onlyEpoch = 1

func (o *open) Epoch(context.Context) (uint64, error) { return onlyEpoch, nil }

func (o *open) Tail(context.Context) (s2.Position, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tail(), o.check()
}

func (o *open) Seek(_ context.Context, timestamp uint64) (uint64, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := sort.Search(len(o.records), func(i int) bool { return o.records[i].Timestamp >= timestamp })
	return max(uint64(at), min(o.first(), uint64(len(o.records)))), o.check()
}

func (o *open) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	for {
		o.mu.Lock()
		err, tail, first := o.check(), o.tail(), o.first()
		if o.caughtUp > 0 {
			first = min(first, o.caughtUp-1)
		}
		records := o.records
		o.mu.Unlock()
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return from, nil, err
		}
		from = max(from, first)
		if from >= tail.SeqNum {
			o.caughtUp = tail.SeqNum + 1
			return max(from, tail.SeqNum), &tail, nil
		}
		for _, r := range records[from:] {
			if !take(r) {
				return from, nil, nil
			}
			from++
		}
	}
}

func (o *open) Await(ctx context.Context, seqNum uint64) error {
	for {
		o.mu.Lock()
		err, tail, changed := o.check(), o.tail(), o.changed
		o.mu.Unlock()
		if err != nil || tail.SeqNum > seqNum {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (o *open) Appender(context.Context) api.Appender { return &appender{open: o} }

type appender struct {
	*open
	broken error // what became of the first batch that is not in
}

func (a *appender) Add(_ context.Context, in *s2.AppendInput) (api.Promise, error) {
	if a.broken != nil {
		return nil, a.broken
	}
	ack, err := a.append(in)
	a.broken = err
	if a.latency == 0 {
		return func(context.Context) (s2.AppendAck, error) { return ack, err }, nil
	}
	until := time.After(a.latency)
	return func(ctx context.Context) (s2.AppendAck, error) {
		select {
		case <-until:
			return ack, err
		case <-ctx.Done():
			return s2.AppendAck{}, ctx.Err()
		}
	}, nil
}
