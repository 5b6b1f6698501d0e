package client

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOnlyAStarsResponseIsASuccess(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"a page": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>Sign in</html>") },
		"JSON":   func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") },
		"a redirect": func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				http.Redirect(w, r, "/", http.StatusMovedPermanently)
			}
		},
	} {
		server := httptest.NewServer(h)
		t.Cleanup(server.Close)
		c, err := New(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Create(t.Context(), Stream{Name: "s"})
		for i, err := range []error{err, c.Trim(t.Context(), "b", "s", 1), c.Delete(t.Context(), "b", "s")} {
			if err == nil || !strings.Contains(err.Error(), "not a star's") {
				t.Errorf("call %d, answered by %s: %v", i, name, err)
			}
		}
	}
}

func TestATokenFollowsNoRedirectOutOfTLS(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("a request arrives without TLS, with %q", r.Header.Get("Authorization"))
	}))
	t.Cleanup(plain.Close)
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, plain.URL+r.RequestURI, http.StatusTemporaryRedirect)
	}))
	t.Cleanup(secure.Close)
	c, err := New(secure.URL)
	if err != nil {
		t.Fatal(err)
	}
	c.Token, c.http.Transport = "secret", secure.Client().Transport
	if err := c.Delete(t.Context(), "b", "s"); err == nil || !strings.Contains(err.Error(), "redirects to "+plain.URL) {
		t.Errorf("want an error that names the redirect's target: %v", err)
	}
}
