package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/via"
	"nova/prod/client/foreign"
	"nova/prod/s2"
)

// success is the response of a star that has done a request. Any other one is an error, whatever its
// status.
type success struct {
	status int      // 0: 200. With 202 and 204 there is no body
	media  s2.Media // of the body
	field  string   // one that a JSON body always has
}

var (
	created      = success{status: http.StatusCreated, field: "created_at"}
	deleted      = success{status: http.StatusAccepted}
	basinConfig  = success{field: "create_stream_on_append"}
	streamConfig = success{field: "retention_policy"}
	hasTail      = success{field: "tail"}
	frames       = success{media: s2.Session}
)

func (s success) matchesHeader(answer *http.Response) bool {
	if answer.StatusCode != max(s.status, http.StatusOK) {
		return false
	}
	return s.isEmpty() || strings.HasPrefix(answer.Header.Get("Content-Type"), s.media.ContentType())
}

func (s success) isEmpty() bool {
	return s.status == http.StatusAccepted || s.status == http.StatusNoContent
}

func (s success) matchesBody(body []byte) bool {
	if s.field == "" {
		return !s.isEmpty() || len(bytes.TrimSpace(body)) == 0
	}
	var fields map[string]json.RawMessage
	return json.Unmarshal(body, &fields) == nil && fields[s.field] != nil
}

// hasSucceeded reports whether a response with the header of a success is one. A proxy can make up an empty response,
// so that counts only with Nova's mark or, as from other servers of S2's API, if a listing confirms it.
func (r *request) hasSucceeded(ctx context.Context, answer *http.Response, body []byte) bool {
	if !r.want.matchesBody(body) {
		return false
	}
	return !r.want.isEmpty() || answer.Header.Get(s2.DoneHeader) != "" || r.isGone(ctx)
}

// lacks reports whether a listing by a whole name, which would begin with that name, succeeds without it.
func lacks[T any](listing iter.Seq2[T, error], exists func(T) bool) bool {
	for first, err := range listing {
		return err == nil && !exists(first)
	}
	return true
}

// failure returns the error of a response that is no success.
func (c *Client) failure(r *request, answer *http.Response, body []byte) error {
	err := s2.DecodeError(answer.StatusCode, body)
	if e, ok := errors.AsType[*s2.Error](err); (ok && isForeign(e.Code, answer)) || answer.StatusCode < http.StatusBadRequest {
		return c.notAStar(answer, body)
	}
	c.route.confirm(r.server, answer)
	return err
}

// isForeign reports whether an error's code is no star's. An unknown one is a gateway's if a proxy has named itself,
// and otherwise that of a later release.
func isForeign(code s2.Code, answer *http.Response) bool {
	status, _ := s2.EncodeError(s2.Errorf(code, ""))
	return code == "" || (status == 0 && namesProxy(answer))
}

// notAStar is an *s2.Error without a code. At an address where a star has answered it is an outage, whatever its
// status: a proxy answers 404 while a restarting server has no route, or shows a page about maintenance.
func (c *Client) notAStar(answer *http.Response, body []byte) error {
	err := &s2.Error{Status: answer.StatusCode, Message: foreign.Describe(answer, body)}
	switch err.Status {
	case http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return err // No wait makes the request shorter.
	}
	if foreign.Rewrites(answer) {
		return err
	}
	mayBeStarting := c.waiting != nil && err.Status == http.StatusNotFound
	if c.route.isConfirmed(answer) || mayBeStarting {
		return outage{err}
	}
	return err
}

// outage is a proxy's own answer, after which the request is tried again.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// follow returns the CheckRedirect of a request. An error page can redirect too, after a star has done the request. So
// a change that meets more redirects than its route is known to have goes on only if it cannot take effect twice, and a
// refusal then decides nothing. The usual number may stem from an outage too, so no refusal of a conditional append
// decides anything after a redirect.
func (c *Client) follow(r *request) func(*http.Request, []*http.Request) error {
	return func(next *http.Request, earlier []*http.Request) error {
		usual := c.route.redirects[r.server].Load()
		mayBeDone := r.method != http.MethodGet && usual != nil && len(earlier) > *usual
		if mayBeDone && !r.repeatable && !r.conditional {
			return http.ErrUseLastResponse
		}
		r.resent = mayBeDone || r.conditional
		return foreign.KeepRequest(next, earlier)
	}
}

// afterRedirect is the error of a request that an earlier star may have done.
type afterRedirect struct{ error }

func (a afterRedirect) Unwrap() error { return a.error }

// isUndecided reports whether a change that has failed may have taken effect.
func isUndecided(err error) bool { return s2.Undecided(err) || errors.As(err, new(afterRedirect)) }

// route is what a client has learned about the way to its stars.
type route struct {
	// redirects has, for each address, the fewest after which a star has answered; nil: none has. The number never
	// rises, because an error page redirects reads too.
	redirects []atomic.Pointer[int]
	// halfDuplex says that an answer has passed a proxy that may hold back a request's body, or stop passing it on
	// once the response has begun. nginx's proxy_pass does one or the other.
	halfDuplex atomic.Bool
	// These two describe the last answer.
	fullDuplex, http2 atomic.Bool

	stalls   atomic.Int64              // consecutive sessions that have stalled, after each of which a single batch passed
	gaveUpAt atomic.Pointer[time.Time] // when stalls last rose to maxStalls or above
}

