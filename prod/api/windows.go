package api

import (
	"sync"
	"time"

	"nova/prod/budget"
)

const (
	// An HTTP/2 client may send so much ahead of what is read. Every connection can hold it, so it is
	// not more than a link of some length needs.
	connectionWindow, streamWindow = 4*streamWindow + spareWindow, 512 << 10
	// spareWindow is what the four bodies of lines that a tenant may have waiting leave to other requests.
	spareWindow = 128 << 10
	// windowWait is how long an upload may wait while it blocks the other requests of its connection.
	windowWait = time.Second
)

// windows counts, for each HTTP/2 connection, the bytes of its window that are taken by uploads
// which wait for memory or for their tenant's rate. Once they take all of it, no other request of the
// connection can send a body.
type windows struct {
	mu     sync.Mutex
	unread map[string]int64 // by the client's address
}

// pause notes that an upload with so many bytes to come is not read. It returns how long that may last.
func (w *windows) pause(address string, rest int64) (limit time.Duration, resumed func()) {
	if w == nil {
		return budget.MaxWait, func() {}
	}
	limit, rest = budget.MaxWait, min(rest, streamWindow)
	if w.add(address, rest) > connectionWindow-streamWindow {
		limit = windowWait
	}
	return limit, func() { w.add(address, -rest) }
}

func (w *windows) add(address string, n int64) (sum int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unread == nil {
		w.unread = map[string]int64{}
	}
	w.unread[address] += n
	if sum = w.unread[address]; sum == 0 {
		delete(w.unread, address)
	}
	return sum
}
