package api

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"nova/prod/api/forward"
)

const (
	// A request may always keep replayFree bytes that it has read, and at most replayEach. Beyond
	// replayFree, all requests share replayAll. One that needs more keeps nothing for a while: if its
	// stream moves just then, its client gets hot_server.
	replayFree, replayEach, replayAll = 4 << 10, 4 << 20, 16 << 20
	// replayFrames bounds the frames without an acknowledgement that are counted.
	replayFrames = 4 * maxPending
	// One read from the client takes between these numbers of bytes.
	leastFetch, mostFetch = 2 << 10, 64 << 10
	// frameLengthBytes begin each frame, and count the bytes after them.
	frameLengthBytes = 3
)

// replay is a request's body, which each try reads from the first frame that is not acknowledged. It
// has read deadlines of its own, because a connection cannot be read again once a deadline has passed.
//
//	first ≤ position ≤ first + kept.Len(); another try is possible while first ≤ acknowledged
type replay struct {
	source io.Reader
	shared *atomic.Int64 // the bytes of replayAll in use
	limit  int
	asked  sync.Once // sends 100 Continue, unless a read from the client comes first: net/http sends it then

	mu           sync.Mutex
	changed      sync.Cond
	kept         bytes.Buffer
	charged      int   // to shared
	first        int64 // the offset of kept in the body
	position     int64 // of the present try
	acknowledged int64
	try          int
	fetching     bool
	busy         bool  // the last read from the client has filled its buffer
	err          error // follows kept
	deadline     time.Time
	alarm        *time.Timer
	successor    func() // of the goroutine that is in awaitBytes; nil: none is

	framed         bool    // ends is complete
	ends           []int64 // of the frames that are not acknowledged
	scanned        int64   // the next byte that is part of a frame's length
	length, digits int     // what has come of that length
}

func newReplay(source io.Reader, shared *atomic.Int64, framed bool) *replay {
	b := &replay{source: source, shared: shared, framed: framed, limit: forward.ReplayLines}
	if framed {
		b.limit = replayEach
	}
	b.changed.L = &b.mu
	return b
}

// reader returns the body for the present try.
func (b *replay) reader() io.ReadCloser { return replayReader{b, b.try} }

type replayReader struct {
	body *replay
	try  int
}

func (replayReader) Close() error { return nil }

func (r replayReader) Read(p []byte) (int, error) {
	b := r.body
	b.mu.Lock()
	defer b.mu.Unlock()
	for ; ; b.changed.Wait() {
		switch unread := b.kept.Bytes()[b.position-b.first:]; {
		case r.try != b.try: // A transport may read on after its answer.
			return 0, http.ErrBodyReadAfterClose
		case b.err == nil && !b.deadline.IsZero() && !time.Now().Before(b.deadline):
			return 0, os.ErrDeadlineExceeded
		case len(unread) > 0 || b.err != nil:
			n := copy(p, unread)
			b.position += int64(n)
			b.shrink()
			if n < len(unread) {
				return n, nil
			}
			return n, b.err
		case !b.fetching:
			b.fetching = true
			go func() {
				b.fetch(len(p) > leastFetch)
				b.mu.Unlock()
			}()
		}
	}
}

// awaitBytes waits for the client in the calling goroutine, which spares Read one of its own. No deadline
// can end that wait. So if one is set meanwhile, successor is started to go on in the caller's place,
// and the result is false.
func (r replayReader) awaitBytes(successor func()) bool {
	b := r.body
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.try != b.try || b.fetching || b.err != nil || !b.deadline.IsZero() || b.position < b.first+int64(b.kept.Len()) {
		return true
	}
	b.fetching, b.successor = true, successor
	b.mu.Unlock()
	b.fetch(false)
	goesOn := b.successor != nil
	b.successor = nil
	return goesOn
}

// The buffers of fetch.
var (
	smallFetches  = sync.Pool{New: func() any { return new(make([]byte, leastFetch)) }}
	middleFetches = sync.Pool{New: func() any { return new(make([]byte, pieceSize)) }}
	largeFetches  = sync.Pool{New: func() any { return new(make([]byte, mostFetch)) }}
)

