package client_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"nova/prod/client"
	"nova/prod/s2"
)

// Each address of a route redirects to the next, and the last is a star's.
func TestARedirectNeitherLeaksNorDropsAToken(t *testing.T) {
	for route, keepsToken := range map[string]bool{
		"https://nova.invalid http://nova.invalid":                          false,
		"https://nova.invalid HTTP://nova.invalid:443":                      false,
		"http://nova.invalid https://nova.invalid http://nova.invalid:7070": false,
		"https://nova.invalid https://other.invalid":                        false,
		"http://nova.invalid http://other.invalid":                          false,
		"http://nova.invalid https://nova.invalid":                          true,
		"http://nova.invalid http://nova.invalid:7070":                      true,
		"https://nova.invalid https://eu.nova.invalid":                      true,
	} {
		for _, token := range []string{"secret", ""} {
			withRebooting(t, func(t *testing.T, r *rebooting) {
				hops := strings.Fields(route)
				star, isFollowed := strings.ToLower(hops[len(hops)-1]), keepsToken || token == ""
				c := connect(t, hops[0], client.Token(token), inMemory(func(w http.ResponseWriter, request *http.Request) {
					for i, hop := range hops[:len(hops)-1] {
						if hop == request.URL.Scheme+"://"+request.URL.Host {
							http.Redirect(w, request, hops[i+1]+request.RequestURI, http.StatusTemporaryRedirect)
							return
						}
					}
					if got := strings.TrimPrefix(request.Header.Get("Authorization"), "Bearer "); !isFollowed || got != token {
						t.Errorf("%s: %s %s arrives with the token %q", route, request.Method, request.URL, got)
					}
					r.api.ServeHTTP(w, request)
				}))
				s := c.Stream(basin, "s")
				w := s.Writer(t.Context())
				_ = w.Add(client.Text("a")) // Close has the error.
				for _, err := range []error{w.Close(), firstError(s.Read(t.Context())), c.Stream(basin, "new").Create(t.Context(), s2.StreamConfig{})} {
					if namesTarget := strings.Contains(fmt.Sprint(err), "redirects to "+star+"/v1/"); (err == nil) != isFollowed || namesTarget == isFollowed {
						t.Errorf("%s, with the token %q: %v", route, token, err)
					}
					if strings.HasPrefix(route, "https://nova.invalid http:") && strings.Contains(fmt.Sprint(err), "use its address") {
						t.Errorf("the error advises an address without TLS: %v", err)
					}
				}
			})
		}
	}
}
