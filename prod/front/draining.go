package front

import (
	"net/http"

	"nova/prod/front/internal/forward"
	"nova/prod/s2"
)

// A read ends with one of these when the process ends.
var (
	errClosing       = s2.Errorf(s2.CodeServerDraining, "this star is closing: ask another")
	errLeaderClosing = s2.Errorf(s2.CodeUnavailable, "the star that serves the stream is closing: ask again")
)

// advisesReconnect reports whether a request's client should give up its connection. That of a
// forwarded request is connected to another star. If it closed that connection, it could cut off the
// requests that it has just moved there.
func (h *handler) advisesReconnect(r *http.Request) bool {
	return h.Ending.Err() != nil && !forward.IsForwarded(r)
}
