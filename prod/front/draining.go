package front

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"nova/prod/s2"
)

// errCutShort ends a body that the client was still sending when the process began to end.
var errCutShort = s2.Errorf(s2.CodeHotServer, "this star is closing: send what is not in to another")

// A read ends with one of these when the process ends.
var (
	errClosing       = s2.Errorf(s2.CodeServerDraining, "this star is closing: ask another")
	errLeaderClosing = s2.Errorf(s2.CodeUnavailable, "the star that serves the stream is closing: ask again")
)

// advisesReconnect reports whether a request's client should give up its connection. That of a
// forwarded request is connected to another star. If it closed that connection, it could cut off the
// requests that it has just moved there.
func (h *handler) advisesReconnect(r *http.Request) bool {
	return h.Ending.Err() != nil && !wasForwarded(r)
}

// drainWithin bounds how long a closing star waits for the acknowledgements of a session.
const drainWithin = 3 * time.Second

// untilDrained returns a context that ends with the request, but later once the process is ending:
// the read deadline that cuts a body short also ends the context of an HTTP/1 request.
func (h *handler) untilDrained(r *http.Request) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
	forget := context.AfterFunc(r.Context(), func() {
		if h.Ending.Err() == nil {
			cancel()
		} else {
			time.AfterFunc(drainWithin, cancel)
		}
	})
	return ctx, func() { forget(); cancel() }
}

func isAppendSession(r *http.Request) bool {
	if r.Method != http.MethodPost {
		return false
	}
	e, err := s2.RequestEncoding(r.Header)
	return err == nil && e.Media == s2.Session
}

// acks is the leader's answer to a forwarded append session. Once this process is ending, it
// reads like the answer of a closing star.
type acks struct {
	io.Closer
	from   *bufio.Reader
	upload *upload

	ready bytes.Buffer // whole frames
	err   error        // what follows them
}

func (a *acks) Read(b []byte) (int, error) {
	for a.err == nil && (a.ready.Len() == 0 || a.from.Buffered() > 0 && a.ready.Len() < len(b)) {
		a.err = a.next()
	}
	if a.ready.Len() == 0 {
		return 0, a.err
	}
	return a.ready.Read(b)
}

// next passes a frame on. It returns io.EOF after the last.
func (a *acks) next() error {
	before := a.ready.Len()
	f, err := s2.ReadFrame(io.TeeReader(a.from, &a.ready), nil)
	switch {
	// The leader answers 400 if the cut was inside a frame. It has appended nothing of that frame.
	case a.upload.cut.Load() && (errors.Is(err, io.EOF) || f.Status == http.StatusBadRequest):
		a.ready.Truncate(before)
		a.ready.Write(s2.EncodeEnd(errCutShort))
		return io.EOF
	case err != nil:
		a.ready.Truncate(before)
		return err
	case f.Status != 0:
		return io.EOF
	case a.upload.ending.Err() != nil:
		frame, err := s2.EncodeFrame(f.Body, s2.NoCompression, true)
		a.ready.Truncate(before)
		a.ready.Write(frame)
		return err
	}
	return nil
}
