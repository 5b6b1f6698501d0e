package foreign

import (
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"nova/prod/s2"
)

// KeepRequest is a CheckRedirect that follows a redirect only to the same request, at any host and below any prefix.
// Another method turns a write into a GET, whose success would pass for the write's. Another path or query can name
// another stream. Nor does it take an encryption key to another server, or a token out of TLS. It also stops where
// net/http has removed the token, which it does for another host: a star would call the valid token unknown.
func KeepRequest(next *http.Request, via []*http.Request) error {
	const most = 10
	first := via[0]
	leaksKey := first.Header.Get(s2.EncryptionKeyHeader) != "" && (next.URL.Scheme != first.URL.Scheme || next.URL.Host != first.URL.Host)
	dropsToken := hasToken(first) && !hasToken(next)
	endangersSecret := leaksKey || dropsToken || leaksToken(via[len(via)-1], next.URL)
	if next.Method != first.Method || !asksTheSame(first.URL, next.URL) || endangersSecret || len(via) >= most {
		return http.ErrUseLastResponse
	}
	return nil
}

func hasToken(r *http.Request) bool { return r.Header.Get("Authorization") != "" }

// leaksToken reports whether a redirect would take a request's token from TLS to plain HTTP.
func leaksToken(from *http.Request, to *url.URL) bool {
	return hasToken(from) && from.URL.Scheme == "https" && to.Scheme != "https"
}

// Rewrites reports whether a response redirects to another request of the API. Unlike a redirect to a page about
// maintenance, that is a proxy's rule, which no wait changes.
func Rewrites(answer *http.Response) bool {
	target, err := answer.Location()
	if err != nil || answer.StatusCode/100 != 3 || answer.Request == nil {
		return false
	}
	cleansPath := path.Clean(target.Path) == path.Clean(answer.Request.URL.Path) // Dot segments can lead out of the API.
	return (apiPath(target) != nil || cleansPath) && !asksTheSame(answer.Request.URL, target)
}

func asksTheSame(a, b *url.URL) bool {
	return slices.Equal(apiPath(a), apiPath(b)) && maps.EqualFunc(a.Query(), b.Query(), slices.Equal)
}

// resources are the segments that follow /v1, also in the API of format 0.
var resources = []string{"access-tokens", "basins", "records", "streams", "trim"}

// apiPath returns the decoded segments of a path from /v1 on, or nil if it is none of the API. It splits before it
// decodes, because a name may contain slashes.
func apiPath(u *url.URL) []string {
	segments := strings.Split(u.EscapedPath(), "/")
	for i, s := range segments {
		segments[i], _ = url.PathUnescape(s) // EscapedPath is valid.
	}
	for i := range len(segments) - 1 {
		if segments[i] == "v1" && slices.Contains(resources, segments[i+1]) {
			return segments[i:]
		}
	}
	return nil
}
