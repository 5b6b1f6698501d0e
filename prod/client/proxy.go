package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nova/prod/internal/foreign"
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

// failure returns the error of a response that is no success.
func (c *Client) failure(answer *http.Response, body []byte) error {
	err := s2.DecodeError(answer.StatusCode, body)
	if e, ok := errors.AsType[*s2.Error](err); (ok && e.Code == "") || answer.StatusCode < http.StatusBadRequest {
		return c.notAStar(answer, body)
	}
	c.route.confirm(answer)
	return err
}

// notAStar is an *s2.Error without a code. At an address where a star has answered it is an outage, whatever its
// status: a proxy answers 404 while a restarting server has no route, or shows a page about maintenance.
func (c *Client) notAStar(answer *http.Response, body []byte) error {
	err := &s2.Error{Status: answer.StatusCode, Message: foreign.Describe(answer, body)}
	switch err.Status {
	case http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return err // No wait makes the request shorter.
	}
	mayBeStarting := c.waiting != nil && err.Status == http.StatusNotFound
	if c.route.confirmed.Load() || mayBeStarting {
		return outage{err}
	}
	return err
}

// outage is a proxy's own answer, after which the request is tried again.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// route is what a client has learned about the way to its stars.
type route struct {
	confirmed atomic.Bool // a star itself has answered at one of the addresses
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

// learn notes what an answer shows. A star sets neither Server nor, without a proxy, Via.
func (r *route) learn(answer *http.Response) {
	named := answer.Header.Get("Server") != "" || answer.Header.Get("Via") != ""
	declared := answer.Header.Get("Nova-Full-Duplex") == "true"
	if (named && !declared) || isRedirected(answer) { // A session cannot follow a redirect.
		r.halfDuplex.Store(true)
	}
	r.fullDuplex.Store(declared)
	r.http2.Store(answer.ProtoMajor == 2)
}

// confirm notes that an answer is a star's.
func (r *route) confirm(answer *http.Response) {
	if !isRedirected(answer) {
		r.confirmed.Store(true)
	}
}

func isRedirected(answer *http.Response) bool {
	return answer.Request != nil && answer.Request.Response != nil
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
	server := w.s.c.turn.Load()
	w.stalled, err = w.session()
	if errors.Is(err, errNoHeader) { // The server may be frozen.
		w.s.c.turn.CompareAndSwap(server, server+1)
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
		rest := &piece{in: s2.AppendInput{Records: p.in.Records[n:], FencingToken: w.token}, size: p.size - size}
		p.in.Records, p.size = p.in.Records[:n:n], size
		w.queue = slices.Insert(w.queue, 1, rest)
	}
	w.mu.Unlock()
	return w.take()
}
