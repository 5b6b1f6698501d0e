package s2

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"nova/internal/human"
)

// Error is an answer that tells of a failure by a code and a message. Three
// failures have bodies of their own, with what the client needs to go on:
// SeqNumMismatch, FencingTokenMismatch and OutOfRange.
type Error struct {
	Status  int // of HTTP
	Code    Code
	Message string

	// Only Nova's servers send these, and only after release 0.9.
	Lost   *LostRange // with CodeLost: the records at which the read has stopped
	Cipher string     // with CodeBadHeader: the cipher of a stream for which the request has no valid key
}

// LostRange is consecutive records that are permanently lost. Both ends are included.
type LostRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Errorf returns an *Error with the code's status.
func Errorf(code Code, format string, args ...any) error {
	return &Error{Status: statuses[code], Code: code, Message: fmt.Sprintf(format, args...)}
}

// HasCode reports whether err is an *Error with a code.
func HasCode(err error, code Code) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == code
}

func (e *Error) Error() string {
	if e.Code == "" {
		return fmt.Sprintf("%s (status %d)", human.EscapeLine(e.Message), e.Status)
	}
	return fmt.Sprintf("%s (%s, status %d)", human.EscapeLine(e.Message), e.Code, e.Status)
}

// Retryable reports whether the same request may succeed later. S2's clients go
// by the same list.
func (e *Error) Retryable() bool {
	switch e.Status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return e.Code == CodeTransactionConflict
}

// Undecided reports whether an append that was answered so may be in the stream
// all the same, or come in yet. The same holds for any other change.
//
// Only a star's refusal decides that, which is a known code with its status: a
// proxy's error page can replace an acknowledgement by any status. The exceptions
// are those by which a proxy refuses a request's size or rate before it passes it on.
func (e *Error) Undecided() bool {
	switch e.Status {
	case http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusTooManyRequests, http.StatusRequestHeaderFieldsTooLarge:
		return false
	}
	if e.Code == CodeHotServer || e.Code == CodeNotImplemented {
		return false
	}
	return e.Status >= 500 || e.Status != statuses[e.Code]
}

// Undecided reports whether an append that ended with err may be in the stream all the
// same, or come in yet. What is no answer of a server says nothing.
func Undecided(err error) bool {
	var (
		seqNum *SeqNumMismatch
		token  *FencingTokenMismatch
		coded  *Error
	)
	if errors.As(err, &seqNum) || errors.As(err, &token) {
		return false
	}
	return !errors.As(err, &coded) || coded.Undecided()
}

// SeqNumMismatch refuses an append: its first record would not get the sequence
// number that the client expected.
type SeqNumMismatch struct {
	Next uint64 // the sequence number that the next record gets
}

func (e *SeqNumMismatch) Error() string {
	return fmt.Sprintf("the next record gets sequence number %d, not the expected one", e.Next)
}

// FencingTokenMismatch refuses an append: its fencing token is not the stream's.
type FencingTokenMismatch struct {
	Token string // the stream's
}

func (e *FencingTokenMismatch) Error() string {
	return fmt.Sprintf("the stream's fencing token is %q, not the given one", e.Token)
}

// OutOfRange refuses a read that begins where no record is yet.
type OutOfRange struct {
	Tail Position
}

func (e *OutOfRange) Error() string {
	return fmt.Sprintf("the read begins where no record is yet: the next one gets sequence number %d", e.Tail.SeqNum)
}

// errorBody is every JSON body of an error. What is nil is not in it.
type errorBody struct {
	Code                 *Code      `json:"code,omitempty"`
	Message              *string    `json:"message,omitempty"`
	SeqNumMismatch       *uint64    `json:"seq_num_mismatch,omitempty"`
	FencingTokenMismatch *string    `json:"fencing_token_mismatch,omitempty"`
	Start                *Position  `json:"start,omitempty"`
	End                  *Position  `json:"end,omitempty"`
	Tail                 *Position  `json:"tail,omitempty"`
	Records              *uint64    `json:"records,omitempty"`
	Undecided            *uint64    `json:"undecided,omitempty"`
	Lost                 *LostRange `json:"lost,omitempty"`
	Cipher               string     `json:"cipher,omitempty"`
}

// EncodeError returns the status and the JSON body that tell a client of err. An
// error of no type of this package is told as CodeOther.
func EncodeError(err error) (status int, body []byte) {
	status, b := describeError(err)
	var lines *LinesError
	if errors.As(err, &lines) {
		b.Records, b.Undecided = &lines.Done.Records, &lines.Undecided
		if lines.Done.Records > 0 {
			b.Start, b.End, b.Tail = &lines.Done.Start, &lines.Done.End, &lines.Done.Tail
		}
	}
	return status, encodeJSON(b)
}

func describeError(err error) (status int, b errorBody) {
	var (
		seqNum *SeqNumMismatch
		token  *FencingTokenMismatch
		out    *OutOfRange
		coded  *Error
	)
	switch {
	case errors.As(err, &seqNum):
		return http.StatusPreconditionFailed, errorBody{SeqNumMismatch: &seqNum.Next}
	case errors.As(err, &token):
		return http.StatusPreconditionFailed, errorBody{FencingTokenMismatch: &token.Token}
	case errors.As(err, &out):
		return http.StatusRequestedRangeNotSatisfiable, errorBody{Tail: &out.Tail}
	case errors.As(err, &coded):
		return coded.Status, errorBody{Code: &coded.Code, Message: &coded.Message, Lost: coded.Lost, Cipher: coded.Cipher}
	}
	return statuses[CodeOther], errorBody{Code: new(CodeOther), Message: new(err.Error())}
}

// DecodeError returns the error that a status and a body tell of. A body that is
// not one of S2's, such as a proxy's page, becomes the message.
func DecodeError(status int, body []byte) error {
	var b errorBody
	if err := json.Unmarshal(body, &b); err == nil {
		switch {
		case status == http.StatusPreconditionFailed && b.SeqNumMismatch != nil:
			return &SeqNumMismatch{Next: *b.SeqNumMismatch}
		case status == http.StatusPreconditionFailed && b.FencingTokenMismatch != nil:
			return &FencingTokenMismatch{Token: *b.FencingTokenMismatch}
		case status == http.StatusRequestedRangeNotSatisfiable && b.Tail != nil:
			return &OutOfRange{Tail: *b.Tail}
		case b.Code != nil && b.Message != nil:
			return &Error{Status: status, Code: *b.Code, Message: *b.Message, Lost: b.Lost, Cipher: b.Cipher}
		}
	}
	const most = 200 // bytes of a foreign page that are worth showing
	message := strings.ToValidUTF8(string(body[:min(len(body), most)]), "")
	if message = strings.TrimSpace(message); message == "" {
		message = http.StatusText(status)
	}
	return &Error{Status: status, Message: message}
}
