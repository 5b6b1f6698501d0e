package front

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"

	"nova/prod/budget"
	"nova/prod/s2"
)

const (
	// requestSize is what a request costs that sends records, unless it is known to be short:
	// buffers of its connection and of its body, and the records of a small body.
	requestSize = 160 << 10
	// A short batch costs shortSize, and shortCost times its length: an empty record takes two bytes
	// of protobuf, and over a hundred in memory.
	shortSize, shortCost = 16 << 10, 64
	// sessionSize is the same for a session. It may stand idle for hours.
	sessionSize = 32 << 10
	// zstdSize is what unpacking costs besides, where the body is compressed by zstd: its window.
	zstdSize = 2 << 20
	// bodyCost is how many times the length of a long body its records take in memory, while
	// they are decoded.
	bodyCost = 3
	// lastWords is how long clients may still send when the process ends.
	lastWords = 500 * time.Millisecond
)

// sender is a client that sends records. It holds memory while it sends. The body breaks off
// soon after the process begins to end, and when the client is silent while others wait for
// its memory. Either way the client can still be told how far it came.
type sender struct {
	ctx  context.Context // of the loans: it also ends when they are recalled, or the token lapses
	body interface{ Read([]byte) (int, error) }
	interrupter

	bodies *budget.Pool
	base   *budget.Loan // for as long as the request takes
	long   *budget.Loan // for a long body, until its records are appended
	unhook []func() (called bool)
	done   context.CancelFunc
}

// receiveBatch is receive for a single batch, the only request that holds memory while it is forwarded.
func (h *handler) receiveBatch(w http.ResponseWriter, r *http.Request) (*sender, error) {
	size := int64(requestSize)
	if r.ContentLength >= 0 && r.ContentLength < size && r.Header.Get("Content-Encoding") == "" {
		size = min(size, shortSize+shortCost*r.ContentLength)
	}
	if wasForwarded(r) {
		return h.receiveInto(w, r, size, h.Memory.ForwardedRequests, h.Memory.ForwardedBodies)
	}
	return h.receive(w, r, size)
}

// receive begins to take a request's body, as soon as there is memory for it. From then on
// the request's body is the sender.
func (h *handler) receive(w http.ResponseWriter, r *http.Request, size int64) (*sender, error) {
	return h.receiveInto(w, r, size, h.Memory.Requests, h.Memory.Bodies)
}

func (h *handler) receiveInto(w http.ResponseWriter, r *http.Request, size int64, requests, bodies *budget.Pool) (*sender, error) {
	if strings.EqualFold(strings.TrimSpace(r.Header.Get("Content-Encoding")), "zstd") {
		size += zstdSize
	}
	allowed, stop := h.whileAllowed(r, appendOps...)
	ctx, release := budget.Recallable(allowed)
	done := func() { release(); stop() }
	base, err := requests.Borrow(ctx, size, size)
	if err != nil {
		done()
		return nil, s2.Errorf(s2.CodeRateLimited, "too many requests send records at the same time: %v", err)
	}
	s := &sender{ctx: ctx, body: r.Body, interrupter: interrupter{conn: http.NewResponseController(w)}, bodies: bodies, base: base, done: done}
	s.unhook = []func() bool{
		onEnd(h.Ending, func() { _ = s.conn.SetReadDeadline(time.Now().Add(lastWords)) }),
		onEnd(ctx, s.interrupt),
	}
	r.Body = s
	return s, nil
}

// Read reads what the client sends.
func (s *sender) Read(p []byte) (int, error) {
	n, err := s.body.Read(p)
	if n > 0 {
		s.base.Moved()
		s.long.Moved()
	}
	switch {
	case err == nil:
	case !errors.Is(err, os.ErrDeadlineExceeded):
		s.bodyEnded()
		s.unhookAll()
	case lapsed(s.ctx) != nil:
		err = lapsed(s.ctx)
	case errors.Is(context.Cause(s.ctx), budget.ErrRecalled):
		err = s2.Errorf(s2.CodeRateLimited, "the request is cut off: %v: send what is not in again", budget.ErrRecalled)
	default:
		err = errCutShort
	}
	return n, err
}

// unhookAll lets the connection read on without a deadline: the answer may take longer than
// the body, and a deadline that passes ends the whole request.
func (s *sender) unhookAll() {
	for _, forget := range s.unhook {
		if forget() {
			_ = s.conn.SetReadDeadline(time.Time{})
		}
	}
	s.unhook = nil
}

// Close ends what the request holds. It may be called more than once.
func (s *sender) Close() error {
	s.unhookAll()
	s.appended()
	s.base.Return()
	s.done()
	return nil
}

// room waits for the memory of a long body, a frame or a line. It is an s2.Room.
func (s *sender) room(bytes int) error {
	s.appended()
	need := int64(bytes) * bodyCost
	var err error
	if s.long, err = s.bodies.Borrow(s.ctx, need, need); err != nil {
		return s2.Errorf(s2.CodeRateLimited, "too many long requests at the same time: %v", err)
	}
	return nil
}

// appended gives back the memory of the last long body. Whoever took its records counts them
// from now on.
func (s *sender) appended() {
	s.long.Return()
	s.long = nil
}
