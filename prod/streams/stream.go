package streams

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"nova/core/format"
	"nova/core/serve"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/api/encrypt"
	"nova/prod/api/resolve"
	"nova/prod/budget"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

// stream is an open stream, for one request.
type stream struct {
	service *Service
	star    *star.Star
	at      api.Address
	known   *known
	purpose api.Purpose
	tail    requestTail
	page    star.Page // what the next Read is expected to take
	// added is the last batch of the request's appender. Only the goroutine that calls Add uses it.
	added *ingest.Pending
	// release undoes Keep.
	release func()
	// moves is moves.count from before the star was last found to lead the stream.
	moves uint64
	// try routes the request if it has to look for the leader again.
	try resolve.Try
	// sender is whom its appends count for in an overload.
	sender tenant.ID
	// arrived is when its only batch did; zero for a session.
	arrived time.Time
}

func (s *stream) ID() string { return strconv.FormatUint(s.known.id, 10) }

// Keep spares the stream from delete-on-empty until Close.
func (s *stream) Keep() { s.release = s.service.Session.Keep(s.known.id) }

// Config returns the configuration with which the stream was opened.
func (s *stream) Config() s2.StreamConfig { return configOf(&s.known.stream) }

func (s *stream) Close() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
	if s.try.Pins {
		s.service.moves.pinned.Add(s.known.id, -1)
	}
}

// Cipher implements api.Stream.
func (s *stream) Cipher() string {
	if name := cipherName(s.known.stream.Cipher); name != nil {
		return *name
	}
	return ""
}

func (s *stream) tell(err error, purpose api.Purpose, doing string) error {
	if errors.As(err, new(elsewhere)) { // The request has begun: it cannot be sent on any more.
		return s2.Errorf(s2.CodeHotServer, "%s stream %s/%s: it has just moved to another server: try again", doing, s.at.Basin, s.at.Stream)
	}
	switch records.Reason(err) {
	case serve.Deleted, serve.NoStream:
		s.service.forget(s.at)
		s.star.Forget(s.known.id)
	case serve.NotOpen:
		s.star.Leave(s.known.id)
	default:
	}
	return tell(err, purpose, "%s stream %s/%s", doing, s.at.Basin, s.at.Stream)
}

var errEnough = errors.New("the reader wants no more")

// readWithin bounds how long a read waits for acknowledged records that neither its star nor the
// refs have: they are being absorbed.
const readWithin = 5 * time.Second

// Expect notes how far the next Read will go; see api.Stream.
func (s *stream) Expect(records, bytes uint64) { s.page = star.Page{Records: records, Bytes: bytes} }

// Read reads from the star's memory what it has, and the rest by the refs.
func (s *stream) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	tail, err := s.tailToRead(ctx)
	if err != nil {
		return from, nil, err
	}
	give := func(r *records.Record) error {
		if !take(*r) {
			return errEnough
		}
		return nil
	}
	next, session, deadline := from, s.service.Session, time.Now().Add(readWithin)
	if !s.tail.reached {
		untrimmed := max(s.known.first, s.star.Trimmed(s.known.id))
		next = max(next, min(untrimmed, tail.SeqNum))
	}
	for next < tail.SeqNum {
		before := next
		if next, err = s.readUnabsorbed(ctx, next, tail.SeqNum, give); err == nil && next == before {
			end := tail.SeqNum
			if inMemory := s.star.FirstInMemory(s.known.id); inMemory > next {
				end = min(end, inMemory)
			}
			next, err = session.ReadPage(ctx, s.known.id, next, end-next, s.page, give)
		}
		var trimmed *star.Trimmed
		switch {
		case errors.Is(err, errEnough):
			return next, nil, nil
		case errors.As(err, &trimmed):
			next = min(trimmed.First, tail.SeqNum)
		case err != nil:
			return next, nil, s.tell(err, api.ToRead, "read")
		case next > before:
			deadline = time.Now().Add(readWithin)
		case time.Now().After(deadline):
			return next, nil, s2.Errorf(s2.CodeUnavailable, "read stream %s/%s: the records from %d to %d are acknowledged, and cannot be read yet: try again", s.at.Basin, s.at.Stream, next, tail.SeqNum-1)
		default:
			if session.Pause(ctx); ctx.Err() != nil {
				return next, nil, ctx.Err()
			}
		}
	}
	s.tail.reached = true
	return next, &tail, nil
}

