package front

import (
	"crypto/tls"
	"net/http"

	"nova/prod/front/internal/forward"
)

// StarTransport returns the default of Config.Stars with other TLS settings.
func StarTransport(config *tls.Config) http.RoundTripper {
	t := forward.NewTransport()
	t.TLSClientConfig = config
	return t
}
