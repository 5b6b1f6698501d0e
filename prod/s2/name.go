package s2

import (
	"io/fs"
	"net"
	"net/http"
	"strings"

	"nova/internal/s2name"
)

// CheckBasinName says why no basin can have a name.
func CheckBasinName(name string) error { return s2name.CheckBasin(name) }

// CheckStreamName says why no stream can have a name.
func CheckStreamName(name string) error { return s2name.CheckStream(name) }

// RefuseEmptyNames answers bad_path if a path has nothing, "." or ".." in place of the name of a basin, a
// stream or a token. It goes before any http.ServeMux, which would redirect to another resource.
func RefuseEmptyNames(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest, isAPI := strings.CutPrefix(r.URL.EscapedPath(), "/v1/")
		kind, name, _ := strings.Cut(rest, "/")
		named := isAPI && (kind == "streams" || kind == "basins" || kind == "access-tokens")
		if !named || name == "" || fs.ValidPath(strings.TrimSuffix(name, "/")) && name != "." && name != "./" {
			next.ServeHTTP(w, r)
			return
		}
		Refuse(w, r, Errorf(CodeBadPath, `the path %.200q has an empty name, "." or "..": write each / in a name as %%2F`, r.URL.EscapedPath()))
	})
}

// RequestBasin finds the basin that a request is about: in its header S2-Basin, or
// in the first label of its host, below domain. Without a domain the host does not
// count.
func RequestBasin(r *http.Request, domain string) (string, error) {
	header, host := r.Header.Get("S2-Basin"), hostBasin(r.Host, domain)
	basin := header
	switch {
	case header == "" && host == "":
		return "", Errorf(CodeBadHeader, "the request names no basin: send its name in the header S2-Basin")
	case header == "":
		basin = host
	case host != "" && header != host:
		return "", Errorf(CodeBadHeader, "the header S2-Basin names %.60q, the host %.60q", header, host)
	}
	if err := CheckBasinName(basin); err != nil {
		return "", Errorf(CodeBadHeader, "%v", err)
	}
	return basin, nil
}

func hostBasin(host, domain string) string {
	if domain == "" {
		return ""
	}
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	label, below, _ := strings.Cut(strings.ToLower(host), ".")
	if below != strings.ToLower(domain) {
		return ""
	}
	return label
}

// RequestToken returns the token by which a repeated create is known again; "": none.
func RequestToken(h http.Header) (string, error) {
	token := h.Get("S2-Request-Token")
	if len(token) > 36 {
		return "", Errorf(CodeBadHeader, "S2-Request-Token has %d bytes: at most 36 are allowed", len(token))
	}
	return token, nil
}
