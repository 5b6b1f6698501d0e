package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"nova/prod/s2"
)

// maxUnacked is how many metered bytes of a Writer may be on their way.
const maxUnacked = 16 << 20

// calm is the time after which another's append no longer suggests that more will follow.
const calm = time.Second

// staleAfter is the pause after which a Writer among others expects a number again. The refusal tells it the tail, so
// that it need not search all that they have appended meanwhile for a batch whose answer is lost.
const staleAfter = 10 * time.Second

// Writer appends many records. The first goes at once; while some are on their way, it gathers
// others into batches. It goes on where it was cut off, and no record is lost or in twice.
//
// Each batch has a random tag. If an answer is lost, the Writer reads the stream to look for that tag, and sends the
// batch again only if the first attempt can no longer be appended. If it cannot find that out, it ends with
// ErrUndecided: if its token may not read, if the records were trimmed, or if others append too and the batch may still
// be on its way to a leader that has not stopped.
//
// Behind an HTTP proxy that names itself, a Writer sends one batch at a time, unless the
// proxy adds the header Nova-Full-Duplex: true. It also does so where sessions stall. Behind a proxy
// that passes sessions, it begins a new one after 25 seconds, since the proxy may limit a request's time.
type Writer struct {
	s     *Stream
	ctx   context.Context
	token *string

	// Only run uses these.
	stalled      bool  // the last session has stalled, and no batch has passed since
	stallsBefore int64 // route.stalls when that session began

	mu      sync.Mutex
	changed *sync.Cond
	queue   []*piece  // not acknowledged, in order; those that were never sent may still grow
	sent    int       // of queue, how many the session has been given
	heard   time.Time // when it was given the first of these, or acknowledged one
	size    int       // metered, of queue
	over    bool      // the session takes no more
	renewAt time.Time // from then on, the next batch ends the session and waits for another; zero: never
	onlyOne bool      // nothing follows the first batch, not even the end of the request, until it is acknowledged
	known   bool      // next is known
	next    uint64    // the sequence number that queue[0] expects
	others  bool      // others keep appending as well: no batch expects a number
	bound   binding   // of the batches that expect no number
	rivalAt time.Time // when another's append was last noticed
	alone   bool      // none was noticed with or after the last acknowledgement
	strict  bool      // the first batch must get the number, whoever else appends
	closed  bool
	done    Progress
	err     error
	ended   chan struct{}
}

// piece is a batch on its way.
type piece struct {
	in   s2.AppendInput
	size int  // metered
	risk bool // it may be in: it was sent, and no answer came
}

// Progress is how far a Writer has come.
type Progress struct {
	Records   uint64      // so many are in, from the first on
	First     s2.Position // of the first one
	End       s2.Position // the sequence number after the last one, and its timestamp
	Undecided uint64      // so many of the next ones may be in, or come in yet; no others are
	Retimed   uint64      // at least so many of Records did not keep the timestamp that they were given
}

// WriterOption is a choice for a new Writer.
type WriterOption func(*Writer)

// Match has the first record get this sequence number, or none is appended.
func Match(seqNum uint64) WriterOption {
	return func(w *Writer) { w.known, w.strict, w.next = true, true, seqNum }
}

// Fence sends a fencing token with each batch.
func Fence(token string) WriterOption { return func(w *Writer) { w.token = &token } }

// Writer begins to append. It must be closed.
func (s *Stream) Writer(ctx context.Context, options ...WriterOption) *Writer {
	w := &Writer{s: s, ctx: ctx, alone: true, ended: make(chan struct{})}
	w.changed = sync.NewCond(&w.mu)
	for _, o := range options {
		o(w)
	}
	go w.run()
	return w
}

// Add gives a record, which must not change afterwards. It waits while too much is on its way.
// An error is that of an earlier record: see Close.
func (w *Writer) Add(r Record) error {
	size := r.MeteredSize()
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && w.size > 0 && w.size+size > maxUnacked {
		w.changed.Wait()
	}
	if w.err != nil {
		return w.err
	}
	if w.closed {
		return errors.New("the writer is closed")
	}
	var last *piece
	if len(w.queue) > w.sent {
		last = w.queue[len(w.queue)-1]
	}
	if last == nil || last.risk || len(last.in.Records) == s2.MaxBatchRecords || last.size+size > s2.MaxBatchSize {
		last = &piece{in: s2.AppendInput{FencingToken: w.token, Tag: newTag()}}
		w.queue = append(w.queue, last)
	}
	last.in.Records, last.size, w.size = append(last.in.Records, r), last.size+size, w.size+size
	w.changed.Broadcast()
	return nil
}

// Flush waits until all records are in.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.err == nil && len(w.queue) > 0 {
		w.changed.Wait()
	}
	return w.err
}

// Close waits until all records are in, and ends the Writer. After an error Progress says
// exactly which are in.
func (w *Writer) Close() error {
	w.mu.Lock()
	w.closed = true
	w.changed.Broadcast()
	w.mu.Unlock()
	<-w.ended
	return w.err
}

// Done is closed when the Writer has ended, by Close or by an error that Close returns.
func (w *Writer) Done() <-chan struct{} { return w.ended }

