package servercmd

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"nova/internal/human"
)

// parseOrigin returns an origin as browsers send it.
func parseOrigin(text string) (string, error) {
	if text == "*" {
		return text, nil
	}
	u, err := url.Parse(strings.ToLower(human.Address(text)))
	if err != nil || u.Scheme == "" || u.Host == "" || u.User != nil || u.Path+u.RawQuery+u.Fragment != "" ||
		strings.ContainsFunc(u.Host, func(r rune) bool { return r == '*' || r > unicode.MaxASCII }) {
		return "", fmt.Errorf("--allow-origin %q: give a scheme and a host in ASCII, without a path or a wildcard, such as https://app.example.com; or * for all", text)
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return u.Scheme + "://" + strings.TrimSuffix(u.Host, defaultPort), nil
}

// checkOrigins brings --allow-origin into the form that browsers send.
func (c *clientFlags) checkOrigins() (err error) {
	for i := range c.origins {
		if c.origins[i], err = parseOrigin(c.origins[i]); err != nil {
			return err
		}
	}
	if slices.Contains(c.origins, "*") && c.tokens == "" && !c.insecure {
		return errors.New("--allow-origin '*' lets every web page read and delete streams: name the origins, give --tokens, or --insecure if that is meant")
	}
	return nil
}

// crossOrigin lets pages of some origins call the API (CORS). The console and the metrics stay closed to them.
type crossOrigin struct {
	next    http.Handler
	origins []string
}

func (c crossOrigin) allows(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	return origin != "" && strings.HasPrefix(r.URL.Path, "/v1/") && (slices.Contains(c.origins, origin) || slices.Contains(c.origins, "*"))
}

// expose sets the headers that let an allowed page read the answer, whoever gives it.
func (c crossOrigin) expose(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.setHeaders(w.Header(), r)
		h.ServeHTTP(w, r)
	})
}

func (c crossOrigin) setHeaders(h http.Header, r *http.Request) {
	if len(c.origins) > 0 {
		h.Add("Vary", "Origin")
	}
	if c.allows(r) {
		h.Set("Access-Control-Allow-Origin", r.Header.Get("Origin"))
		h.Set("Access-Control-Expose-Headers", "S2-Provision-Result, Nova-Stream-Id, Nova-Generation, Nova-Warning, Retry-After, Retry-After-Ms, WWW-Authenticate")
	}
}

// ServeHTTP answers preflights, and passes other requests on. It belongs behind expose.
func (c crossOrigin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h, allowed := w.Header(), c.allows(r)
	switch preflight := r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""; {
	case preflight && allowed:
		h.Set("Access-Control-Allow-Methods", "GET, POST, PUT, PATCH, DELETE")
		h.Set("Access-Control-Allow-Headers", r.Header.Get("Access-Control-Request-Headers"))
		h.Set("Access-Control-Max-Age", "7200")
		w.WriteHeader(http.StatusNoContent)
	case preflight:
		http.Error(w, otherSite, http.StatusForbidden)
	default:
		// This star has decided. One to which it forwards must neither refuse nor add the headers again.
		r.Header.Del("Origin")
		r.Header.Del("Sec-Fetch-Site")
		c.next.ServeHTTP(w, r)
	}
}

const otherSite = "refused: a page of another site asks for this: a server offers its API only to the origins in --allow-origin"
