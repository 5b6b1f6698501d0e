package client

import (
	"net/http"
	"strings"

	"nova/prod/s2"
)

// EncryptionKey sends a key with each append and read. Encrypted streams need one. Plain streams refuse data
// records that come with one: see Stream.WithoutKey. A basin's StreamCipher decides which of its new streams are
// encrypted.
func EncryptionKey(key s2.EncryptionKey) Option { return func(c *Client) { c.key = &key } }

// WithoutKey returns the same stream, but its requests do not carry the client's key. With it, a client that has
// a key can append to a plain stream.
func (s *Stream) WithoutKey() *Stream {
	plain := *s
	plain.noKey = true
	return &plain
}

// addKey gives the key only to requests that need it.
func (c *Client) addKey(h http.Header, r *request) {
	if c.key != nil && !r.noKey && strings.HasSuffix(r.path, "/records") {
		h.Set(s2.EncryptionKeyHeader, c.key.Base64())
	}
}
