package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/prod/s2"
)

// ReadOption says where a read begins and when it ends. Without any, it gives all records that
// stand in the stream now.
type ReadOption func(*s2.Read)

func start(from s2.From, n uint64) ReadOption {
	return func(r *s2.Read) { r.From, r.Start = from, n }
}

// From begins at a sequence number, or at the first record above it that is not trimmed.
func From(seqNum uint64) ReadOption { return start(s2.FromSeqNum, seqNum) }

// Since begins at the first record of this time or later. A read that follows waits for that record.
func Since(t time.Time) ReadOption { return start(s2.FromTimestamp, milliseconds(t)) }

// Last begins so many records before the end.
func Last(records uint64) ReadOption { return start(s2.FromTail, records) }

// Until ends before the first record of this time or later.
func Until(t time.Time) ReadOption {
	return func(r *s2.Read) { r.Until = new(milliseconds(t)) }
}

// Count ends after so many records.
func Count(records uint64) ReadOption { return func(r *s2.Read) { r.Count = &records } }

// Follow waits for new records at the end, for ever.
func Follow() ReadOption { return func(r *s2.Read) { r.Wait = new(forever) } }

// FollowUntil waits for new records at the end until this machine's clock shows a time. Then the read
// ends with the records that the stream has.
func FollowUntil(t time.Time) ReadOption {
	return func(r *s2.Read) { r.Wait = new(max(time.Until(t), 0)) }
}

// forever is the longest wait that a request can ask for, some 136 years.
const forever = (1<<32 - 1) * time.Second

func milliseconds(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) }

// silence is how long a star may say nothing during a read. It sends a heartbeat every 15 s.
const silence = 25 * time.Second

// Read gives records in their order. Where it is cut off it goes on by itself. After an error
// nothing follows. If an older copy of the cluster is restored meanwhile, the error can be ErrDiverged.
func (s *Stream) Read(ctx context.Context, options ...ReadOption) iter.Seq2[s2.SequencedRecord, error] {
	return func(yield func(s2.SequencedRecord, error) bool) {
		for records, err := range s.ReadBatches(ctx, options...) {
			for _, r := range records {
				if !yield(r, nil) {
					return
				}
			}
			if err != nil {
				yield(s2.SequencedRecord{}, err)
			}
		}
	}
}

// ReadBatches is Read that gives the records as they arrive together.
func (s *Stream) ReadBatches(ctx context.Context, options ...ReadOption) iter.Seq2[[]s2.SequencedRecord, error] {
	ask := s2.Read{From: s2.FromSeqNum, Wait: new(time.Duration(0))}
	for _, o := range options {
		o(&ask)
	}
	var since uint64
	if ask.From == s2.FromTimestamp && *ask.Wait > 0 { // A server refuses a time after the last record, unless it may begin at the tail.
		ask.Clamp, since = true, ask.Start
	}
	waitUntil := time.Now().Add(*ask.Wait)
	return func(yield func([]s2.SequencedRecord, error) bool) {
		r := &reader{s: s, ask: ask, yield: yield, waitUntil: waitUntil, since: since}
		for a := (attempts{c: s.c}); ; {
			if r.ask.Count != nil && *r.ask.Count == 0 {
				return
			}
			before := r.heard
			err := r.session(ctx)
			if errors.Is(err, errEnough) || err == nil {
				return
			}
			if r.heard != before {
				a = attempts{c: s.c}
			}
			if errors.Is(err, errAskAgain) {
				continue
			}
			var out *s2.OutOfRange
			if errors.As(err, &out) && !r.follows() && (r.ask.From != s2.FromSeqNum || r.ask.Start <= out.Tail.SeqNum) {
				return // There is no such record yet, and nobody waits for one.
			}
			s.c.leaveAfter(ctx, r.sent, err)
			if err = a.again(ctx, err); err != nil {
				if doing := fmt.Sprintf("read stream %s/%s: ", s.basin, s.name); !strings.HasPrefix(err.Error(), doing) { // A server may have said it.
					err = fmt.Errorf("%s%w", doing, err)
				}
				yield(nil, err)
				return
			}
		}
	}
}

