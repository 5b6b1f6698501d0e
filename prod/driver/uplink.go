package driver

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"nova/core"
)

// The window of an uplink at first, and at least.
const firstWindow, leastWindow = 32 << 20, 1 << 20

// uplink bounds the bytes that rewrites upload to a store at once. Each upload has only Dials.Service, so on a slow
// link many would time each other out, and be sent again and again. The window doubles with each round of uploads
// that need little of their time, and is halved by each that needs most of it. One upload is always admitted.
type uplink struct {
	mu      sync.Mutex
	window  int64 // 0: firstWindow
	flying  int64
	waiting []*upload // in the order of their arrival
}

type upload struct {
	bytes    int64
	admitted chan struct{}
}

// sendOverUplink sends the body of a rewrite once the link has room for it. An upload that has waited until
// its NotAfter is not sent.
func (d *Driver) sendOverUplink(ctx context.Context, s *boundedStore, op *core.Op, body *preparedBody) core.Reply {
	u := s.uplink.enqueue(core.BodySize(op.Body))
	defer s.uplink.remove(u)
	select {
	case <-u.admitted:
	case <-ctx.Done():
		return unknown
	}
	if refusal, inTime := d.payForWrite(ctx, op, (*Budget)(nil).Wait, 0); !inTime {
		return refusal
	}
	if isSmallUpload(u.bytes) {
		d.smallUploads.begin()
		defer d.smallUploads.end()
	}
	began := time.Now()
	body.sentAt = began
	reply := d.sendIntact(ctx, s, op, body)
	switch {
	case time.Since(body.sentAt) > d.serviceTime()*3/4:
		s.uplink.narrow()
	case time.Since(began) < d.serviceTime()/3 && reply.Outcome == core.OK:
		s.uplink.widen(u.bytes)
	}
	return reply
}

func (l *uplink) enqueue(bytes int64) *upload {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := &upload{bytes, make(chan struct{})}
	l.window, l.waiting = cmp.Or(l.window, firstWindow), append(l.waiting, u)
	l.admit()
	return u
}

// remove ends an upload, or its wait.
func (l *uplink) remove(u *upload) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.waiting, u); i >= 0 {
		l.waiting = slices.Delete(l.waiting, i, i+1)
	} else {
		l.flying -= u.bytes
	}
	l.admit()
}

// admit lets the uploads begin that fit. l.mu is held.
func (l *uplink) admit() {
	for len(l.waiting) > 0 && (l.flying == 0 || l.flying+l.waiting[0].bytes <= l.window) {
		close(l.waiting[0].admitted)
		l.flying, l.waiting = l.flying+l.waiting[0].bytes, l.waiting[1:]
	}
}

func (l *uplink) narrow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.window = max(min(l.window, l.flying)/2, leastWindow)
}

// widen follows a fast upload. That says nothing of a window which is not full.
func (l *uplink) widen(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) > 0 {
		l.window = max(l.window, bytes) + bytes
	}
}
