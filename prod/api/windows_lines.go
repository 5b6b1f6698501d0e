package api

import (
	"context"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"nova/prod/api/duplex"
	"nova/prod/s2"
)

// pacedBody is a body of lines over HTTP/2 that may wait for its tenant's rate, here or at the stream's leader. What
// the client has sent ahead takes a share of the connection's window meanwhile.
//
// A body whose length shows that it may wait has its share from the start. One without a length may be idle for hours,
// and a connection may have many. So it counts only once bytes have queued up, and not while the server waits for it.
type pacedBody struct {
	from     io.Reader
	windows  *windows
	address  string
	share    int64
	begun    bool        // a read has returned bytes
	queuedAt time.Time   // when one last filled its buffer
	refused  atomic.Bool // at its first bytes

	mu      sync.Mutex
	counted int64
	fixed   bool // reads do not change counted
}

// A body keeps its share for so long after bytes have queued up: more are probably on their way.
const busyFor = 250 * time.Millisecond

var errWindowTaken = &s2.LinesError{Err: s2.Errorf(s2.CodeRateLimited,
	"other long bodies of lines, which are read at their tenants' rates, fill this HTTP/2 connection: try again later, or use another connection")}

// admitToWindow returns a request's body, and what to call at its end. It refuses lines that could take the rest of
// their connection's window. After the first line it would be too late: a client that tries again would repeat lines.
func (h *handler) admitToWindow(r *http.Request, q *request) (_ io.Reader, done func(), err error) {
	length := r.ContentLength
	if unpackingSize(r) > 0 {
		length = -1
	}
	if r.ProtoMajor != 2 || q.media == s2.Session || hasShortLines(r) || !h.Tenants.MayPace(q.rights.Tenant, length) {
		return r.Body, func() {}, nil
	}
	b := &pacedBody{from: r.Body, windows: &h.windows, address: r.RemoteAddr, share: streamWindow}
	if r.ContentLength >= 0 {
		b.share = min(b.share, r.ContentLength)
		b.counted, b.fixed = b.share, true
	}
	others := h.windows.add(b.address, b.counted) - b.counted
	if others+b.share > connectionWindow-spareWindow {
		b.release()
		return nil, nil, errWindowTaken
	}
	return b, b.release, nil
}

func (b *pacedBody) Read(p []byte) (int, error) {
	busy, cancel := context.WithDeadline(context.Background(), b.queuedAt.Add(busyFor))
	defer cancel()
	forget := duplex.OnEnd(busy, func() { b.count(0) })
	n, err := b.from.Read(p)
	forget()
	if n == len(p) {
		b.queuedAt = time.Now()
	}
	if err != nil {
		b.release()
	} else if !b.queuedAt.IsZero() && !b.count(b.share) && !b.begun {
		b.release()
		b.refused.Store(true)
		return 0, errWindowTaken.Err
	}
	b.begun = b.begun || n > 0
	return n, err
}

// isRefused reports whether a body of admitToWindow has ended before its first byte, for lack of room.
func isRefused(body io.Reader) bool {
	b, ok := body.(*pacedBody)
	return ok && b.refused.Load()
}

// count sets what the body takes of the window, and reports whether that leaves the spare part free.
func (b *pacedBody) count(bytes int64) (fits bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fixed || bytes == b.counted {
		return true
	}
	sum := b.windows.add(b.address, bytes-b.counted)
	b.counted = bytes
	return sum <= connectionWindow-spareWindow
}

func (b *pacedBody) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.windows.add(b.address, -b.counted)
	b.counted, b.fixed = 0, true
}
