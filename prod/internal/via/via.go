// Package via tells a client that its request has passed an HTTP proxy.
package via

import "net/http"

// Mark adds Via to the answer to a request that a proxy has forwarded. Nova's clients then open no append session,
// unless the proxy says that it passes them. Those of release 0.10 and older have no other protection from a proxy
// that does not name itself, and drops a part of the request when the response begins.
func Mark(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != "" {
		w.Header().Set("Via", "1.1 proxy")
	}
}
