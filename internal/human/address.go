package human

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Address tidies a host and port, or a URL. A port alone is one of 127.0.0.1. Whoever uses the
// address checks it: an error from here could show a password.
func Address(text string) string {
	s := Clean(text)
	if _, err := strconv.ParseUint(s, 10, 16); err == nil {
		return "127.0.0.1:" + s
	}
	if scheme, rest, ok := strings.Cut(s, "://"); ok {
		return strings.ToLower(scheme) + "://" + strings.TrimRight(rest, "/")
	}
	return strings.TrimRight(s, "/")
}

// Addresses splits a list at commas, semicolons and white space, and tidies each address.
func Addresses(text string) (all []string) {
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		if address := Address(part); address != "" {
			all = append(all, address)
		}
	}
	return all
}

// StarURL returns the base URL of a star. It takes the URLs of the API, the console and the metrics
// too, and an address without a scheme.
func StarURL(text, defaultScheme string) (string, error) {
	s := Address(text)
	if !strings.Contains(s, "://") {
		s = defaultScheme + "://" + s
	}
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.ContainsAny(s, "?#") {
		return "", fmt.Errorf("%q is not the address of a server: give one like http://127.0.0.1:7070", text[strings.LastIndexByte(text, '@')+1:])
	}
	if slices.Contains([]string{"/v1", "/console", "/metrics"}, u.Path) {
		u.Path = ""
	}
	return u.String(), nil
}

// IsLoopback reports whether a host, a name or an address, is this machine by itself.
// No name server is asked: names below localhost never leave the machine (RFC 6761).
func IsLoopback(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap().IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

// ReachesThisMachine reports whether a connection to a host crosses no network. That also holds for 0.0.0.0 and ::.
func ReachesThisMachine(host string) bool {
	a, _ := netip.ParseAddr(host) // A name is not unspecified.
	return a.IsUnspecified() || IsLoopback(host)
}
