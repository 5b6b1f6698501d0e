// Package forward sends a request to the server that leads its stream, and the answer back. It alone
// knows the headers by which servers continue each other's work.
package forward

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"nova/prod/access"
	"nova/prod/api/duplex"
	"nova/prod/api/resolve"
	"nova/prod/roster"
	"nova/prod/s2"
)

const (
	// RepeatFor is how long new tries of a request begin. S2's clients give up after five seconds.
	RepeatFor = 4 * time.Second
	// ReplayLines is how much of a body of lines can be repeated: only while none is appended.
	ReplayLines = 64 << 10
)

// Forwarder sends requests to other servers.
type Forwarder struct {
	Transport http.RoundTripper
	Roster    *roster.Roster
	Gone      func(ctx context.Context, url string) bool // see api.Peers
	Ending    context.Context                            // see api.Config
	Log       *slog.Logger
}

// NewTransport returns the transport to other stars. By HTTP/1.1 each request has a connection of its
// own: a client that takes nothing does not keep up the others.
func NewTransport() *http.Transport {
	var p http.Protocols
	p.SetHTTP1(true)
	return &http.Transport{
		Protocols:          &p,
		DialContext:        (&net.Dialer{Timeout: time.Second}).DialContext, // Clients give up after some 5 s.
		DisableCompression: true,                                            // The answer goes on as it is.
		IdleConnTimeout:    time.Minute, MaxIdleConnsPerHost: 256,
		ExpectContinueTimeout: RepeatFor,
	}
}

// finalAnswers hides a leader's 100 Continue from the proxy, which would pass it on and clear the
// header of the answer. The proxy listens for it through the request's context.
type finalAnswers struct {
	http.RoundTripper
	ctx context.Context
}

func (f finalAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := f.RoundTripper.RoundTrip(r.WithContext(f.ctx))
	if err == nil {
		answer.Request = r // A program's own transport may leave it out.
	}
	return answer, err
}

// upload is a request's body on its way to another star.
type upload struct {
	io.ReadCloser
	*duplex.Interrupter
	sent atomic.Bool

	// An append session's upload is cut soon after ending is over: the leader sees its end, and
	// acknowledges the whole frames. Other uploads have no ending, since half a line is a record.
	ending context.Context
	cut    atomic.Bool
}

// Close leaves the body open if nothing was sent: this star may serve the request itself.
func (u *upload) Close() error {
	if !u.sent.Load() {
		return nil
	}
	return u.ReadCloser.Close()
}

func (u *upload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if u.ending != nil && errors.Is(err, os.ErrDeadlineExceeded) && u.ending.Err() != nil {
		u.cut.Store(true)
		return n, io.EOF
	}
	if err != nil {
		u.BodyEnded()
	}
	return n, err
}

// download is another star's answer. Its end is also that of the upload: a client that sends
// nothing more is not waited for.
type download struct {
	io.ReadCloser
	upload *upload
}

func (d *download) Close() error {
	d.upload.Interrupt()
	return d.ReadCloser.Close()
}

// sessionOpensWithin bounds the wait for a leader to accept or refuse an append session.
const sessionOpensWithin = 30 * time.Second

