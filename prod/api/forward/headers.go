package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"nova/core"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/roster"
	"nova/prod/s2"
)

// assignedHeader carries resolve.Destination.Assigns.
const assignedHeader = "Nova-Assigned"

// StrangerHeader marks a refusal after which the sender should read the roster again.
const StrangerHeader = "Nova-Stranger"

// IsForwarded reports whether another star has sent a request here. Such a request goes no further:
// two stars that take each other for a stream's server would send it to and fro.
func IsForwarded(r *http.Request) bool { return r.Header.Get(roster.SenderHeader) != "" }

// IsAssigned reports whether the sender of a request has chosen this server to lead its stream.
func IsAssigned(r *http.Request) bool {
	return IsForwarded(r) && r.Header.Get(assignedHeader) != ""
}

// MaxRefusal bounds the body of another server's hot_server.
const MaxRefusal = 8 << 10

// takeRefusal returns the error of an answer after which the request can be repeated. It leaves any
// other answer as it is.
func (f *Forwarder) takeRefusal(ctx context.Context, answer *http.Response) (Rest, error) {
	if err := f.Roster.CheckAnswer(answer); err != nil {
		return "", s2.Errorf(s2.CodeHotServer, "%v: ask again", err)
	}
	if answer.StatusCode != http.StatusBadGateway || answer.ContentLength < 0 || answer.ContentLength > MaxRefusal {
		return "", nil
	}
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return "", err
	}
	_ = answer.Body.Close() // It has been read to its end.
	answer.Body = io.NopCloser(bytes.NewReader(body))
	var lines struct{ Records, Undecided uint64 }
	refusal := s2.DecodeError(answer.StatusCode, body)
	if answer.Request.Method == http.MethodHead { // Its refusal has no body, and it can always be repeated.
		refusal = ErrMoved
	} else if json.Unmarshal(body, &lines) != nil || lines.Records+lines.Undecided > 0 || !DidNothing(refusal) {
		return "", nil
	}
	if answer.Header.Get(StrangerHeader) != "" {
		_ = f.Roster.Refresh(ctx) // Otherwise the next try is refused too.
	}
	return Rest(answer.Header.Get(restHeader)), refusal
}

// RetryAfterMsHeader is Retry-After in milliseconds. Only the refusals of tenants have it.
const RetryAfterMsHeader = "Retry-After-Ms"

// takeLimit returns an *access.LimitError for an answer that refuses a tenant for a time. It leaves any
// other answer as it is.
func takeLimit(answer *http.Response) error {
	ms, _ := strconv.ParseInt(answer.Header.Get(RetryAfterMsHeader), 10, 64) // It is 0 without the header.
	if answer.StatusCode != http.StatusTooManyRequests || ms <= 0 || answer.Header.Get("Content-Encoding") != "" {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(answer.Body, MaxRefusal)) // The status alone says that nothing was done.
	refusal := s2.DecodeError(answer.StatusCode, body)
	return &access.LimitError{Refusal: tenant.Refusal{RetryIn: core.Ms(ms)}, At: time.Now(), Answer: refusal, Relayed: true}
}

// DidNothing reports whether an error means that another try may succeed, and repeats nothing.
func DidNothing(err error) bool {
	lines, ofLines := errors.AsType[*s2.LinesError](err)
	return s2.HasCode(err, s2.CodeHotServer) && (!ofLines || lines.Done.Records+lines.Undecided == 0)
}

// ErrMoved is the refusal of a request whose stream has another leader by now.
var ErrMoved = s2.Errorf(s2.CodeHotServer, "the stream has just moved to another server: try again")

// restHeader carries a Rest from a leader to the server that has forwarded the read, if the
// answer has not begun. Clients never see it.
const restHeader = "Nova-Rest"

// Rest is the query for what is left of a read whose stream has moved, or "". It comes with ErrMoved.
type Rest string
