package front

import (
	"crypto/tls"
	"net/http"
)

// StarTransport returns the default of Config.Stars with other TLS settings.
func StarTransport(config *tls.Config) http.RoundTripper {
	t := newStars().(*http.Transport)
	t.TLSClientConfig = config
	return t
}
