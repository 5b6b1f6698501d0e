package forward

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"

	"nova/prod/api/duplex"
	"nova/prod/s2"
)

// unanswered is the error of a forwarded request that may have reached the other star.
func unanswered(r *http.Request, cause error) error {
	code := s2.CodeUnavailable
	if r.Method == http.MethodPost {
		code = s2.CodeOther
	}
	return s2.Errorf(code, "the server that leads the stream has not answered: %v", cause)
}

// relay passes on the frames of another star's session. If they break off between two frames, it ends
// the session with an error. Otherwise the client would see a reset, which S2's clients do not retry.
type relay struct {
	io.ReadCloser
	request *http.Request
	frames  s2.FrameCursor
	broken  bool
	last    []byte // what is left of the frame with the error
}

func (f *relay) Read(b []byte) (n int, err error) {
	if !f.broken {
		n, err = f.ReadCloser.Read(b)
		if f.frames.Skip(b[:n]); err == nil || errors.Is(err, io.EOF) || !f.frames.Between() {
			return n, err
		}
		if f.broken = true; !f.frames.Ended() {
			f.last = s2.EncodeEnd(unanswered(f.request, err))
		}
	}
	more := copy(b[n:], f.last)
	if f.last = f.last[more:]; len(f.last) == 0 {
		return n + more, io.EOF
	}
	return n + more, nil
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
		a.ready.Write(s2.EncodeEnd(duplex.ErrCutShort))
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
