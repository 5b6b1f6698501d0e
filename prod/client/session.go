package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"nova/prod/s2"
)

// session sends batches and takes their acknowledgements, until the Writer is closed and all
// are in, or until one fails.
func (w *Writer) session() error {
	ctx, cancel := context.WithCancelCause(w.ctx)
	defer cancel(nil)
	look := time.AfterFunc(ackWithin, func() { w.giveUp(ctx, cancel) })
	defer look.Stop()
	body, up := io.Pipe()
	context.AfterFunc(ctx, func() { _ = body.Close() }) // net/http does not give up a request while it waits for its body.
	uploaded := make(chan struct{})
	go func() {
		defer close(uploaded)
		w.upload(up)
	}()
	defer func() {
		w.mu.Lock()
		w.over = true
		w.changed.Broadcast()
		w.mu.Unlock()
		_ = body.Close()
		<-uploaded
	}()
	answer, err := w.s.c.send(ctx, &request{
		method: "POST", path: w.s.path() + "/records", basin: w.s.basin, upload: body,
		fields: []string{"Content-Type", s2.Session.ContentType()}, want: frames,
	})
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	for {
		f, err := s2.ReadFrame(answer.Body, nil)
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
