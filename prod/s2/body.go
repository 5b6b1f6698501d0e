package s2

import (
	"bytes"
	"errors"
	"io"
	"net/http"
)

// The longest bodies of requests, unpacked. A body of lines has no limit.
const (
	maxBody     = 2 << 20
	maxJSONBody = 8 << 20 // escapes make text longer
)

// MaxBody is the length of the longest body of a request in this encoding, unpacked.
func (e Encoding) MaxBody() int {
	if e.Media == JSON {
		return maxJSONBody
	}
	return maxBody
}

// Room is asked before a body, a frame or a line takes more than SmallBody bytes, with
// the most that it can take. It may wait until there is so much memory. Its error ends
// the read. nil: there is always enough.
type Room func(bytes int) error

// SmallBody is how many bytes are read without asking for room.
const SmallBody = 64 << 10

func (r Room) ask(bytes int) error {
	if r == nil || bytes <= SmallBody {
		return nil
	}
	return r(bytes)
}

// ReadBody reads a request's whole body and unpacks it. A body that is too long is
// refused as soon as so much of it is unpacked.
func ReadBody(r *http.Request, e Encoding, room Room) ([]byte, error) {
	u, err := OpenBody(r)
	if err != nil {
		return nil, err
	}
	defer u.Close()
	limit := e.MaxBody()
	body, err := io.ReadAll(io.LimitReader(u, SmallBody))
	if err != nil || len(body) < SmallBody {
		return body, err
	}
	most, expected := limit, 0
	if r.ContentLength >= 0 && r.Header.Get("Content-Encoding") == "" {
		most = int(min(r.ContentLength, int64(limit)))
		expected = most
	}
	if err := room.ask(most); err != nil {
		return nil, err
	}
	whole := bytes.NewBuffer(body)
	if room != nil { // The memory is granted, so it is taken at once.
		whole.Grow(max(expected-len(body), 0) + bytes.MinRead)
	}
	if _, err = whole.ReadFrom(io.LimitReader(u, int64(limit-len(body))+1)); err == nil && whole.Len() > limit {
		return nil, Errorf(CodeInvalid, "the body is too long: %d bytes are allowed, unpacked", limit)
	}
	return whole.Bytes(), err
}

// OpenBody returns a reader that unpacks a request's body. It must be closed.
func OpenBody(r *http.Request) (io.ReadCloser, error) {
	c, err := requestCompression(r.Header)
	if err != nil {
		return nil, err
	}
	u, err := c.newReader(r.Body)
	if err != nil {
		return nil, unpackError(c, err)
	}
	return &bodyReader{u, c}, nil
}

type bodyReader struct {
	io.ReadCloser
	c Compression
}

func (r *bodyReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	if err != nil && err != io.EOF && r.c != NoCompression { //nolint:errorlint // Only io.EOF itself is the end.
		err = unpackError(r.c, err)
	}
	return n, err
}

func unpackError(c Compression, err error) error {
	if errors.As(err, new(*Error)) { // It is from the request's own reader.
		return err
	}
	return Errorf(CodeBadHeader, "the body cannot be unpacked as %s, which its Content-Encoding names: %v", c, err)
}
