package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"nova/internal/retry"
	"nova/prod/s2"
)

// If a session's header or an acknowledgement takes longer than these, a proxy may be holding it back, or hiding the
// server's death, until the request has ended.
const headerWithin, ackLateAfter = 2 * time.Second, 5 * time.Second

// renewAfter is the age from which a session behind a proxy takes no more batches. A proxy may limit a whole request,
// however busy, as Traefik does to 60 seconds, and its cut would leave the batches in flight undecided. An idle session
// stays open: it keeps its stream from delete-on-empty, and a cut does it no harm.
const renewAfter = 25 * time.Second

// endWithin is how long a session waits for the end of its response, once its last batch is acknowledged.
const endWithin = 2 * time.Second

var (
	errNoHeader = errors.New("the session's response has not begun")
	errNoEnd    = errors.New("the session's response has not ended")
)

// session sends batches and takes their acknowledgements, until the Writer is closed and all are in, until one fails
// or is late, or until it must be renewed. It has stalled if its header or its first acknowledgement was late.
//
// When a response begins, a proxy on Go's HTTP/1 server may drop 256 KiB of the request and pass on the rest. The
// halves of two batches can then form a valid one. So no batch is sent before the response's header. The exception is
// a proxy that declares Nova-Full-Duplex, since nginx 1.22 holds the header back until the first acknowledgement. It
// gets one batch, and no other that could complete it before that acknowledgement.
func (w *Writer) session(r *request) (stalled bool, err error) {
	ctx, cancel := context.WithCancelCause(w.ctx)
	body, up := io.Pipe()
	context.AfterFunc(ctx, func() { _ = body.Close() }) // net/http does not give up a request while it waits for its body.
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel(nil)
	defer w.endUpload()

	var firstIsLate atomic.Bool
	began, before := time.Now(), w.Progress().Records
	running.Go(func() {
		if w.awaitSilence(ctx, ackLateAfter) {
			firstIsLate.Store(w.Progress().Records == before)
			w.endUpload() // Unlike a cancellation, this leaves no batch undecided.
		}
		if w.awaitSilence(ctx, ackWithin) {
			cancel(errSilent(ackWithin))
		}
	})
	upload := func() {
		w.upload(up)
		for retry.Sleep(ctx, endWithin) == nil {
			if w.isIdle() { // The server may be frozen, and awaitSilence watches only batches.
				cancel(errNoEnd)
			}
		}
	}
	noHeader := time.AfterFunc(headerWithin, func() { cancel(errNoHeader) })
	declared := w.s.c.route.fullDuplex.Load()
	if declared {
		noHeader.Stop()
		w.sendOnlyOne()
		running.Go(upload)
	}
	r.upload = body
	answer, err := w.s.c.send(ctx, r)
	if err == nil {
		defer func() { _ = answer.Body.Close() }()
	}
	if inTime := declared || noHeader.Stop(); !inTime {
		return true, errNoHeader
	}
	if err != nil {
		return firstIsLate.Load(), err
	}
	if isProxied(answer) {
		w.renewFrom(began.Add(renewAfter))
	}
	if !declared {
		running.Go(upload)
	}
	err = w.takeAcks(ctx, answer.Body)
	if !firstIsLate.Load() && w.Progress().Records > before {
		w.s.c.route.stalls.Store(0)
	}
	return firstIsLate.Load(), err
}

// endUpload lets the session take no more batches.
func (w *Writer) endUpload() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.changed.Broadcast()
}

// renewFrom leaves the batches from a time on to the next session.
func (w *Writer) renewFrom(t time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.renewAt = t
}

// sendOnlyOne lets nothing follow the next batch before its acknowledgement.
func (w *Writer) sendOnlyOne() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onlyOne = true
}

// takeAcks reads a session's response to its end.
func (w *Writer) takeAcks(ctx context.Context, from io.Reader) error {
	for {
		f, err := s2.ReadFrame(from, nil)
		switch {
		case errors.Is(err, io.EOF) && w.isIdle():
			return nil
		case err != nil && ctx.Err() != nil:
			return fmt.Errorf("the session was broken off: %w", context.Cause(ctx))
		case err != nil:
			return fmt.Errorf("the session broke off: %v", err)
		case f.Status != 0:
			return s2.DecodeError(f.Status, f.Body)
		}
		ack, err := s2.DecodeAppendAck(f.Body)
		if err != nil || w.isIdle() {
			return fmt.Errorf("the server acknowledges what was not sent: %v", err) //nolint:errorlint // It may be nil, and callers must not match it.
		}
		w.acked(ack.Start, ack.End)
	}
}

// awaitSilence waits until batches are on their way and none has been acknowledged for a time. It returns false if ctx
// ends first.
func (w *Writer) awaitSilence(ctx context.Context, limit time.Duration) bool {
	for {
		left := limit
		w.mu.Lock()
		if w.sent > 0 {
			left -= time.Since(w.heard)
		}
		w.mu.Unlock()
		if left <= 0 || retry.Sleep(ctx, left) != nil {
			return ctx.Err() == nil
		}
	}
}

// isIdle reports whether nothing is on its way.
func (w *Writer) isIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sent == 0
}

// upload sends batches until there are none, or nobody takes them.
func (w *Writer) upload(to *io.PipeWriter) {
	for {
		in := w.take()
		if in == nil {
			_ = to.Close()
			return
		}
		frame, err := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
		if err == nil {
			_, err = to.Write(frame)
		}
		if err != nil {
			_ = to.CloseWithError(err)
			return
		}
	}
}
