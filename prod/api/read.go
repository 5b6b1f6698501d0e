package api

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"nova/prod/access/tenant"
	"nova/prod/api/encrypt"
	"nova/prod/api/forward"
	"nova/prod/api/resolve"
	"nova/prod/budget"
	"nova/prod/s2"
)

// read is one try to answer with records: a batch, events, frames or lines.
func (h *handler) read(w http.ResponseWriter, r *http.Request, query url.Values, try resolve.Try) (forward.Rest, error) {
	q, err := h.newRequest(r, ToRead, s2.OpRead)
	if err != nil {
		return "", err
	}
	if err := h.Tenants.Open(q.rights.Tenant, tenant.Read); err != nil {
		return "", err
	}
	defer h.Tenants.Close(q.rights.Tenant, tenant.Read)
	ask, err := s2.ParseRead(query)
	if err != nil {
		return "", err
	}
	e, err := s2.AnswerEncoding(r.Header)
	if err != nil {
		return "", err
	}
	if e.Media != s2.Events && r.Header.Get("Last-Event-ID") != "" {
		return "", s2.Errorf(s2.CodeBadHeader, "Last-Event-ID resumes only events: send Accept: text/event-stream, or begin at seq_num")
	}
	if ask.Tags && e.Media != s2.Protobuf {
		return "", s2.Errorf(s2.CodeBadQuery, "only a single batch in protobuf has tags: send Accept: %s, or leave tags out", s2.Protobuf.ContentType())
	}
	switch e.Media {
	case s2.JSON, s2.Protobuf:
		ask = ask.Unary()
	case s2.Events:
		last, err := s2.LastEventID(r.Header)
		if err != nil {
			return "", err
		}
		if last != nil {
			ask = ask.Resume(*last)
			if r, err = withStreamOf(last, r); err != nil {
				return "", err
			}
		}
	case s2.Text, s2.Lines:
		ask.Wait = cmp.Or(ask.Wait, new(time.Duration(0))) // Lines end at the tail, unless the client wants to wait.
	default:
	}
	q.Try, q.Read = try, &ask
	allowed, stop := h.whileAllowed(r, s2.OpRead) // This ends only a read that is served here: another star says why it ends one.
	defer stop()
	return h.withStreamOrRest(w, r, q, func(s Stream) (forward.Rest, error) {
		ctx, done := budget.Recallable(budget.Within(allowed, budget.MaxWait))
		defer done()
		if ask.Tags {
			if err := tellEpoch(ctx, w, s); err != nil {
				return "", err
			}
		}
		return h.readHere(w, r.WithContext(ctx), q.At, s, ask, e)
	})
}

// tellEpoch sets s2.EpochHeader.
func tellEpoch(ctx context.Context, w http.ResponseWriter, s Stream) error {
	epoch, err := s.Epoch(ctx)
	if err == nil {
		w.Header().Set(s2.EpochHeader, strconv.FormatUint(epoch, 10))
	}
	return err
}

// withStreamOf returns a request that only the stream of an event answers.
func withStreamOf(last *s2.EventID, r *http.Request) (*http.Request, error) {
	switch wanted := wantedID(r.Header); {
	case last.Stream == "" || wanted == last.Stream:
		return r, nil
	case wanted != "":
		return nil, s2.Errorf(s2.CodeBadHeader, "If-Match and Last-Event-ID name different streams: send one of them")
	}
	r = r.Clone(r.Context())
	r.Header.Set("If-Match", last.Stream)
	return r, nil
}

// readHere serves a read from a stream that this server leads.
func (h *handler) readHere(w http.ResponseWriter, r *http.Request, at Address, s Stream, ask s2.Read, e s2.Encoding) (_ forward.Rest, err error) {
	answer := forward.NewReadWriter(w, r)
	ctx, out := r.Context(), h.newOutput(answer, r, e, s.ID())
	d := &reading{dataOnly: e.Media == s2.Text, h: h, stream: s, ask: ask, bounds: ask.Gather(), out: h.countRead(at, out), cost: 4}
	d.single = e.Media == s2.JSON || e.Media == s2.Protobuf
	d.headOnly = r.Method == http.MethodHead && !d.single // A batch is read all the same, for its length.
	if d.encryption, err = encryptionOf(r, at, s); err != nil {
		return "", err
	} else if d.encryption != nil {
		w.Header().Set("Cache-Control", "no-store, no-transform")
	}
	if e.Media == s2.JSON || e.Media == s2.Events || e.Media == s2.Lines {
		d.cost = 8 // Control characters become six times as long.
	}
	if d.encryption != nil {
		d.cost++ // for the plaintext
	}
	d.memory = allowance{pool: h.Memory.Answers, shares: 1}
	if d.single { // A short page costs another request, so only the encoded batch counts as its share.
		d.memory.shares = int64(d.cost)
	}
	began := time.Now()
	if err = d.run(ctx); errors.Is(err, errClosing) && !h.advisesReconnect(r) {
		err = errLeaderClosing
	}
	if errors.Is(context.Cause(ctx), budget.ErrRecalled) {
		err = recalled{s2.Errorf(s2.CodeRateLimited, "the read is cut off: %v", budget.ErrRecalled)}
	}
	if err != nil {
		err = cmp.Or(lapsed(ctx), err)
	}
	if rest := d.handOn(r, e.Media, began, err); rest != "" {
		return answer.Return(rest, out.started())
	}
	if !out.started() {
		return "", err
	}
	if err != nil {
		if !forward.DidNothing(err) { // Otherwise only the last try counts.
			h.logFailure(r, err)
		}
		out.fail(err)
	}
	answer.Complete()
	return "", nil
}

