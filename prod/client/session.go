package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"nova/prod/s2"
)

// A session is stalled if its response's header, or its first acknowledgement, takes longer than these. A proxy may
// be holding one direction back until the other has ended.
const headerWithin, firstAckWithin = 2 * time.Second, 5 * time.Second

var errNoHeader = errors.New("the session's response has not begun")

// session sends batches and takes their acknowledgements, until the Writer is closed and all
// are in, until one fails, or until it has stalled.
//
// When a response begins, a proxy on Go's HTTP/1 server may drop 256 KiB of the request and pass on the rest. The
// halves of two batches can then form a valid one. So no batch is sent before the response's header. The exception is
// a proxy that declares Nova-Full-Duplex, since nginx 1.22 holds the header back until the first acknowledgement. It
// gets one batch, and no other that could complete it before that acknowledgement.
func (w *Writer) session() (stalled bool, err error) {
	ctx, cancel := context.WithCancelCause(w.ctx)
	look := time.AfterFunc(ackWithin, func() { w.giveUp(ctx, cancel) })
	defer look.Stop()
	body, up := io.Pipe()
	context.AfterFunc(ctx, func() { _ = body.Close() }) // net/http does not give up a request while it waits for its body.
	var uploading sync.WaitGroup
	defer uploading.Wait()
	defer cancel(nil)
	defer w.endUpload()

	// The end of the request makes a proxy pass on what it holds, and leaves no batch undecided.
	opening, opened := context.WithTimeout(ctx, firstAckWithin)
	defer opened()
	isLate := func() bool { return errors.Is(opening.Err(), context.DeadlineExceeded) }
	uploading.Go(func() {
		if <-opening.Done(); isLate() {
			w.endUpload()
		}
	})
	noHeader := time.AfterFunc(headerWithin, func() { cancel(errNoHeader) })
	declared := w.s.c.route.fullDuplex.Load()
	if declared {
		noHeader.Stop()
		w.sendOnlyOne()
		uploading.Go(func() { w.upload(up) })
	}
	answer, err := w.s.c.send(ctx, &request{
		method: "POST", path: w.s.path() + "/records", basin: w.s.basin, upload: body,
		fields: []string{"Content-Type", s2.Session.ContentType()}, want: frames,
	})
	if err == nil {
		defer answer.Body.Close()
	}
	if inTime := declared || noHeader.Stop(); !inTime {
		return true, errNoHeader
	}
	if err != nil {
		return isLate(), err
	}
	if !declared {
		uploading.Go(func() { w.upload(up) })
	}
	err = w.takeAcks(ctx, answer.Body, sync.OnceFunc(func() {
		if opened(); !isLate() {
			w.s.c.route.stalls.Store(0)
		}
	}))
	return isLate(), err
}

// endUpload lets the session take no more batches.
func (w *Writer) endUpload() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
	w.changed.Broadcast()
}

// sendOnlyOne lets nothing follow the next batch before its acknowledgement.
func (w *Writer) sendOnlyOne() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onlyOne = true
}

// takeAcks reads a session's response to its end.
func (w *Writer) takeAcks(ctx context.Context, from io.Reader, onAck func()) error {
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
			return fmt.Errorf("the star acknowledges what was not sent: %v", err)
		}
		onAck()
		w.acked(ack.Start, ack.End)
	}
}

// giveUp ends a session whose star has acknowledged nothing for too long. Until then it comes back.
func (w *Writer) giveUp(ctx context.Context, end context.CancelCauseFunc) {
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	left := ackWithin
	if w.sent > 0 {
		left -= time.Since(w.heard)
	}
	if left <= 0 {
		end(errSilent(ackWithin))
		return
	}
	time.AfterFunc(left, func() { w.giveUp(ctx, end) })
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