// Send sends a request on to another star, and its answer back. body is what has been
// read of the request, unpacked; nil: nothing. It returns no error if that star has answered in full.
func (f *Forwarder) Send(w http.ResponseWriter, r *http.Request, to resolve.Destination, body []byte) (Rest, error) {
	if IsForwarded(r) {
		return "", ErrMoved
	}
	star, err := url.Parse(to.URL)
	if err != nil {
		return "", s2.Errorf(s2.CodeHotServer, "the server that leads the stream has a wrong address: %v", err)
	}
	ctx := r.Context()
	up := &upload{ReadCloser: r.Body, Interrupter: &duplex.Interrupter{Conn: http.NewResponseController(w)}}
	if r.Body == http.NoBody || body != nil {
		up.BodyEnded()
	}
	session := body == nil && isAppendSession(r)
	if session {
		var drained func()
		ctx, drained = duplex.UntilDrained(f.Ending, r)
		defer drained()
		up.ending = f.Ending
		defer duplex.OnEnd(f.Ending, func() { up.InterruptIn(duplex.LastWords) })()
	} else if r.Method == http.MethodPost && body == nil { // Later than a leader that ends too, which reports the progress.
		defer duplex.OnEnd(f.Ending, func() { up.InterruptIn(2 * duplex.LastWords) })()
	}
	ctx, stop := f.whileThere(ctx, to.URL)
	defer stop()
	// net/http reports a cancelled request or a broken connection only once it has stopped reading the
	// body. A session's client may send nothing before it has the answer's header.
	answered := func() bool { return false }
	if session && r.ContentLength < 0 {
		opening, cancel := context.WithTimeout(ctx, sessionOpensWithin)
		defer cancel()
		answered = sync.OnceValue(duplex.OnEnd(opening, up.Interrupt))
		defer answered()
	}
	r = r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteHeaders: func() { up.sent.Store(true) },
	}))
	r.Body = up
	var failed error
	var rest Rest
	proxy := &httputil.ReverseProxy{
		Transport:     finalAnswers{f.Transport, r.Context()},
		FlushInterval: -1, // at once
		ErrorLog:      slog.NewLogLogger(f.Log.Handler(), slog.LevelDebug),
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = star.Scheme, star.Host
			f.Roster.Identify(p.Out, to.URL)
			f.Roster.CountForward()
			askForPieces(p.Out)
			if p.Out.Header.Del(assignedHeader); to.Assigns {
				p.Out.Header.Set(assignedHeader, "1")
			}
			p.Out.Header.Set(access.ClientHeader, r.RemoteAddr)
			p.Out.Header["X-Forwarded-For"] = r.Header["X-Forwarded-For"] // The proxy has removed it.
			p.Out.Header.Del("Expect")
			if r.Method == http.MethodPost && !session && body == nil && (r.ContentLength < 0 || r.ContentLength > ReplayLines) {
				// Long lines cannot be repeated, so they wait until the leader begins to read them.
				p.Out.Header.Set("Expect", "100-continue")
			}
			if session && p.Out.Body != nil {
				p.Out.ContentLength = -1 // It may be cut.
			}
			if body != nil {
				p.Out.Body, p.Out.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
				p.Out.Header.Del("Content-Encoding")
			}
		},
		ModifyResponse: func(answer *http.Response) error {
			answered()
			err := refuseForeign(answer)
			if err != nil {
				return err
			}
			if rest, err = f.takeRefusal(ctx, answer); err != nil {
				return err
			}
			if body != nil { // The caller holds this refusal back, once it has returned the batch's memory.
				if err := takeLimit(answer); err != nil {
					return err
				}
			}
			up.KeepConnection(w.Header())
			takePieces(answer, &rest)
			if session && answer.StatusCode == http.StatusOK {
				answer.Body = &acks{Closer: answer.Body, from: bufio.NewReader(answer.Body), upload: up}
			}
			if answer.Header.Get("Content-Type") == s2.Session.ContentType() {
				answer.Body = &relay{ReadCloser: answer.Body, request: r}
			}
			answer.Body = &download{ReadCloser: answer.Body, upload: up}
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
	}
	proxy.ServeHTTP(w, r)
	switch {
	case rest != "":
		return rest, ErrMoved
	case failed == nil || DidNothing(failed) || errors.As(failed, new(*access.LimitError)):
		return "", failed
	case !up.sent.Load():
		err := s2.Errorf(s2.CodeHotServer, "the server that leads the stream cannot be reached: %v", failed)
		if errors.Is(failed, syscall.ECONNREFUSED) {
			return "", RefusedError{err}
		}
		return "", err
	}
	return "", unanswered(r, failed)
}

// goneEvery is how often a forwarded request checks that its star is still there.
const goneEvery = 500 * time.Millisecond

var errStarGone = errors.New("it has lost its registration")

// whileThere returns a context that ends once the star at a URL is gone. A frozen star keeps its
// connections open, and never answers.
func (f *Forwarder) whileThere(ctx context.Context, url string) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var check func()
	check = func() {
		switch {
		case ctx.Err() != nil:
		case f.Gone(ctx, url):
			cancel(errStarGone)
		default:
			time.AfterFunc(goneEvery, check)
		}
	}
	first := time.AfterFunc(goneEvery, check)
	return ctx, func() { first.Stop(); cancel(nil) }
}

// RefusedError is the error of a request that was not forwarded, because the star refuses connections.
type RefusedError struct{ error }

func (e RefusedError) Unwrap() error { return e.error }
