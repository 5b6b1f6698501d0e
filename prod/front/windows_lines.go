package front

import (
	"io"
	"net/http"
	"sync"

	"nova/prod/s2"
)

// pacedBody is a body of lines over HTTP/2 that may wait for its tenant's rate, here or at the stream's leader. What
// the client has sent ahead takes a share of the connection's window meanwhile.
//
// A body whose length shows that it may wait has its share from the start. One without a length may be idle for hours,
// and a connection may have many. So it counts only while it is not read, once bytes have queued up.
type pacedBody struct {
	from    io.Reader
	windows *windows
	address string
	share   int64
	queued  bool // a read has filled its buffer

	mu      sync.Mutex
	counted int64
	fixed   bool // reads do not change counted
}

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
	b.count(0)
	n, err := b.from.Read(p)
	b.queued = b.queued || n == len(p)
	if err != nil {
		b.release()
	} else if b.queued {
		b.count(b.share)
	}
	return n, err
}

func (b *pacedBody) count(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.fixed && bytes != b.counted {
		b.windows.add(b.address, bytes-b.counted)
		b.counted = bytes
	}
}

func (b *pacedBody) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.windows.add(b.address, -b.counted)
	b.counted, b.fixed = 0, true
}
