package servercmd

import (
	"fmt"
	"net"
	"strings"

	"nova/internal/human"
)

// takeScheme removes the scheme from --listen, if it has one, and checks it against --tls-cert.
func (c *clientFlags) takeScheme() error {
	scheme, address, found := strings.Cut(c.listen, "://")
	switch {
	case !found:
		return nil
	case scheme != "http" && scheme != "https":
		return fmt.Errorf("--listen %s has an unknown scheme: write HOST:PORT, or http://HOST:PORT", c.listen)
	case scheme == "http" && c.cert != "":
		return fmt.Errorf("--listen %s asks for plain HTTP, and --tls-cert for TLS: write --listen %s, or leave out the certificate", c.listen, address)
	case scheme == "https" && c.cert == "":
		return fmt.Errorf("--listen %s needs a certificate: give --tls-cert and --tls-key", c.listen)
	}
	c.listen, c.wantsPlain = address, scheme == "http"
	return nil
}

// exposedTokens returns an error if clients would send tokens over a network in plain text, and the operator
// has not asked for that. No cluster is created then. One that exists still starts, since its clients rely on it.
func (c *clientFlags) exposedTokens() error {
	host, _, _ := net.SplitHostPort(c.listen) // check has refused a malformed one.
	if c.tokens == "" || c.cert != "" || c.wantsPlain || human.IsLoopback(host) {
		return nil
	}
	return fmt.Errorf("clients would send their tokens to %s in plain text: give --tls-cert and --tls-key, "+
		"or --listen http://%[1]s if a proxy ends TLS or nobody else can read this network", c.listen)
}
