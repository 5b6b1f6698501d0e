package provider

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// Cause is what an answer says for certain.
type Cause uint8

// The causes. Only the store's own error code gives one, since a proxy's status says nothing of an object.
const (
	Unclear Cause = iota // the request may have been applied
	NoObject
	NoBucket
	Exists
	OutOfRange
	BadChecksum
	Refused // for what the request is, or who sends it
)

// statusClientClosed is what proxies and several stores answer to a request that they have cancelled.
const statusClientClosed = 499

// IsTemporary reports whether a status says that the store has failed, is busy, or has given a request up.
// Whatever code comes with it, a write may still land, and another try may succeed.
func IsTemporary(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests, statusClientClosed:
		return true
	}
	return status >= http.StatusInternalServerError && status != http.StatusNotImplemented
}

// Error is an answer that is not a success.
type Error struct {
	Status  int
	Code    string // the provider's own
	Message string
	Cause   Cause
}

func (e *Error) Error() string { return fmt.Sprintf("%.300q", e.Message) }

// Is reports whether an error is an answer with a cause.
func Is(err error, c Cause) bool {
	answer, ok := errors.AsType[*Error](err)
	return ok && answer.Cause == c
}

// Send sends a request. Its error lacks the query, which may hold a signature.
func Send(via Sender, r *http.Request) (*http.Response, error) {
	r.Header.Set("User-Agent", "nova")
	answer, err := via.Do(r)
	if address, ok := errors.AsType[*url.Error](err); ok {
		address.URL, _, _ = strings.Cut(address.URL, "?")
	}
	return answer, err
}

// maxDocument is more than any page of a listing has.
const maxDocument = 32 << 20

// Document reads and closes a body that is not an object's. That frees its connection.
func Document(answer *http.Response) ([]byte, error) {
	defer func() { _ = answer.Body.Close() }()
	return io.ReadAll(io.LimitReader(answer.Body, maxDocument))
}

// CheckEndpoint returns an endpoint without a final slash, and whether a bearer token may be sent
// to it: over TLS, or within the machine.
func CheckEndpoint(endpoint string) (_ string, private bool, err error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.ContainsAny(endpoint, "?#") {
		return "", false, errors.New("give the store's endpoint as https://HOST or http://HOST:PORT, with at most a path after it")
	}
	return strings.TrimRight(endpoint, "/"), u.Scheme == "https" || u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback(), nil
}
