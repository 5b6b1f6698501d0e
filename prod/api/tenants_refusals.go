package api

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"nova/internal/retry"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api/duplex"
	"nova/prod/api/forward"
)

const (
	// The refusals of a tenant whose clients do not pause by themselves wait one to two times insistentPause. After
	// equal pauses they would all come back at once.
	insistentPause = 500 * time.Millisecond
	// afterAcks separates a refusal from the last acknowledgement of its session. S2's client for Python 0.13
	// drops a batch that is submitted just as its session ends, and an acknowledgement makes it submit one.
	afterAcks = 100 * time.Millisecond
)

// hold holds a refusal back until another try can succeed, since S2's clients ignore Retry-After and soon give up.
// The request has returned its memory. The time counts from the refusal, so a second hold adds nothing.
func (h *handler) hold(r *http.Request, limit *access.LimitError, atLeast time.Duration) {
	length := time.Duration(min(limit.RetryIn, tenant.LongestHold)) * time.Millisecond
	if limit.Insistent {
		length = max(length, insistentPause+rand.N(insistentPause))
	}
	if left := max(length-time.Since(limit.At), atLeast); left > 0 {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(h.Ending, cancel)()
		_ = retry.Sleep(ctx, left) // The refusal is right at any time.
	}
}

// holdBody is hold for a session or a body of lines that a limit has ended. The leader holds these also
// if they are forwarded: they have no loans at the other server.
func (h *handler) holdBody(w http.ResponseWriter, r *http.Request, out *appendAnswer, refusal error) {
	limit, ok := errors.AsType[*access.LimitError](refusal)
	if !ok || limit.RetryIn == 0 {
		return
	}
	out.body.release()
	freeWindow(w, r, out.body.reader())
	if out.acks > 0 {
		h.hold(r, limit, afterAcks)
	} else {
		h.hold(r, limit, 0)
	}
}

// freeWindow ends the body of an HTTP/2 request, and discards what has arrived. Those bytes would block the other
// requests of the connection during a hold.
func freeWindow(w http.ResponseWriter, r *http.Request, body io.Reader) {
	if r.ProtoMajor == 2 && http.NewResponseController(w).SetReadDeadline(time.Now().Add(-time.Second)) == nil {
		_, _ = io.Copy(io.Discard, body) // It ends with the deadline's error.
	}
}

// paceTenant is delayRefusal for a tenant at its limit, who must not delay the refusals of others. A forwarded
// batch is held by the server that has its memory.
func (h *handler) paceTenant(w http.ResponseWriter, r *http.Request, limit *access.LimitError) {
	if !forward.IsForwarded(r) {
		h.hold(r, limit, 0)
	}
	if limit.Limit == tenant.StoredBytes {
		return
	}
	ms := int64(1000)
	if limit.RetryIn > 0 {
		ms = max(1, int64(limit.RetryIn)-time.Since(limit.At).Milliseconds())
	}
	w.Header().Set("Retry-After", strconv.FormatInt((ms+999)/1000, 10))
	w.Header().Set(forward.RetryAfterMsHeader, strconv.FormatInt(ms, 10))
}

// refuseUnread refuses a request whose body is unread, and discards that for a moment. An HTTP/1 connection
// that ends with unread bytes is reset, and its client would not learn that nothing was done.
func (h *handler) refuseUnread(w http.ResponseWriter, r *http.Request, refusal error) error {
	if r.ContentLength == 0 {
		return refusal
	}
	if r.ProtoMajor > 1 {
		if !duplex.ExpectsContinue(r) { // A read would ask for the body.
			freeWindow(w, r, r.Body)
		}
		return refusal
	}
	duplex.Enable(w, r)
	h.refuse(w, r, refusal)
	if http.NewResponseController(w).SetReadDeadline(time.Now().Add(duplex.LastWords)) == nil {
		_, _ = io.Copy(io.Discard, r.Body) // The connection ends anyway.
	}
	return nil
}