// Await returns once there is a record with this sequence number or a higher one.
func (s *stream) Await(ctx context.Context, seqNum uint64) error {
	if s.hasMissedAMove() { // It has woken only those who waited then.
		if err := s.checkLeader(ctx, s.known, s.try); err != nil {
			return err
		}
	}
	s.tail.awaited = &seqNum
	return s.star.Await(ctx, s.known.id, seqNum)
}

// Seek has the core find the chunk that a timestamp falls into. There and behind the refs it reads.
func (s *stream) Seek(ctx context.Context, timestamp uint64) (uint64, error) {
	from, err := s.service.Session.Seek(ctx, s.known.id, timestamp)
	if err != nil {
		return 0, s.tell(err, api.ToRead, "seek in")
	}
	from = max(from, s.star.Seek(s.known.id, timestamp))
	found := *s                        // The request itself has not read anything yet.
	found.page = star.Page{Records: 1} // which fetches one chunk
	next, tail, err := found.Read(ctx, from, func(r s2.RawRecord) bool { return r.Timestamp < timestamp })
	if err == nil && tail != nil {
		next = tail.SeqNum
	}
	return next, err
}

// appender is a session of appends.
type appender struct {
	*stream
	// config is the stream as Add has last read it. Promises use known, on another goroutine.
	config *known

	turn  chan struct{} // holds a token while somebody uses the following: that may take seconds
	to    *ingest.Appender
	given int // batches
}

// Appender begins a session of appends.
func (s *stream) Appender(context.Context) api.Appender {
	return &appender{stream: s, config: s.known, turn: make(chan struct{}, 1), to: s.star.Appender(s.known.id).For(s.sender)}
}

// Add gives a batch to the star.
func (a *appender) Add(ctx context.Context, in *s2.AppendInput) (api.Promise, error) {
	a.renewConfig(ctx)
	batch, err := a.batch(in)
	if err != nil {
		batch, err = a.confirmRefusal(ctx, in)
	}
	if err == nil {
		err = a.service.refuseIfDeleting(ctx, a.at.Basin)
	}
	if err == nil {
		err = a.service.admitBatch(in)
	}
	if err == nil {
		err = a.checkLeader(ctx, a.config, a.try)
	}
	if err == nil && a.given == 0 { // A session that has begun waits for room instead. Only Add changes given.
		err = a.admitFirst()
	}
	if err != nil {
		return nil, err
	}
	a.turn <- struct{}{}
	to := a.to
	a.given++
	var only *ingest.Batch // Of later batches nothing is kept: they may be many.
	if a.given == 1 {
		only = &batch
	}
	<-a.turn
	pending := to.TryAdd(batch)
	if pending == nil {
		waiting, done := a.service.Session.Pressure().UnlessFull(ctx)
		defer done()
		if pending, err = to.Add(budget.Within(waiting, budget.MaxWait), batch); err != nil {
			return nil, a.tell(err, api.ToAppend, "append to")
		}
	}
	a.added = pending
	return func(ctx context.Context) (s2.AppendAck, error) {
		acked, err := a.service.await(ctx, pending)
		if only != nil && records.Reason(err) == serve.NotOpen {
			acked, err = a.again(ctx, *only, err)
		}
		if err != nil {
			err = a.tell(err, api.ToAppend, "append to")
			// A session that has appended must hear that a client has deleted its stream.
			if only != nil || a.known.stream.DeleteOnEmpty != 0 {
				err = a.service.orRetry(ctx, a.at, a.known, err)
			}
			return s2.AppendAck{}, err
		}
		return s2.AppendAck{Start: acked.Start, End: acked.End, Tail: acked.Tail}, nil
	}, nil
}

// LastBatch implements api.Stream.
func (s *stream) LastBatch() (acknowledged func() bool) {
	p := s.added
	s.added = nil // An idle session keeps no batch.
	return func() bool {
		select {
		case <-p.Done():
			_, err := p.Wait(context.Background())
			return err == nil
		default:
			return false
		}
	}
}

