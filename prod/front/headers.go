package front

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"nova/prod/s2"
)

type streamConfigKey struct{}

// NewStreamConfig returns the configuration that the client wants for a stream, should Service.Open
// create it with this context. What it leaves out comes from the basin's defaults.
func NewStreamConfig(ctx context.Context) s2.StreamConfig {
	c, _ := ctx.Value(streamConfigKey{}).(s2.StreamConfig)
	return c
}

type hasKeyKey struct{}

// HasKey reports whether the request that opens a stream with this context has an encryption key.
func HasKey(ctx context.Context) bool { return ctx.Value(hasKeyKey{}) != nil }

// withRecordHeaders checks the headers of an append or a read, as far as that does not depend on its
// stream. It returns the request with which to open the stream.
func withRecordHeaders(r *http.Request, at Address, rights Rights) (*http.Request, error) {
	if _, err := s2.RequestKey(r.Header, ""); err != nil {
		return r, err
	}
	if r.Header.Get(s2.EncryptionKeyHeader) != "" {
		r = r.WithContext(context.WithValue(r.Context(), hasKeyKey{}, true))
	}
	return withStreamConfig(r, at, rights)
}

type configIgnoredKey struct{}

// withStreamConfig ignores the configuration of a sender who may neither append nor create: a
// reader must not decide how long a producer's records are kept.
func withStreamConfig(r *http.Request, at Address, rights Rights) (*http.Request, error) {
	c, err := s2.RequestStreamConfig(r.Header)
	if c == nil || err != nil {
		return r, err
	}
	if rights.Check(at.Basin, at.Stream, s2.OpAppend, s2.OpCreateStream) != nil {
		return r.WithContext(context.WithValue(r.Context(), configIgnoredKey{}, true)), nil
	}
	return r.WithContext(context.WithValue(r.Context(), streamConfigKey{}, *c)), nil
}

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
	if wasForwarded(r) { // The first star has noted them.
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
