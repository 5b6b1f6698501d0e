package front

import (
	"errors"
	"io"
	"net/http"

	"nova/prod/s2"
)

// unanswered is the error of a forwarded request that may have reached the other star.
func unanswered(r *http.Request, cause error) error {
	code := s2.CodeUnavailable
	if r.Method == http.MethodPost {
		code = s2.CodeOther
	}
	return s2.Errorf(code, "the star that serves the stream has not answered: %v", cause)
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
