package api

import (
	"errors"
	"io"
	"net/http"

	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// withStreamForBody is withStream for lines or a session. It creates a stream only once it has seen the
// first batch, except for a session of unknown length: that client may wait for the answer first.
func (h *handler) withStreamForBody(w http.ResponseWriter, r *http.Request, q request, serve func(Stream) error) error {
	q.Unread = r.ContentLength > 0 || r.ContentLength < 0 && q.media != s2.Session
	if err := h.withStream(w, r, q, serve); !errors.Is(err, resolve.ErrUnread) {
		return err
	}
	first, err := h.peekBatch(w, r, q.media)
	if first != nil {
		err = h.authorizeBatch(r, q.At, first)
	}
	if err != nil && q.media != s2.Session {
		err = &s2.LinesError{Err: err}
	}
	if err != nil {
		return err
	}
	q.Unread, q.Batch = false, first
	return h.withStream(w, r, q, serve)
}

// maxPeek bounds the bytes that peekBatch keeps.
const maxPeek = 2 * s2.SmallBody

// peekBatch returns the first batch of a body, and leaves the body to be read from its start. It
// returns nil if the body has no batch within maxPeek bytes.
func (h *handler) peekBatch(w http.ResponseWriter, r *http.Request, m s2.Media) (*s2.AppendInput, error) {
	peek, body := *r, &peekedBody{ReadCloser: r.Body}
	peek.Body, r.Body = io.NopCloser(body), body
	defer body.rewind()
	receive := h.receiveLines
	if m == s2.Session {
		receive = h.receiveSession
	}
	from, err := receive(w, &peek, linesSize+maxPeek)
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }() // It never fails.
	first, err := readFirstBatch(&peek, m, from)
	if errors.Is(err, io.EOF) || err != nil && body.exceeded {
		return nil, nil
	}
	return first, err
}

// peekedBody is a body whose beginning is read twice.
type peekedBody struct {
	io.ReadCloser
	seen     []byte
	err      error // follows seen: net/http reports only once that a body is cut off
	rewound  bool
	exceeded bool // more than maxPeek bytes were asked for before the rewind
}

func (b *peekedBody) rewind() { b.rewound = true }

func (b *peekedBody) Read(p []byte) (n int, _ error) {
	if !b.rewound {
		if len(b.seen) == maxPeek {
			b.exceeded = true
			return 0, io.ErrShortBuffer // At io.EOF, part of a line would count as the last one.
		}
		p = p[:min(len(p), maxPeek-len(b.seen))]
	}
	if b.rewound && len(b.seen) > 0 {
		n = copy(p, b.seen)
		b.seen = b.seen[n:]
		if len(b.seen) > 0 {
			return n, nil
		}
		b.seen = nil
	} else if b.err == nil {
		n, b.err = b.ReadCloser.Read(p)
	}
	if !b.rewound {
		b.seen = append(b.seen, p[:n]...)
	}
	return n, b.err
}

func readFirstBatch(r *http.Request, m s2.Media, from *sender) (*s2.AppendInput, error) {
	body, err := s2.OpenBody(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // Nothing was written.
	if m != s2.Session {
		first, err := from.readLines(body, r.Header, m).next()
		if len(first.Records) == 0 {
			return nil, err
		}
		return first, nil
	}
	frame, err := from.readFrame(body)
	if err != nil || frame.Status != 0 {
		return nil, err
	}
	first, err := s2.DecodeAppendInput(frame.Body, s2.Encoding{Media: m})
	if err != nil {
		return nil, err
	}
	return &first, nil
}