// reading is one read of a stream: from where it begins to where its bounds end it, wherever
// the records come from.
type reading struct {
	h      *handler
	stream Stream
	ask    s2.Read
	bounds *s2.Gatherer
	out    output
	cost   int // how many times its metered size a record takes at most, while it is gathered, encoded and compressed

	dataOnly   bool            // commands are neither sent nor counted
	single     bool            // the answer is one batch
	headOnly   bool            // the answer ends with its header
	encryption *encrypt.Stream // nil: the stream is plain

	positioned bool // the read has found its start

	next     uint64 // records are missing from here on
	gathered int    // records that bounds has taken and out has not
	tail     uint64 // as it was when the read began
	memory   allowance
	// perPass is how many records the next pass takes; 0: all. It follows the speed of a client that
	// had to give memory back, so that little is fetched twice.
	perPass uint64
	writing chan error // gets the result of a write that goes on; or nil
	sentAt  time.Time  // of the last batch, or when the read began to catch up
	alarm   alarm
}

// complete reports whether a single batch is out, so that nothing may follow.
func (d *reading) complete() bool { return d.single && d.out.started() }

func (d *reading) run(ctx context.Context) error {
	budget.AwaitsStore(ctx, true) // Only send waits for the client while it holds memory.
	tail, err := d.stream.Tail(ctx)
	if err != nil {
		return err
	}
	d.tail = tail.SeqNum
	d.next, err = d.ask.Begin(tail, func(timestamp uint64) (uint64, error) { return d.stream.Seek(ctx, timestamp) })
	if err == nil && d.dataOnly && d.ask.From == s2.FromTail {
		d.next, err = d.startOfLastData(ctx, tail.SeqNum)
	}
	if err != nil {
		return err
	}
	if d.headOnly {
		return d.out.end(nil)
	}
	d.positioned = true
	defer d.alarm.stop()
	var waiting time.Time   // since when there is no new record
	var pause time.Duration // after which the client hears of the stream again
	for {
		before := d.next
		tail, err := d.catchUp(ctx)
		if err != nil {
			return err
		}
		if tail == nil || d.complete() || d.bounds.Done() || !d.ask.Follows() {
			return d.out.end(tail)
		}
		now := time.Now()
		if waiting.IsZero() || d.next != before {
			waiting = now
		}
		if d.ask.Wait != nil && now.Sub(waiting) >= *d.ask.Wait {
			return d.out.end(tail)
		}
		if pause == 0 || d.next == before {
			if err := d.out.idle(*tail); err != nil {
				return err
			}
			pause = d.h.heartbeat()
		}
		until := now.Add(pause)
		if d.ask.Wait != nil && waiting.Add(*d.ask.Wait).Before(until) {
			until = waiting.Add(*d.ask.Wait)
		}
		if err := d.await(ctx, until); err != nil {
			return err
		}
	}
}

// startOfLastData applies tail_offset to data records only.
func (d *reading) startOfLastData(ctx context.Context, tail uint64) (uint64, error) {
	return s2.StartOfLastData(tail, d.ask.Start, func(from, end uint64, visit func(*s2.SequencedRecord)) (err error) {
		for reached := (*s2.Position)(nil); from < end && reached == nil && err == nil; {
			d.stream.Expect(end-from, math.MaxUint64)
			_, reached, err = d.stream.Read(ctx, from, func(r s2.RawRecord) bool {
				if r.Headers.Len() > 1 { // It is no command, and its headers could take much memory.
					r.Headers = s2.RawHeaders{}
				}
				if from = r.SeqNum + 1; from <= end {
					visit(new(r.Decode()))
				}
				return from < end
			})
		}
		return err
	})
}

// await waits for the next record, or for a time.
func (d *reading) await(ctx context.Context, until time.Time) error {
	for {
		waiting := d.alarm.by(ctx, d.h.Ending, until)
		err := d.stream.Await(waiting, d.next)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case d.h.Ending.Err() != nil:
			return errClosing
		case waiting.Err() == nil:
			return err
		case !time.Now().Before(until):
			return nil
		}
	}
}

// alarm is the context of a follower's waits. It serves one wait after the other until it ends, so a
// busy stream needs no timer for each batch.
type alarm struct {
	ctx     context.Context
	at      time.Time
	release func()
}

// by returns a context that ends with either of two others, or at the latest at a time.
func (a *alarm) by(ctx, ending context.Context, at time.Time) context.Context {
	if a.ctx == nil || a.ctx.Err() != nil || at.Before(a.at) {
		a.stop()
		ctx, cancel := context.WithDeadline(ctx, at)
		forget := context.AfterFunc(ending, cancel)
		*a = alarm{ctx, at, func() { forget(); cancel() }}
	}
	return a.ctx
}

func (a *alarm) stop() {
	if a.release != nil {
		a.release()
	}
}
