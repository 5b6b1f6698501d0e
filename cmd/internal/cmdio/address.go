package cmdio

import (
	"net/netip"
	"strings"
)

// IsLoopback reports whether a host, a name or an address, is this machine by itself.
// No name server is asked: names below localhost never leave the machine (RFC 6761).
func IsLoopback(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap().IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

const DefaultServer = "127.0.0.1:7070"