// errEnough ends a read whose caller wants no more, or has had all that it has asked for.
var errEnough = errors.New("the caller wants no more records")

// errAskAgain ends a session that has not failed, and that another must follow.
var errAskAgain = errors.New("the read goes on in another session")

// reader is a read over one session after another.
type reader struct {
	s     *Stream
	ask   s2.Read // what is still to come
	yield func([]s2.SequencedRecord, error) bool
	sent  *request // of the last session
	heard int      // frames
	cuts  int      // sessions that have ended in order, but may have been cut off
	id    string   // of the stream, so that a read does not go on in a successor of the same name

	generation     string      // of the cluster, in which the position is valid; "": unknown
	last           *lastRecord // nil: the read has passed none
	goesStraightOn bool        // the next session follows at once on one that has not failed, and does not compare last

	waitUntil time.Time // of FollowUntil
	since     uint64    // records with an earlier timestamp are skipped
	skipped   bool      // some were in this session, and the server has counted them
}

func (r *reader) follows() bool { return *r.ask.Wait > 0 }

func (r *reader) isEndless() bool { return r.follows() && r.ask.Until == nil }

// sessionEnd is what a session has brought before its orderly end.
type sessionEnd struct {
	hasFrames    bool
	complete     bool // the tail of a read that does not follow
	gave         bool // new records
	onlyCompared bool // only the last record again
}

// mayBeCutOff reports whether the orderly end of a session may be a proxy's doing. One that speaks HTTP/1.0 to a star
// takes its death for the end of the response, and need not name itself.
func (r *reader) mayBeCutOff(complete bool) bool {
	return r.isEndless() || !complete
}

// errCutOff is the error of a session that has ended in order, but too early.
var errCutOff = errors.New("the proxy has ended the session")

// confirmEnd returns nil if a session without frames was complete. It asks for a single batch in JSON, which is invalid
// if it is cut off.
func (r *reader) confirmEnd(ctx context.Context) error {
	ask := r.ask
	ask.Count, ask.Wait = new(uint64(1)), new(time.Duration(0))
	_, body, err := r.s.c.attempt(ctx, &request{
		method: "GET", path: r.s.path() + "/records", query: ask.Query(), basin: r.s.basin, noKey: r.s.noKey,
		fields: []string{"If-Match", cmp.Or(r.id, "*")}, want: success{field: "records"},
	})
	var batch struct {
		Records []json.RawMessage `json:"records"`
		Tail    *s2.Position      `json:"tail"`
	}
	if out, ok := errors.AsType[*s2.OutOfRange](err); ok && r.follows() {
		batch.Tail, err = &out.Tail, nil
	} else if err == nil {
		err = json.Unmarshal(body, &batch)
	}
	moreMayCome := r.follows() && batch.Tail != nil && batch.Tail.Timestamp < *r.ask.Until
	if len(batch.Records) > 0 || moreMayCome {
		return errCutOff
	}
	return err
}

// resume says how to go on after an orderly end. If the read is complete after all, the next session is empty.
func (r *reader) resume(ctx context.Context, end sessionEnd) error {
	switch {
	case r.ask.Count != nil && *r.ask.Count == 0:
		return nil
	case !end.hasFrames && !r.isEndless():
		return r.confirmEnd(ctx)
	case r.mayBeCutOff(end.complete):
	case r.skipped:
		return errAskAgain
	default:
		return nil
	}
	r.cuts++
	r.goesStraightOn = end.onlyCompared || !r.follows()
	if r.cuts == 2 && !r.follows() { // A slow caller might never reach a tail that moves.
		if tail, _, err := r.s.tail(ctx, "If-Match", cmp.Or(r.id, "*")); err == nil && tail.SeqNum >= r.ask.Start {
			r.ask.Count = new(min(tail.SeqNum-r.ask.Start, *cmp.Or(r.ask.Count, &tail.SeqNum)))
		}
		r.goesStraightOn = false // That request may have outlasted a restore.
	}
	if end.gave || end.onlyCompared || r.cuts == 1 {
		return errAskAgain
	}
	return errCutOff
}

