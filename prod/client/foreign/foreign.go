// Package foreign helps clients with responses that do not come from a star, but from a proxy, a
// redirect or a sign-in page.
package foreign

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"unicode/utf8"

	"nova/internal/human"
)

// IsPage reports whether a response is a web page. The API has none.
func IsPage(answer *http.Response) bool {
	return strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html")
}

// maxExcerpt is how many bytes of a response's text are shown.
const maxExcerpt = 200

var title = regexp.MustCompile(`(?is)<title[^>]*>(.*?)</title>`)

// wantsTLS matches what Go's servers and nginx answer to plain HTTP on a port for TLS.
var wantsTLS = regexp.MustCompile(`HTTP request (to an HTTPS server|was sent to HTTPS port)`)

// Describe says in one line who sent a response that is not a star's, and what to do about it. body
// is the beginning of its body.
func Describe(answer *http.Response, body []byte) string {
	if r := answer.Request; r != nil && r.URL.Scheme == "http" && answer.StatusCode == http.StatusBadRequest && wantsTLS.Match(body) {
		return human.EscapeLine(fmt.Sprintf("the server at %s expects TLS: write its address as https://%[1]s", r.URL.Host))
	}
	text := "the response"
	if r := answer.Request; r != nil {
		text += " of " + r.URL.Scheme + "://" + r.URL.Host
	}
	text += " is not from a Nova server: " + strings.TrimSpace(fmt.Sprint(answer.StatusCode, " ", http.StatusText(answer.StatusCode)))
	if server := answer.Header.Get("Server"); server != "" {
		text += fmt.Sprintf(" from %.40s", server)
	}
	if says := excerpt(body); says != "" && !strings.Contains(text, says) {
		text += ", which says “" + says + "”"
	}
	return human.EscapeLine(text + ". " + remedy(answer))
}

// excerpt is the title of a page, or the beginning of other text.
func excerpt(body []byte) string {
	text := strings.TrimSpace(string(body))
	if m := title.FindStringSubmatch(text); m != nil {
		text = html.UnescapeString(m[1])
	} else if strings.HasPrefix(text, "<") || !utf8.ValidString(text) {
		return ""
	}
	text = strings.Join(strings.Fields(text), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxExcerpt)], "")
}

func remedy(answer *http.Response) string {
	target, err := answer.Location()
	switch status := answer.StatusCode; {
	case Rewrites(answer):
		return fmt.Sprintf("A proxy changes the request's path or query by a redirect to %.200s, which could name another stream, so the request was not sent there: "+
			"let the proxy keep %%2F and repeated slashes", target.EscapedPath())
	case status/100 == 3 && err == nil:
		target.RawQuery = "" // That of a sign-in page is long, and may hold a secret.
		advice := "if that is a Nova server, use its address"
		if answer.Request != nil && leaksToken(answer.Request, target) {
			advice = "without TLS the token could be read on the way, so let the proxy redirect to https"
		}
		return fmt.Sprintf("It redirects to %.200s, and the request was not sent there: %s", target.Redacted(), advice)
	case status == http.StatusRequestEntityTooLarge:
		return "A proxy limits the size of requests: raise that limit (nginx: client_max_body_size)"
	case status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		return "A proxy got no response from the server: check that it runs"
	}
	return "Check the address, and any proxy or sign-in page in front of the server"
}
