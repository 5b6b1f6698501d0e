package front

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"time"

	"nova/prod/budget"
	"nova/prod/internal/encrypt"
	"nova/prod/s2"
)

// read answers with records: a batch, events, frames or lines.
func (h *handler) read(w http.ResponseWriter, r *http.Request) error {
	at, rights, err := h.authorize(r, s2.OpRead)
	if err == nil {
		r, err = withRecordHeaders(r, at, rights)
	}
	if err != nil {
		return err
	}
	ask, err := s2.ParseRead(r.URL.Query())
	if err != nil {
		return err
	}
	e, err := s2.AnswerEncoding(r.Header)
	if err != nil {
		return err
	}
	if e.Media != s2.Events && r.Header.Get("Last-Event-ID") != "" {
		return s2.Errorf(s2.CodeBadHeader, "Last-Event-ID resumes only events: send Accept: text/event-stream, or begin at seq_num")
	}
	original := r
	allowed, stop := h.whileAllowed(r, s2.OpRead)
	defer stop()
	ctx, done := budget.Recallable(allowed)
	defer done()
	r = r.WithContext(ctx)
	var out output
	switch e.Media {
	case s2.JSON, s2.Protobuf:
		ask = ask.Unary()
		out = &batchOutput{h: h, w: w, r: r, encoding: e}
	case s2.Events:
		last, err := s2.LastEventID(r.Header)
		if err != nil {
			return err
		}
		if last != nil {
			ask = ask.Resume(*last)
		}
		out = &eventOutput{flow: newFlow(ctx, w, e.Media), encoding: e}
	case s2.Session:
		out = &frameOutput{flow: newFlow(ctx, w, e.Media), compression: s2.AnswerCompression(r.Header), reconnect: func() bool { return h.advisesReconnect(r) }}
	default:
		if ask.Wait == nil {
			ask.Wait = new(time.Duration(0)) // Lines end at the tail, unless the client wants to wait.
		}
		out = &lineOutput{flow: newFlow(ctx, w, e.Media)}
	}

	s, err := h.open(w, original, at, ToRead, intent{read: &ask}, nil) // Another star ends the read itself, and says why.
	if err != nil {
		return unlessForwarded(err)
	}
	defer s.Close()
	d := &reading{dataOnly: e.Media == s2.Text, h: h, stream: s, ask: ask, bounds: ask.Gather(), out: h.countRead(at, out), cost: 4}
	d.single = e.Media == s2.JSON || e.Media == s2.Protobuf
	if d.encryption, err = encryptionOf(r, at, s); err != nil {
		return err
	} else if d.encryption != nil {
		w.Header().Set("Cache-Control", "no-store, no-transform")
	}
	if e.Media == s2.JSON || e.Media == s2.Events || e.Media == s2.Lines {
		d.cost = 8 // Control characters become six times as long.
	}
	if err = d.run(ctx); errors.Is(err, errClosing) && !h.advisesReconnect(r) {
		err = errLeaderClosing
	}
	if errors.Is(context.Cause(ctx), budget.ErrRecalled) {
		err = s2.Errorf(s2.CodeRateLimited, "the read is cut off: %v", budget.ErrRecalled)
	}
	if err != nil {
		err = cmp.Or(lapsed(ctx), err)
	}
	if err == nil || !out.started() {
		return err
	}
	status, _ := s2.EncodeError(err)
	h.logFailure(r, status, err)
	out.fail(err)
	return nil
}

// reading is one read of a stream: from where it begins to where its bounds end it, wherever
// the records come from.
type reading struct {
	h      *handler
	stream Stream
	ask    s2.Read
	bounds *s2.Gatherer
	out    output
	cost   int // how many times the size of a record its answer takes in memory

	dataOnly   bool            // commands are neither sent nor counted
	single     bool            // the answer is one batch
	encryption *encrypt.Stream // nil: the stream is plain

	next     uint64 // records are missing from here on
	gathered int    // records that bounds has taken and out has not
	complete bool   // out takes no more
	memory   allowance
	sentAt   time.Time // of the last batch, or when the read began to catch up
}

// gatherFor is after how long a read sends a batch that is not full. Clients take a long silence
// for a star that has stopped, and would begin the read again and again.
const gatherFor = 2 * time.Second

