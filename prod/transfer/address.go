package transfer

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"nova/internal/human"
)

// SameServer reports whether two lists of addresses share a server, however it is spelled. It
// resolves no names, since one proxy may serve several.
func SameServer(a, b string) bool {
	others := endpoints(b)
	return slices.ContainsFunc(endpoints(a), func(e string) bool { return slices.Contains(others, e) })
}

func endpoints(addresses string) (all []string) {
	for _, address := range human.Addresses(addresses) {
		text, _ := human.StarURL(address, "http") // The client refuses a bad address.
		u, err := url.Parse(text)
		if err != nil || text == "" {
			continue
		}
		host := strings.ToLower(u.Hostname())
		if ip, _ := netip.ParseAddr(host); host == "" || host == "localhost" || ip.IsUnspecified() || ip == netip.IPv6Loopback() {
			host = "127.0.0.1"
		}
		all = append(all, net.JoinHostPort(host, cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))+u.Path)
	}
	return all
}
