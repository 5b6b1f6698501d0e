package memstores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Conn is one end of a connection in memory. A write blocks only in a lane that has a capacity.
type Conn struct {
	in, out *lane
	port    int64       // of the caller
	owner   Process     // whose end it is; nil: of a machine that never freezes
	caller  Process     // at the other end of a server's
	loses   func() bool // asked at each write: whether the connection breaks instead; nil: never
}

// lane is one direction of a connection.
type lane struct {
	mu       sync.Mutex
	change   *sync.Cond
	bytes    []byte
	end      error // what a reader gets after the last byte; nil: more may come
	capacity int   // a write waits while more bytes than this are unread; 0: never

	reads, writes deadline
}

// deadline bounds the reads or the writes of a lane.
type deadline struct {
	at    time.Time
	alarm *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (d *deadline) stop() {
	if d.alarm != nil {
		d.alarm.Stop()
	}
}

func newLane() *lane {
	l := &lane{}
	l.change = sync.NewCond(&l.mu)
	return l
}

// connect makes a connection between a process and a server's.
func connect(caller, server Process) (near, far *Conn) {
	there, back := newLane(), newLane()
	return &Conn{in: back, out: there, owner: caller}, &Conn{in: there, out: back, owner: server, caller: caller}
}

// Read takes what has come, or waits for it.
func (w *Conn) Read(p []byte) (int, error) {
	if w.owner != nil && w.in.capacity > 0 {
		// httputil.ReverseProxy flushes from a timer, under the mutex of its writes. That must run before
		// a write blocks: a wait for a mutex stops the bubble's clock.
		time.Sleep(time.Microsecond)
	}
	n, err := w.in.read(p)
	w.thaw()
	return n, err
}

func (w *Conn) thaw() {
	if w.owner != nil {
		w.owner.Thaw()
	}
}

// Write sends.
func (w *Conn) Write(p []byte) (int, error) {
	w.thaw()
	if w.loses != nil && w.loses() {
		w.in.finish(syscall.ECONNRESET)  // First, or the answer to half a request could come back.
		_, _ = w.out.write(p[:len(p)/2]) // Either way the other end never gets the rest.
		w.out.finish(io.ErrUnexpectedEOF)
		return len(p), nil
	}
	return w.out.write(p)
}

// Close ends the connection in good order: what was written is still read.
func (w *Conn) Close() error {
	w.out.finish(io.EOF)
	w.in.finish(net.ErrClosed)
	return nil
}

// BreakOff ends the connection as a cable does that is cut.
func (w *Conn) BreakOff() {
	w.out.finish(syscall.ECONNRESET)
	w.in.finish(syscall.ECONNRESET)
}

func (l *lane) read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch {
		case errors.Is(l.end, net.ErrClosed), errors.Is(l.end, syscall.ECONNRESET):
			return 0, l.end
		case l.reads.passed():
			return 0, os.ErrDeadlineExceeded
		case len(l.bytes) > 0:
			n := copy(p, l.bytes)
			if l.bytes = l.bytes[n:]; len(l.bytes) == 0 {
				l.bytes = nil
			}
			l.change.Broadcast()
			return n, nil
		case l.end != nil:
			return 0, l.end
		}
		l.change.Wait()
	}
}

func (l *lane) write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end != nil {
		return 0, syscall.EPIPE
	}
	l.bytes = append(l.bytes, p...)
	l.change.Broadcast()
	for l.capacity > 0 && len(l.bytes) > l.capacity && l.end == nil {
		if l.writes.passed() {
			return len(p), os.ErrDeadlineExceeded
		}
		l.change.Wait()
	}
	return len(p), nil
}

func (l *lane) finish(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.end == nil || errors.Is(l.end, io.EOF) {
		l.end = why
	}
	l.reads.stop()
	l.writes.stop()
	l.change.Broadcast()
}

func (l *lane) until(d *deadline, t time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d.stop()
	d.at = t
	if wait := time.Until(t); !t.IsZero() && wait > 0 {
		d.alarm = time.AfterFunc(wait, l.change.Broadcast)
	}
	l.change.Broadcast()
}

// SetReadDeadline bounds reads.
func (w *Conn) SetReadDeadline(t time.Time) error { w.in.until(&w.in.reads, t); return nil }

// SetWriteDeadline bounds writes that block.
func (w *Conn) SetWriteDeadline(t time.Time) error { w.out.until(&w.out.writes, t); return nil }

// SetDeadline bounds both.
func (w *Conn) SetDeadline(t time.Time) error {
	return errors.Join(w.SetReadDeadline(t), w.SetWriteDeadline(t))
}

// LocalAddr is a name.
func (w *Conn) LocalAddr() net.Addr { return address("here") }

// RemoteAddr is a name.
func (w *Conn) RemoteAddr() net.Addr { return address(fmt.Sprint("127.0.0.1:", w.port)) }

type address string

func (address) Network() string  { return "memory" }
func (a address) String() string { return string(a) }

// Listener is where a server takes connections in.
type Listener struct {
	server Process
	Loses  func() bool // asked at each write of a connection: whether that breaks instead; nil: never
	Buffer int         // a write to the caller waits while more bytes than this are unread; 0: never
	calls  chan net.Conn
	ports  atomic.Int64
	once   sync.Once
	shut   chan struct{}
}

// NewListener returns a listener of a server, which may be nil.
func NewListener(server Process) *Listener {
	return &Listener{server: server, calls: make(chan net.Conn), shut: make(chan struct{})}
}

// Dial connects a caller, which may be nil, to the server.
func (d *Listener) Dial(ctx context.Context, caller Process) (*Conn, error) {
	near, far := connect(caller, d.server)
	near.loses, far.loses = d.Loses, d.Loses
	far.out.capacity, far.port = d.Buffer, d.ports.Add(1)
	select {
	case <-d.shut:
		return nil, syscall.ECONNREFUSED
	default:
	}
	select {
	case d.calls <- far:
		return near, nil
	case <-d.shut:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// callerKey leads to the Process that has sent a request, or to nil.
type callerKey struct{}

// Serve serves HTTP at a listener until ctx ends.
func Serve(ctx context.Context, at *Listener, h http.Handler) {
	srv := &http.Server{Handler: h, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
	srv.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, callerKey{}, c.(*Conn).caller)
	}
	context.AfterFunc(ctx, func() { _ = srv.Close() })
	_ = srv.Serve(at) // It ends only by Close.
}

// Accept is the next connection.
func (d *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-d.calls:
		return c, nil
	case <-d.shut:
		return nil, net.ErrClosed
	}
}

// Close refuses new connections; those that were made stay.
func (d *Listener) Close() error { d.once.Do(func() { close(d.shut) }); return nil }

// Addr is a name.
func (d *Listener) Addr() net.Addr { return address("door") }