// fetch reads from the client once, and returns with b.mu held. It waits with a small buffer, unless the
// last read has filled one.
func (b *replay) fetch(wanted bool) {
	pool := &smallFetches
	if wanted && b.busy {
		pool = &largeFetches
	} else if b.busy {
		pool = &middleFetches
	}
	buffer := pool.Get().(*[]byte)
	defer pool.Put(buffer)
	b.asked.Do(func() {})
	n, err := b.source.Read(*buffer)
	b.mu.Lock()
	b.kept.Write((*buffer)[:n])
	b.err, b.fetching, b.busy = err, false, n == len(*buffer)
	b.findFrames()
	b.changed.Broadcast()
}

func (b *replay) findFrames() {
	for b.framed && b.scanned < b.first+int64(b.kept.Len()) {
		b.length = b.length<<8 | int(b.kept.Bytes()[b.scanned-b.first])
		b.scanned++
		b.digits++
		if b.digits == frameLengthBytes {
			b.scanned += int64(b.length)
			b.ends, b.length, b.digits = append(b.ends, b.scanned), 0, 0
			b.framed = len(b.ends) < replayFrames
		}
	}
}

// shrink drops what no try needs, and what has been read if that is too much to keep.
func (b *replay) shrink() {
	b.dropBefore(min(b.acknowledged, b.position))
	if b.limit == 0 || b.kept.Len() > b.limit || b.charged > 0 && b.shared.Load() > replayAll {
		b.dropBefore(b.position)
		if !b.framed {
			b.limit = 0
		}
	}
}

func (b *replay) dropBefore(offset int64) {
	if offset > b.first {
		b.kept.Next(int(offset - b.first))
		b.first = offset
	}
	// A session with a whole frame on its way would soon need its buffer again.
	spare := len(b.ends) == 0 || b.ends[0] > b.first+int64(b.kept.Len()) || b.limit == 0 || b.shared.Load() > replayAll
	if spare && b.kept.Cap() > replayFree+4*b.kept.Len() {
		b.kept = *bytes.NewBuffer(bytes.Clone(b.kept.Bytes()))
	}
	charge := max(b.kept.Cap()-replayFree, 0)
	if charge != b.charged {
		b.shared.Add(int64(charge - b.charged))
		b.charged = charge
	}
}

// acknowledge notes that the next n frames are appended.
func (b *replay) acknowledge(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.ends) < n { // Where they end is not known.
		b.acknowledged, b.ends, b.limit = -1, nil, 0
	} else if n > 0 {
		b.acknowledged, b.ends = b.ends[n-1], b.ends[n:]
	}
	b.shrink()
}

// rewind ends a try, and reports whether another can have all that is not acknowledged.
func (b *replay) rewind() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.try++
	b.deadline = time.Time{}
	b.changed.Broadcast()
	if b.first != b.acknowledged {
		return false
	}
	b.position = b.first
	return true
}

func (b *replay) setDeadline(t time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deadline = t
	if b.alarm != nil {
		b.alarm.Stop()
	}
	if !t.IsZero() {
		if b.successor != nil {
			go b.successor()
			b.successor = nil
		}
		b.alarm = time.AfterFunc(time.Until(t), func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.changed.Broadcast()
		})
	}
}

// isUnread reports whether no byte has come from the client yet.
func (b *replay) isUnread() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.first == 0 && b.kept.Len() == 0
}

// release drops what is kept, and keeps nothing from now on. No try may follow.
func (b *replay) release() {
	b.rewind()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit, b.position = 0, b.first+int64(b.kept.Len())
	b.shrink()
}

// discardFor drops what the client sends, until its body ends or a time has passed.
func (b *replay) discardFor(d time.Duration) {
	b.release()
	b.setDeadline(time.Now().Add(d))
	_, _ = io.Copy(io.Discard, b.reader()) // No try follows.
}

// awaitMore returns when the client sends something after discardFor, or a time has passed.
func (b *replay) awaitMore(d time.Duration) {
	b.setDeadline(time.Now().Add(d))
	_, _ = b.reader().Read(make([]byte, 1))
}

// close ends the reading, and returns the memory.
func (b *replay) close(conn *http.ResponseController) {
	b.rewind()
	b.setDeadline(time.Time{})
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil && conn.SetReadDeadline(time.Now()) == nil {
		for b.fetching {
			b.changed.Wait()
		}
	}
	b.shared.Add(int64(-b.charged))
}
