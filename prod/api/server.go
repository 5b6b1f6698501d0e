package api

import (
	"crypto/tls"
	"net/http"

	"nova/prod/api/forward"
)

// Speak has a server speak HTTP/1.1 and HTTP/2 on one port, with and without TLS. Without TLS,
// clients open their sessions over HTTP/2 by prior knowledge.
func Speak(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	s.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: 250, MaxReceiveBufferPerConnection: connectionWindow, MaxReceiveBufferPerStream: streamWindow}
}

// StarTransport returns the default of Config.Stars with other TLS settings.
func StarTransport(config *tls.Config) http.RoundTripper {
	t := forward.NewTransport()
	t.TLSClientConfig = config
	return t
}
