package client

import (
	"net/http"
	"strings"

	"nova/prod/s2"
)

// EncryptionKey sends a key with each append and read. Encrypted streams need one, and plain
// streams ignore it. A basin's StreamCipher decides which of its new streams are encrypted.
func EncryptionKey(key s2.EncryptionKey) Option { return func(c *Client) { c.key = &key } }

// addKey gives the key only to requests that need it.
func (c *Client) addKey(h http.Header, path string) {
	if c.key != nil && strings.HasSuffix(path, "/records") {
		h.Set(s2.EncryptionKeyHeader, c.key.Base64())
	}
}
