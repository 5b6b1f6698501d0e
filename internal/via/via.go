// Package via tells a client that its request has passed an HTTP proxy.
package via

import "net/http"

// Value is the Via that a star sets. Clients tell it from a proxy's own, so it must not change.
const Value = "1.1 proxy"

// Mark adds Via to the answer to a request that a proxy has forwarded. Nova's clients up to release 0.11 then open no
// append session, unless the proxy says that it passes them. Those of 0.10 and older have no other protection from a
// proxy that does not name itself, and drops a part of the request when the response begins.
func Mark(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != "" {
		w.Header().Set("Via", Value)
	}
}
