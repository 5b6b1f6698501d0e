package api

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"nova/internal/retry"
	"nova/prod/api/forward"
	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// When a stream changes its leader, its requests get hot_server, which means that nothing was done.
// The server that a client has reached hides that. It repeats a single request, and continues a read
// (resume_read.go) or a session of appends (resume_append.go) where the old leader has stopped.
const (
	// The pause between two tries doubles from the first to the longest.
	firstPause, longestPause = 20 * time.Millisecond, 320 * time.Millisecond
	// tooLate is after how long a client that leaves without an answer counts as a failure.
	tooLate = 3 * time.Second
)

// tries paces the tries of one request.
type tries struct {
	since time.Time // of the request, or of its last progress
	pause time.Duration
	pins  bool // see resolve.Try
}

// begin returns the facts of the next try.
func (t *tries) begin(r *http.Request) resolve.Try {
	if t.since.IsZero() {
		t.since = time.Now()
	}
	return resolve.Try{Assigned: forward.IsAssigned(r), Repeated: t.pause > 0, Pins: t.pins}
}

// progressed begins the time for tries again.
func (t *tries) progressed() { t.since, t.pause = time.Now(), 0 }

// await pauses, and reports whether there is another try.
func (t *tries) await(h *handler, r *http.Request) bool {
	if view := h.Roster.View(); h.Ending.Err() != nil && !view.HasOtherServer() {
		return false
	}
	t.pause = min(max(2*t.pause, firstPause), longestPause)
	if forward.IsForwarded(r) || time.Since(t.since)+t.pause > forward.RepeatFor {
		return false
	}
	return retry.Sleep(r.Context(), t.pause) == nil
}

// repeating makes the tries of a request that has one short answer, and whose body has been read.
func (h *handler) repeating(w http.ResponseWriter, r *http.Request, q request, serve func(Stream) error) error {
	for t := (tries{}); ; forgetStream(w.Header()) {
		q.Try = t.begin(r)
		err := h.withStream(w, r, q, serve)
		if !forward.DidNothing(err) || !t.await(h, r) {
			h.countOutcome(r.Context(), t.since, err)
			return err
		}
	}
}

// forgetStream removes what a try has put into the header of the answer.
func forgetStream(header http.Header) {
	header.Del(streamIDHeader)
	header.Del(s2.GenerationHeader)
	header.Del(s2.EpochHeader)
	header.Del(s2.WarningHeader)
}

// countOutcome counts a success, or a client that has waited in vain. logFailure counts the refusals.
func (h *handler) countOutcome(ctx context.Context, began time.Time, err error) {
	switch {
	case err == nil:
		h.Roster.CountServed()
	case ctx.Err() != nil && time.Since(began) >= tooLate:
		h.Roster.CountFailure(fmt.Errorf("the client has left after %v without an answer", time.Since(began).Round(time.Second)))
	}
}

// continued is an answer to which several tries write. Only the first one's header is sent.
type continued struct {
	http.ResponseWriter
	status int         // 0: no header is sent yet
	stream string      // the id of the stream, once it is
	later  http.Header // of the present try, once it is

	refused int // the status of a later try that has failed
	refusal []byte
}

// nextTry forgets the last try.
func (c *continued) nextTry() {
	clear(c.later)
	forgetStream(c.Header())
	c.refused, c.refusal = 0, nil
}

func (c *continued) Header() http.Header {
	if c.status != 0 {
		return c.later
	}
	return c.ResponseWriter.Header()
}

func (c *continued) WriteHeader(status int) {
	switch {
	case c.status == 0:
		if status >= http.StatusOK {
			c.status, c.stream, c.later = status, c.ResponseWriter.Header().Get(streamIDHeader), http.Header{}
		}
		c.ResponseWriter.WriteHeader(status)
	case status > http.StatusOK:
		c.refused = status
	}
}

func (c *continued) Write(b []byte) (int, error) {
	if c.refused != 0 {
		c.refusal = append(c.refusal, b[:min(len(b), forward.MaxRefusal-len(c.refusal))]...)
		return len(b), nil
	}
	return c.ResponseWriter.Write(b)
}

// flows reports whether writes are records or acknowledgements, and not an error's body.
func (c *continued) flows() bool { return c.status == http.StatusOK && c.refused == 0 }

// failure returns the error of a try, also if another server has answered with it.
func (c *continued) failure(returned error) error {
	if c.refused != 0 {
		return s2.DecodeError(c.refused, c.refusal)
	}
	return returned
}

// Unwrap is for http.ResponseController.
func (c *continued) Unwrap() http.ResponseWriter { return c.ResponseWriter }