// confirmRefusal judges a refused batch by the stream's present rows. No star sees such a batch, so
// nothing else would notice that the stream was deleted or reconfigured before the request.
func (a *appender) confirmRefusal(ctx context.Context, in *s2.AppendInput) (ingest.Batch, error) {
	k, err := a.service.read(ctx, a.at, a.config.id)
	if err == nil {
		a.config = k
		return a.batch(in)
	}
	err = a.tell(err, api.ToAppend, "append to")
	if a.given == 0 || a.known.stream.DeleteOnEmpty != 0 { // Only Add changes given.
		err = a.service.orRetry(ctx, a.at, a.known, err)
	}
	return ingest.Batch{}, err
}

// renewConfig reads the stream's rows again if its configuration may have changed. A read that
// fails ends no session: the next batch tries again, and the star reports a deletion.
func (a *appender) renewConfig(ctx context.Context) {
	s, arrived := a.service, cmp.Or(a.arrived, time.Now())
	isCurrent := func(k *known) bool {
		is, renewal := s.current(k, arrived)
		return is || (renewal != nil && s.currentAfter(ctx, renewal, k, arrived))
	}
	if isCurrent(a.config) {
		return
	}
	if k := s.cached(a.at); k != nil && k.id == a.config.id && isCurrent(k) {
		a.config = k
	} else if k, err := s.read(ctx, a.at, a.config.id); err == nil {
		a.config = k
	}
}

// again gives the first batch once more: its star did not lead the stream any more, so that nothing
// was appended. Batches that come meanwhile follow it. If one has come before, it was refused, and
// the client is told so of both: then nothing of the request is in.
func (a *appender) again(ctx context.Context, batch ingest.Batch, refused error) (acked ingest.Acked, err error) {
	pending, err := func() (*ingest.Pending, error) {
		a.turn <- struct{}{}
		defer func() { <-a.turn }()
		if a.given > 1 {
			return nil, refused
		}
		a.star.Leave(a.known.id)
		star, err := a.service.lead(ctx, a.known, a.try)
		if err != nil {
			return nil, unopened(err, api.ToAppend)
		}
		a.to = star.Appender(a.known.id).For(a.sender)
		return a.to.Add(budget.Within(ctx, budget.MaxWait), batch)
	}()
	if err != nil {
		return acked, err
	}
	return a.service.await(ctx, pending)
}

// batch is a batch with the timestamps that the stream's configuration gives it.
func (a *appender) batch(in *s2.AppendInput) (ingest.Batch, error) {
	b := ingest.Batch{Records: make([]s2.SequencedRecord, len(in.Records)), Skip: in.Skip, Tag: in.Tag}
	b.Condition.Epoch = in.Epoch
	if in.MatchSeqNum != nil {
		b.Condition.HasNext, b.Condition.Next = true, *in.MatchSeqNum
	}
	if in.FencingToken != nil {
		b.Condition.HasToken, b.Condition.Token = true, *in.FencingToken
	}
	arrival, last, of := uint64(cluster.WallClock()), uint64(0), a.config.stream.Timestamps
	for i := range in.Records {
		r, timestamp := &in.Records[i], arrival
		switch {
		case a.config.stream.Cipher != format.Plain && !encrypt.IsStoredForm(&r.Record): // The caller is not the front.
			return b, s2.Errorf(s2.CodeInvalid, "record %d is not encrypted, and the stream is: append it through the HTTP API, with a key", i)
		case of.Mode == format.ClientRequire && r.Timestamp == nil:
			return b, s2.Errorf(s2.CodeInvalid, "record %d has no timestamp: the stream requires one", i)
		case of.Mode != format.Arrival && r.Timestamp != nil && of.Uncapped:
			timestamp = *r.Timestamp
		case of.Mode != format.Arrival && r.Timestamp != nil:
			timestamp = min(*r.Timestamp, arrival)
		}
		last = max(last, timestamp)
		b.Records[i] = s2.SequencedRecord{Position: s2.Position{Timestamp: last}, Record: r.Record}
	}
	return b, nil
}