func (d *reading) run(ctx context.Context) error {
	budget.AwaitsStore(ctx, true) // Only send waits for the client while it holds memory.
	tail, err := d.stream.Tail(ctx)
	if err != nil {
		return err
	}
	d.next, err = d.ask.Begin(tail, func(timestamp uint64) (uint64, error) { return d.stream.Seek(ctx, timestamp) })
	if err == nil && d.dataOnly && d.ask.From == s2.FromTail {
		d.next, err = d.startOfLastData(ctx, tail.SeqNum)
	}
	if err != nil {
		return err
	}
	var waiting, heard time.Time // since when there is no new record; when the client heard of the stream last
	for {
		before := d.next
		tail, err := d.catchUp(ctx)
		if err != nil {
			return err
		}
		if d.complete || d.bounds.Done() || !d.ask.Follows() {
			return d.out.end(tail)
		}
		now := time.Now()
		if waiting.IsZero() || d.next != before {
			waiting = now
		}
		if d.ask.Wait != nil && now.Sub(waiting) >= *d.ask.Wait {
			return d.out.end(tail)
		}
		if heard.IsZero() || d.next == before {
			if err := d.out.idle(*tail); err != nil {
				return err
			}
		}
		heard = now
		until := now.Add(d.h.heartbeat())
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
			if p, ok := d.stream.(Pager); ok {
				p.Expect(end-from, math.MaxUint64)
			}
			_, reached, err = d.stream.Read(ctx, from, func(r s2.SequencedRecord) bool {
				if from = r.SeqNum + 1; from <= end {
					visit(&r)
				}
				return from < end
			})
		}
		return err
	})
}

// await waits for the next record, or for a time.
func (d *reading) await(ctx context.Context, until time.Time) error {
	waiting, stop := context.WithDeadline(ctx, until)
	defer stop()
	defer context.AfterFunc(d.h.Ending, stop)()
	err := d.stream.Await(waiting, d.next)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case d.h.Ending.Err() != nil:
		return errClosing
	case waiting.Err() != nil:
		return nil
	}
	return err
}

// catchUp sends records until the tail, which it returns, or until the read is complete.
func (d *reading) catchUp(ctx context.Context) (tail *s2.Position, err error) {
	need := int64(0)
	d.sentAt = time.Now()
	for !d.complete && !d.bounds.Done() {
		if d.memory, err = borrow(ctx, d.h.Memory.Answers, max(need, smallAnswer)); err != nil {
			return nil, err
		}
		tail, need, err = d.round(ctx)
		if err != nil || tail != nil {
			return tail, err
		}
	}
	return nil, nil
}

// round reads on with the memory there is, and gives it back. If that is too little for a record, it returns how
// much the record needs. Nothing is held then: who waits for memory while it holds some may wait
// for others who do the same.
func (d *reading) round(ctx context.Context) (tail *s2.Position, need int64, err error) {
	defer d.memory.giveBack()
	if p, ok := d.stream.(Pager); ok {
		p.Expect(d.bounds.Left())
	}
	var failed, undecrypted error
	next, tail, err := d.stream.Read(ctx, d.next, func(r s2.SequencedRecord) bool {
		if d.dataOnly {
			if _, isCommand := r.Command(); isCommand {
				d.next = r.SeqNum + 1
				return true
			}
		}
		if d.encryption != nil {
			var ok bool
			if ok, undecrypted = d.decrypt(&r); !ok {
				return false
			}
		}
		if d.gathered > 0 && !d.single && time.Since(d.sentAt) >= gatherFor {
			failed = d.send(ctx, nil)
		}
		cost := int64(d.cost * r.MeteredSize())
		for failed == nil && !d.complete {
			if !d.memory.take(cost) {
				if d.gathered == 0 {
					need = cost
					return false
				}
			} else if d.bounds.Add(r) {
				d.next, d.gathered = r.SeqNum+1, d.gathered+1
				return !d.bounds.Done()
			} else if d.bounds.Done() {
				return false
			}
			failed = d.send(ctx, nil)
		}
		return false
	})
	if d.single && undecrypted != nil { // As in S2, the whole batch fails.
		return nil, 0, undecrypted
	}
	if err = cmp.Or(err, undecrypted); tail != nil && err == nil {
		d.next = max(d.next, next) // The last ones may have been trimmed.
	}
	if failed == nil && d.gathered > 0 {
		failed = d.send(ctx, tail)
	}
	if failed == nil && (err == nil || !d.complete) {
		failed = err // A batch that is complete goes out all the same: the next read meets the error.
	}
	return tail, need, failed
}

// send sends what is gathered.
func (d *reading) send(ctx context.Context, tail *s2.Position) error {
	if err := lapsed(ctx); err != nil {
		return err
	}
	b, last := d.bounds.Batch()
	b.Tail = tail
	d.gathered = 0
	var err error
	budget.AwaitsStore(ctx, false)
	d.complete, err = d.out.batch(&b, last)
	budget.AwaitsStore(ctx, true)
	d.memory.sent()
	d.sentAt = time.Now()
	if err == nil && !d.complete && d.h.Ending.Err() != nil {
		err = errClosing
	}
	return err
}
