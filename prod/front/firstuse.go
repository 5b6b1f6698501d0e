package front

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"nova/prod/s2"
)

// intent is what a request will do with the stream that it opens.
// Invariant: a request that a new, empty stream would refuse does not create one.
type intent struct {
	header http.Header
	read   *s2.Read        // nil: it is no read
	batch  *s2.AppendInput // the first one; nil: it is not known, or there is none
	unread bool            // the first batch is yet to be read from the body
	tail   bool            // it asks only for the tail
}

type intentKey struct{}

// errUnread makes openForBody read the first batch. No client sees it.
var errUnread = s2.Errorf(s2.CodeStreamNotFound, "the stream is created only for a valid first batch")

// CheckNewStream returns the refusal that the request which opens a stream with this context would
// get from a new stream of a basin. Service.Open then returns that error, and creates nothing.
func CheckNewStream(ctx context.Context, basin s2.BasinConfig) error {
	in, ok := ctx.Value(intentKey{}).(*intent)
	if !ok {
		return nil
	}
	if id := wantedID(in.header); id != "" {
		return s2.Errorf(s2.CodeStreamNotFound, "the stream with the id %.20q is deleted", id)
	}
	if basin.StreamCipher != nil && !in.tail {
		if _, err := s2.RequestKey(in.header, *basin.StreamCipher); err != nil {
			return err
		}
	}
	switch {
	case in.unread:
		return errUnread
	case in.batch != nil:
		config := NewStreamConfig(ctx)
		if basin.DefaultStreamConfig != nil {
			config = config.Over(*basin.DefaultStreamConfig)
		}
		return checkFirstBatch(in.batch, *config.Over(s2.DefaultStreamConfig()).Timestamping.Mode)
	case in.read != nil && in.read.From != s2.FromTail && in.read.Start > 0 && !in.read.Clamp:
		// A read from 0 may get this status too. There it means "no records yet", and S2 creates the stream.
		return &s2.OutOfRange{}
	}
	return nil
}

func checkFirstBatch(in *s2.AppendInput, mode s2.TimestampingMode) error {
	for i := range in.Records {
		if mode == s2.ClientRequire && in.Records[i].Timestamp == nil {
			return s2.Errorf(s2.CodeInvalid, "record %d has no timestamp: the stream requires one", i)
		}
	}
	switch {
	case in.FencingToken != nil && *in.FencingToken != "":
		return &s2.FencingTokenMismatch{}
	case in.MatchSeqNum != nil && *in.MatchSeqNum != 0:
		return &s2.SeqNumMismatch{}
	}
	return nil
}

// wantedID returns the id in If-Match, or "" if any stream of the name will do. A session that
// goes on at another leader has the id in streamIDHeader, because an append takes no If-Match.
func wantedID(h http.Header) string {
	if id := h.Get(streamIDHeader); id != "" {
		return id
	}
	if id := strings.Trim(h.Get("If-Match"), `"`); id != "*" {
		return id
	}
	return ""
}

// openForBody opens a stream for lines or a session. It creates a stream only once it has seen the
// first batch, except for a session of unknown length: that client may wait for the answer first.
func (h *handler) openForBody(w http.ResponseWriter, r *http.Request, at Address, m s2.Media) (Stream, error) {
	unread := r.ContentLength > 0 || r.ContentLength < 0 && m != s2.Session
	s, err := h.open(w, r, at, ToAppend, intent{unread: unread}, nil)
	if !errors.Is(err, errUnread) {
		return s, err
	}
	first, err := h.peekBatch(w, r, m)
	if first != nil {
		err = h.authorizeBatch(r, at, first)
	}
	if err != nil && m != s2.Session {
		err = &s2.LinesError{Err: err}
	}
	if err != nil {
		return nil, err
	}
	return h.open(w, r, at, ToAppend, intent{batch: first}, nil)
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
