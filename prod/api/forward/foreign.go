package forward

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"

	"nova/prod/roster"
	"nova/prod/s2"
)

// refuseForeign returns an error for an answer that is not a star's. A proxy between two servers can
// put any page in place of an acknowledgement, and the client would take it for a success or a refusal.
func refuseForeign(answer *http.Response) error {
	named, signed := roster.Signature(answer)
	foreign := false
	switch status := answer.StatusCode; status {
	case http.StatusOK:
		foreign = named && !signed
	case http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusTooManyRequests, http.StatusRequestHeaderFieldsTooLarge:
		// With these a proxy refuses the request itself.
	default:
		foreign = status < http.StatusBadRequest || !isStarsRefusal(answer, named, signed)
	}
	if foreign {
		return fmt.Errorf("a proxy or another program at its address has answered with status %d", answer.StatusCode)
	}
	return nil
}

// isStarsRefusal judges an error by its body, which it leaves to be read again. The signature alone does not
// suffice, since a proxy may keep the headers. Nor is it needed, since a star signs only what it admits.
func isStarsRefusal(answer *http.Response, named, signed bool) bool {
	if answer.Request.Method == http.MethodHead { // It has no body, and is repeated after any 502.
		return signed || !named || answer.StatusCode == http.StatusBadGateway
	}
	if answer.Header.Get("Content-Encoding") != "" {
		return signed
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, MaxRefusal))
	answer.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(body), answer.Body), answer.Body}
	if err != nil {
		return false
	}
	refusal, coded := errors.AsType[*s2.Error](s2.DecodeError(answer.StatusCode, body))
	if !coded { // It is a mismatch, which has a body of its own.
		return true
	}
	statusOfCode, _ := s2.EncodeError(s2.Errorf(refusal.Code, "")) // It is 0 for a code that this release does not know.
	return refusal.Code != "" && (signed || statusOfCode == answer.StatusCode)
}
