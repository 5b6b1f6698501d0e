package api

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/budget"
	"nova/prod/s2"
)

const (
	// sessionSize is what a session costs beside its connection. It may be idle for hours.
	sessionSize = 16 << 10
	// linesSize is the same for a body of lines: its buffer, and the records of one batch.
	linesSize = 160 << 10
	// shortLines is the length up to which that buffer is nearly all.
	shortLines = 16 << 10
	// sessionWait is how long either waits for its memory, which others may keep for hours.
	sessionWait = 300 * time.Millisecond
	// unpackSize is what unpacking a small body costs besides, and zstdSize the same with zstd's window.
	// A compressed batch is thus no small request, since it may have to wait for much more.
	unpackSize, zstdSize = bodyCost * s2.SmallBody, 2 << 20
	// leastMove is how many bytes a client must send so as not to count as silent.
	leastMove = 4 << 10
)

// sender is a client that sends records. It holds memory while it sends. The body breaks off
// soon after the process begins to end, and when the client is silent while others wait for
// its memory. Either way the client can still be told how far it came.
type sender struct {
	ctx  context.Context // of the loans: it also ends when they are recalled, or the token lapses
	body interface{ Read([]byte) (int, error) }
	duplex.Interrupter

	requests, bodies *budget.Pool
	decoders         chan struct{} // see handler
	windows          *windows      // nil unless the connection is HTTP/2
	address          string        // of the client's connection

	base     *budget.Reservation // of a session or of lines, for as long as the request takes
	arriving *budget.Reservation // of bodies: the bytes that have come of a body, a frame or a long line
	decoding *budget.Reservation // of requests: a whole batch, until it is appended
	unmoved  int                 // bytes since the last move

	unhook []func() (called bool)
	done   context.CancelFunc
}

// receiveSession is receiveLong for an append session.
func (h *handler) receiveSession(w http.ResponseWriter, r *http.Request, size int64) (*sender, error) {
	return h.receiveLong(w, r, size, sessionWait)
}

// receiveLong is receive for a request that may go on for hours, and holds size bytes meanwhile. limit
// bounds its wait for them.
func (h *handler) receiveLong(w http.ResponseWriter, r *http.Request, size int64, limit time.Duration) (*sender, error) {
	s := h.receive(w, r)
	var err error
	if s.base, err = h.Memory.Sessions.BorrowSmall(budget.Within(s.ctx, limit), size+unpackingSize(r)); err != nil {
		_ = s.Close() // It never fails.
		return nil, refusedFor("memory for more sessions", err)
	}
	return s, nil
}

// receiveLines is receiveLong, unless the body is short. That is a small upload, and no session.
func (h *handler) receiveLines(w http.ResponseWriter, r *http.Request, size int64) (*sender, error) {
	switch {
	case r.ContentLength < 0:
		return h.receiveSession(w, r, size)
	case !hasShortLines(r):
		return h.receiveLong(w, r, size, budget.MaxWait) // Such bodies end, so a burst of them can take turns.
	}
	s := h.receive(w, r)
	var err error
	if s.base, err = s.bodies.BorrowSmall(s.ctx, s2.SmallBody); err != nil {
		_ = s.Close() // It never fails.
		return nil, refusedFor("memory for uploads", err)
	}
	return s, nil
}

func hasShortLines(r *http.Request) bool {
	return r.ContentLength >= 0 && r.ContentLength <= shortLines && r.Header.Get("Content-Encoding") == ""
}

func unpackingSize(r *http.Request) int64 {
	switch strings.ToLower(strings.TrimSpace(r.Header.Get("Content-Encoding"))) {
	case "", "identity":
		return 0
	case "zstd":
		return zstdSize
	}
	return unpackSize
}

// receiveBatch is receive for a single batch. A short, uncompressed one holds next to no memory, so
// only the end of the process breaks it off.
func (h *handler) receiveBatch(w http.ResponseWriter, r *http.Request) *sender {
	if r.ContentLength < 0 || r.ContentLength >= firstPiece || unpackingSize(r) > 0 {
		return h.receive(w, r)
	}
	return h.newSender(budget.Within(r.Context(), budget.MaxWait), w, r)
}

// receive begins to take a request's body. From then on the request's body is the sender.
func (h *handler) receive(w http.ResponseWriter, r *http.Request) *sender {
	allowed, stop := h.whileAllowed(r, appendOps...)
	ctx, release := budget.Recallable(budget.Within(allowed, budget.MaxWait))
	s := h.newSender(ctx, w, r)
	s.unhook = append(s.unhook, duplex.OnEnd(ctx, s.Interrupt))
	s.done = func() { release(); stop() }
	return s
}

func (h *handler) newSender(ctx context.Context, w http.ResponseWriter, r *http.Request) *sender {
	s := &sender{
		ctx: ctx, body: r.Body, Interrupter: duplex.Interrupter{Conn: http.NewResponseController(w)},
		requests: h.Memory.Requests, bodies: h.Memory.Bodies, decoders: h.decoders, done: func() {},
	}
	if r.ProtoMajor == 2 {
		s.windows, s.address = &h.windows, r.RemoteAddr
	}
	s.unhook = []func() bool{duplex.OnEnd(h.Ending, func() { _ = s.Conn.SetReadDeadline(time.Now().Add(duplex.LastWords)) })}
	r.Body = s
	return s
}

// Read reads what the client sends.
func (s *sender) Read(p []byte) (int, error) {
	n, err := s.body.Read(p)
	s.unmoved += n
	if s.unmoved >= leastMove {
		s.unmoved = 0
		budget.Moved(s.ctx)
	}
	switch {
	case err == nil:
	case !errors.Is(err, os.ErrDeadlineExceeded):
		s.BodyEnded()
		s.unhookAll()
	default:
		err = s.interruption()
	}
	return n, err
}

// interruption returns why the body is broken off.
func (s *sender) interruption() error {
	switch {
	case lapsed(s.ctx) != nil:
		return lapsed(s.ctx)
	case errors.Is(context.Cause(s.ctx), budget.ErrRecalled):
		return recalled{s2.Errorf(s2.CodeRateLimited, "the request is cut off: %v: send the records that are not acknowledged again", budget.ErrRecalled)}
	}
	return duplex.ErrCutShort
}

// unhookAll lets the connection read on without a deadline: the answer may take longer than
// the body, and a deadline that passes ends the whole request.
func (s *sender) unhookAll() {
	for _, forget := range s.unhook {
		if forget() {
			_ = s.Conn.SetReadDeadline(time.Time{})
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

// appended gives back the memory of the last batch. Whoever took its records counts them
// from now on.
func (s *sender) appended() {
	s.arriving.Return()
	s.decoding.Return()
	s.arriving, s.decoding = nil, nil
	budget.AwaitsStore(s.ctx, false)
}