// Progress says how far the Writer has come.
func (w *Writer) Progress() Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.done
}

// run appends over one session after another.
func (w *Writer) run() {
	defer close(w.ended)
	defer context.AfterFunc(w.ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.changed.Broadcast()
	})()
	for a := (attempts{c: w.s.c}); w.wait(); {
		before := w.Progress().Records
		err := w.begin()
		if err == nil {
			err = w.transmit()
		}
		if w.Progress().Records != before {
			a = attempts{c: w.s.c}
		}
		err, hopeless := w.settle(err)
		if err != nil && !hopeless {
			err = a.again(w.ctx, err)
		}
		if err != nil {
			w.fail(err)
			return
		}
		if w.isEmpty() { // The time until the next record must not use up the patience.
			a = attempts{c: w.s.c}
		}
	}
}

func (w *Writer) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queue) == 0
}

// wait waits for a record, and reports whether there is one.
func (w *Writer) wait() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queue) == 0 && !w.closed && w.ctx.Err() == nil {
		w.changed.Wait()
	}
	if len(w.queue) == 0 && !w.closed {
		w.err = context.Cause(w.ctx)
	}
	w.sent, w.over, w.onlyOne, w.renewAt = 0, false, false, time.Time{}
	return len(w.queue) > 0
}

// begin finds out which number the first batch may expect.
func (w *Writer) begin() error {
	w.mu.Lock()
	known := w.known
	w.mu.Unlock()
	if known {
		if !w.s.c.reached.Load() { // Any answer shows whether there is a proxy.
			_, _, _ = w.s.c.attempt(w.ctx, &request{method: "GET", path: w.s.path(), basin: w.s.basin})
		}
		return nil
	}
	tail, err := w.s.Tail(w.ctx)
	if s2.HasCode(err, s2.CodePermissionDenied) {
		tail, err = w.s.AppendNothing(w.ctx)
	}
	if s2.HasCode(err, s2.CodeStreamNotFound) {
		err = nil // The append may create it.
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.known, w.next = err == nil, tail.SeqNum
	return err
}

// take waits for a batch that may go: at once if none is on its way, else when it is full. nil:
// none will come.
func (w *Writer) take() *s2.AppendInput {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		switch waiting := len(w.queue) - w.sent; {
		case w.over:
			return nil
		case w.sent > 0 && w.onlyOne:
		case w.closed && waiting == 0:
			return nil
		case waiting > 0 && !w.renewAt.IsZero() && time.Now().After(w.renewAt):
			return nil
		case w.others && w.alone && time.Since(w.rivalAt) > calm, w.others && time.Since(w.rivalAt) > staleAfter:
			if w.sent == 0 { // The batches on their way expect no number, and so could not be sent again.
				w.others = false
				continue
			}
		case waiting > 1 || waiting == 1 && (w.sent == 0 || w.closed || len(w.queue[w.sent].in.Records) == s2.MaxBatchRecords):
			in := &w.queue[w.sent].in
			in.MatchSeqNum, in.Epoch = nil, w.bound.epoch
			if !w.others {
				expected := w.next
				for _, p := range w.queue[:w.sent] {
					expected += uint64(len(p.in.Records))
				}
				in.MatchSeqNum, in.Epoch = &expected, 0
			}
			if w.sent == 0 {
				w.heard = time.Now()
			}
			w.sent++
			return in
		}
		w.changed.Wait()
	}
}

// acked takes the first batch off the queue: its records are in.
func (w *Writer) acked(first, end s2.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.queue[0]
	if w.done.Records == 0 {
		w.done.First = first
	}
	w.done.Records, w.done.End = w.done.Records+uint64(len(p.in.Records)), end
	w.done.Retimed += retimed(p.in.Records, first.Timestamp, end.Timestamp)
	w.queue, w.sent, w.size = w.queue[1:], max(w.sent-1, 0), w.size-p.size
	w.alone = first.SeqNum == w.next
	if !w.alone {
		w.rivalAt = time.Now()
	}
	w.next, w.strict, w.onlyOne, w.heard = end.SeqNum, false, false, time.Now()
	w.changed.Broadcast()
}

// retimed counts the records of a batch that cannot have kept their timestamps, given those of its
// first and its last record. Timestamps never descend.
func retimed(records []Record, first, last uint64) (n uint64) {
	const skew = time.Minute // between the star's clock and this one
	arrival, floor := min(last, milliseconds(time.Now().Add(-skew))), first
	for i, r := range records {
		if r.Timestamp == nil {
			floor = max(floor, arrival)
			continue
		}
		if t := *r.Timestamp; t < floor || t > last || i == 0 && t != first || i == len(records)-1 && t != last {
			n++
		}
		floor = max(floor, min(*r.Timestamp, last))
	}
	return n
}

// fail ends the Writer with an error.
func (w *Writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.queue {
		if p.risk {
			w.done.Undecided += uint64(len(p.in.Records))
		}
	}
	if w.done.Undecided > 0 {
		err = fmt.Errorf("%w: %w", ErrUndecided, err)
	}
	w.err = err
	w.changed.Broadcast()
}
