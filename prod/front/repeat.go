package front

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"nova/internal/wait"
	"nova/prod/internal/resolve"
	"nova/prod/s2"
)

// When a stream changes its leader, its requests get hot_server, which means that nothing was done.
// The server that a client has reached hides that. It repeats a single request, and continues a read
// (resume_read.go) or a session of appends (resume_append.go) where the old leader has stopped.
const (
	// repeatFor is how long new tries begin. S2's clients give up after five seconds.
	repeatFor = 4 * time.Second
	// The pause between two tries doubles from the first to the longest.
	firstPause, longestPause = 20 * time.Millisecond, 320 * time.Millisecond
	// tooLate is after how long a client that leaves without an answer counts as a failure.
	tooLate = 3 * time.Second
	// assignedHeader carries resolve.Destination.Assigns.
	assignedHeader = "Nova-Assigned"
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
	assigned := wasForwarded(r) && (r.Header.Get(assignedHeader) != "" || !senderRepeats(r))
	return resolve.Try{Assigned: assigned, Repeated: t.pause > 0, Pins: t.pins}
}

// progressed begins the time for tries again.
func (t *tries) progressed() { t.since, t.pause = time.Now(), 0 }

// await pauses, and reports whether there is another try.
func (t *tries) await(h *handler, r *http.Request) bool {
	if view := h.Roster.View(); h.Ending.Err() != nil && !view.HasOtherServer() {
		return false
	}
	t.pause = min(max(2*t.pause, firstPause), longestPause)
	if wasForwarded(r) || time.Since(t.since)+t.pause > repeatFor {
		return false
	}
	return wait.Sleep(r.Context(), t.pause) == nil
}

// repeating serves a request that has one short answer, and whose body has been read.
func (h *handler) repeating(w http.ResponseWriter, r *http.Request, q request, serve func(openStream) error) error {
	return h.repeat(w, r, func(try resolve.Try) error {
		q.Try = try
		return h.withStream(w, r, q, serve)
	})
}

func (h *handler) repeat(w http.ResponseWriter, r *http.Request, try func(resolve.Try) error) error {
	for t := (tries{}); ; forgetStream(w.Header()) {
		err := try(t.begin(r))
		if !didNothing(err) || !t.await(h, r) {
			h.countOutcome(r.Context(), t.since, err)
			return err
		}
	}
}

// forgetStream removes what a try has put into the header of the answer.
func forgetStream(header http.Header) {
	header.Del(streamIDHeader)
	header.Del(s2.WarningHeader)
}

// didNothing reports whether an error means that another try may succeed, and repeats nothing.
func didNothing(err error) bool {
	lines, ofLines := errors.AsType[*s2.LinesError](err)
	return s2.HasCode(err, s2.CodeHotServer) && (!ofLines || lines.Done.Records+lines.Undecided == 0)
}

// isHandover reports whether an error only sends a request elsewhere. If it is the last try's, the
// server that the client has reached reports it.
func (h *handler) isHandover(r *http.Request, err error) bool {
	return s2.HasCode(err, s2.CodeServerDraining) || didNothing(err) && (senderRepeats(r) || h.Ending.Err() != nil)
}

// logFailureOfTry is logFailure for an error that ends an answer which another try may continue.
func (h *handler) logFailureOfTry(r *http.Request, err error) {
	if status, _ := s2.EncodeError(err); !didNothing(err) {
		h.logFailure(r, status, err)
	}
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

// identify says who forwards a request, to whom, and why.
func (h *handler) identify(out *http.Request, to resolve.Destination) {
	out.Header.Del(assignedHeader)
	h.Roster.Identify(out, to.URL)
	h.Roster.CountForward()
	if to.Assigns {
		out.Header.Set(assignedHeader, "1")
	}
}

// maxRefusal bounds the body of another server's hot_server.
const maxRefusal = 8 << 10

// takeRefusal returns the error of an answer after which the request can be repeated. It leaves any
// other answer as it is.
func (h *handler) takeRefusal(ctx context.Context, answer *http.Response) error {
	if err := h.Roster.CheckAnswer(answer); err != nil {
		return s2.Errorf(s2.CodeHotServer, "%v: ask again", err)
	}
	if answer.StatusCode != http.StatusBadGateway || answer.ContentLength < 0 || answer.ContentLength > maxRefusal {
		return nil
	}
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return err
	}
	_ = answer.Body.Close() // It has been read to its end.
	answer.Body = io.NopCloser(bytes.NewReader(body))
	var lines struct{ Records, Undecided uint64 }
	refusal := s2.DecodeError(answer.StatusCode, body)
	if json.Unmarshal(body, &lines) != nil || lines.Records+lines.Undecided > 0 || !didNothing(refusal) {
		return nil
	}
	if answer.Header.Get(strangerHeader) != "" {
		_ = h.Roster.Refresh(ctx) // Otherwise the next try is refused too.
	}
	if rest := answer.Header.Get(restHeader); rest != "" {
		return &Rest{rest}
	}
	return refusal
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
		c.refusal = append(c.refusal, b[:min(len(b), maxRefusal-len(c.refusal))]...)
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
