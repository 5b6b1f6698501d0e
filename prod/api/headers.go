package api

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"nova/prod/api/forward"
	"nova/prod/s2"
)

// knownHeaders are S2's request headers that Nova reads.
var knownHeaders = []string{"S2-Basin", "S2-Format", "S2-Request-Token", s2.EncryptionKeyHeader, s2.StreamConfigHeader}

// Clients choose the names of headers: so many are logged, and so much of each.
const maxUnknownHeaders, maxHeaderName = 100, 64

// unknownHeaders are the names that have been logged.
type unknownHeaders struct {
	mu     sync.Mutex
	logged map[string]bool
}

// add reports whether a name is to be logged.
func (u *unknownHeaders) add(name string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.logged[name] || len(u.logged) == maxUnknownHeaders {
		return false
	}
	u.logged[strings.Clone(name)] = true
	return true
}

// noteUnknownHeaders tells the operator when clients ask for something by an S2 header that Nova
// ignores. The value stays out of the log: it may be a secret.
func (h *handler) noteUnknownHeaders(r *http.Request) {
	if forward.IsForwarded(r) { // The first star has noted them.
		return
	}
	for name := range r.Header {
		if !strings.HasPrefix(name, "S2-") || slices.Contains(knownHeaders, name) {
			continue
		}
		if h.Headers != nil {
			h.Headers.CountUnknownHeader()
		}
		if name = name[:min(len(name), maxHeaderName)]; h.unknown.add(name) {
			h.Log.Warn("a client sends an S2 header that Nova does not know, and ignores: check whether the client relies on it", "header", name)
		}
	}
}