// session reads until the star ends the session.
func (r *reader) session(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	mute := time.AfterFunc(silence, func() { cancel(errSilent(silence)) })
	defer mute.Stop()
	if r.follows() && *r.ask.Wait != forever {
		left := time.Until(r.waitUntil)
		if r.ask.Wait = new(time.Duration(0)); left > 0 {
			r.ask.Wait = new(left + time.Minute)
			defer time.AfterFunc(left, func() { cancel(errAskAgain) }).Stop()
		}
	}
	var generation string
	ask, compares := r.nextAsk()
	r.sent = &request{
		method: "GET", path: r.s.path() + "/records", query: ask.Query(), basin: r.s.basin, noKey: r.s.noKey,
		fields: []string{"Content-Type", s2.Session.ContentType(), "If-Match", cmp.Or(r.id, "*")}, want: frames,
		onHeader: func(h http.Header) { generation = h.Get(s2.GenerationHeader) },
	}
	answer, err := r.s.c.send(ctx, r.sent)
	if err == nil {
		defer func() { _ = answer.Body.Close() }() // It is only read.
	}
	switch {
	case !compares && r.isRestored(generation):
		return errAskAgain
	case r.isBeyondTail(err):
		return r.diverged()
	case compares && err != nil:
		mute.Stop()
		return r.compareRefusal(ctx, err, generation)
	case err != nil:
		return err
	case !compares:
		r.generation = cmp.Or(generation, r.generation)
	}
	r.id, r.skipped = answer.Header.Get("Nova-Stream-Id"), false
	for end := (sessionEnd{}); ; compares = false {
		mute.Reset(silence)
		f, err := s2.ReadFrame(answer.Body, nil)
		mute.Stop()
		switch {
		case errors.Is(err, io.EOF):
			return r.resume(ctx, end)
		case err != nil:
			return errors.Join(context.Cause(ctx), fmt.Errorf("the session broke off: %v", err))
		case f.Status != 0 && compares:
			return r.compareRefusal(ctx, s2.DecodeError(f.Status, f.Body), generation)
		case f.Status != 0:
			return s2.DecodeError(f.Status, f.Body)
		}
		b, err := s2.DecodeReadBatch(f.Body)
		hadRecords := len(b.Records) > 0
		if err == nil && compares {
			err = r.compare(&b, generation)
		}
		if err != nil {
			return err
		}
		end = sessionEnd{hasFrames: true, complete: b.Tail != nil && !r.follows(), gave: end.gave || len(b.Records) > 0, onlyCompared: hadRecords && len(b.Records) == 0}
		if end.onlyCompared { // That is no progress, and must not renew the patience.
			continue
		}
		r.heard++
		if err := r.take(&b); err != nil {
			return err
		}
	}
}

// take gives the records of a batch to the caller, and notes where to go on.
func (r *reader) take(b *s2.ReadBatch) error {
	r.remember(b)
	n := len(b.Records)
	if n == 0 {
		if b.Tail != nil { // The read has come here without any record.
			r.ask.From, r.ask.Start, r.ask.Clamp = s2.FromSeqNum, b.Tail.SeqNum, false
		}
		return nil
	}
	r.ask.From, r.ask.Start, r.ask.Clamp = s2.FromSeqNum, b.Records[n-1].SeqNum+1, false
	records := b.Records
	for len(records) > 0 && records[0].Timestamp < r.since {
		records, r.skipped = records[1:], true
	}
	if r.ask.Count != nil {
		r.ask.Count = new(*r.ask.Count - min(uint64(len(records)), *r.ask.Count))
	}
	due := slices.IndexFunc(records, func(record s2.SequencedRecord) bool { return r.ask.Until != nil && record.Timestamp >= *r.ask.Until })
	if due >= 0 {
		records = records[:due]
	}
	if (len(records) > 0 && !r.yield(records, nil)) || due >= 0 {
		return errEnough
	}
	return nil
}