// After maxStalls, a client opens no session for sessionPause. One stall proves no proxy: a failover causes it too.
const maxStalls, sessionPause = 3, 10 * time.Minute

// namesProxy reports whether a proxy has added its name. A star sets no Server, and its own Via only protects older clients.
func namesProxy(answer *http.Response) bool {
	hops := strings.Join(answer.Header.Values("Via"), ", ")
	return answer.Header.Get("Server") != "" || (hops != "" && hops != via.Value)
}

func declaresFullDuplex(answer *http.Response) bool {
	return answer.Header.Get("Nova-Full-Duplex") == "true"
}

// isProxied reports whether a proxy or a star has marked an answer as one that passes a proxy.
func isProxied(answer *http.Response) bool {
	return answer.Header.Get("Via") != "" || declaresFullDuplex(answer)
}

// learn notes what an answer shows.
func (r *route) learn(answer *http.Response) {
	declared := declaresFullDuplex(answer)
	if (namesProxy(answer) && !declared) || countRedirects(answer) > 0 { // A session cannot follow a redirect.
		r.halfDuplex.Store(true)
	}
	r.fullDuplex.Store(declared)
	r.http2.Store(answer.ProtoMajor == 2)
}

// confirm notes that an answer is a star's.
func (r *route) confirm(server int64, answer *http.Response) {
	fewest := &r.redirects[server]
	for n := countRedirects(answer); ; {
		if old := fewest.Load(); (old != nil && *old <= n) || fewest.CompareAndSwap(old, new(n)) {
			return
		}
	}
}

// isConfirmed reports whether a star has answered at one of the addresses, so that a proxy's answer is an exception. A
// redirect is none where stars have only answered after one.
func (r *route) isConfirmed(answer *http.Response) bool {
	for i := range r.redirects {
		if n := r.redirects[i].Load(); n != nil && (*n == 0 || answer.StatusCode/100 != 3) {
			return true
		}
	}
	return false
}

func countRedirects(answer *http.Response) (n int) {
	for r := answer.Request; r != nil && r.Response != nil; r = r.Response.Request {
		n++
	}
	return n
}

// countStall takes the count from before the stalled session. Concurrent sessions thus count once: one failover stalls
// them all.
func (r *route) countStall(before int64) {
	if r.stalls.CompareAndSwap(before, before+1) && before+1 >= maxStalls {
		r.gaveUpAt.Store(new(time.Now()))
	}
}

func (r *route) passesSessions() bool {
	at := r.gaveUpAt.Load()
	return !r.halfDuplex.Load() && (at == nil || time.Since(*at) > sessionPause)
}

// transmit sends batches in a session or, where that may not pass, the next one in a request of its own.
func (w *Writer) transmit() (err error) {
	route := &w.s.c.route
	if w.stalled || !route.passesSessions() {
		if err = w.appendOne(); err == nil && w.stalled {
			w.stalled = false
			route.countStall(w.stallsBefore)
		}
		return err
	}
	w.stallsBefore = route.stalls.Load()
	r := &request{method: "POST", path: w.s.path() + "/records", basin: w.s.basin, noKey: w.s.noKey, fields: []string{"Content-Type", s2.Session.ContentType()}, want: frames}
	w.stalled, err = w.session(r)
	w.s.c.leaveAfter(w.ctx, r, err)
	if errors.Is(err, errNoEnd) {
		return nil // Every batch of the session is acknowledged.
	}
	mutilated := s2.HasCode(err, s2.CodeBadFrame) || s2.HasCode(err, s2.CodeBadProto)
	if w.stalled && (mutilated || w.isIdle()) && w.ctx.Err() == nil {
		return nil // No batch is undecided, and the next request meets any lasting error again.
	}
	return err
}

// maxProxied is the metered size of a batch that fits, encoded, into nginx's default limit of 1 MiB.
const maxProxied = 768 << 10

// appendOne sends the first batch of the queue in a request of its own.
func (w *Writer) appendOne() error {
	in := w.takeSmall()
	answer, body, err := w.s.c.attempt(w.ctx, w.s.appendRequest(in))
	if err != nil {
		return err
	}
	ack, err := decodeAck(answer, body, in)
	if err == nil {
		w.acked(ack.Start, ack.End)
	}
	return err
}

// takeSmall is take for appendOne: it splits a large batch.
func (w *Writer) takeSmall() *s2.AppendInput {
	w.mu.Lock()
	if p := w.queue[0]; p.size > maxProxied && !p.risk && len(p.in.Records) > 1 {
		n, size := 1, p.in.Records[0].MeteredSize()
		for ; size+p.in.Records[n].MeteredSize() <= maxProxied; n++ {
			size += p.in.Records[n].MeteredSize()
		}
		rest := &piece{in: s2.AppendInput{Records: p.in.Records[n:], FencingToken: w.token, Tag: newTag()}, size: p.size - size}
		p.in.Records, p.size = p.in.Records[:n:n], size
		w.queue = slices.Insert(w.queue, 1, rest)
	}
	w.mu.Unlock()
	return w.take()
}
