package reload

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

const handshakeWithin = 5 * time.Second

// TLSPerConnection lets a transport, which must have a DialContext, get the TLS settings of each
// new connection from a function. That returns a new value every time.
func TLSPerConnection(t *http.Transport, settings func() *tls.Config) {
	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := t.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		config := settings()
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(address) // Without a name the handshake fails.
		}
		ctx, cancel := context.WithTimeout(ctx, handshakeWithin)
		defer cancel()
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close() // A cancelled handshake has closed it.
			return nil, err
		}
		return secure, nil
	}
}
