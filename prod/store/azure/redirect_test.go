package azure

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestARedirectNeitherLeaksNorDropsAnIdentitysToken(t *testing.T) {
	for _, target := range []string{"http://store.test/account", "https://other.test/account"} {
		over := identity(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Scheme != "https" {
				t.Errorf("a request arrives without TLS, with %q", r.Header.Get("Authorization"))
				return
			}
			http.Redirect(w, r, target, http.StatusTemporaryRedirect)
		})
		if _, err := Connect(t.Context(), "", endpoint, over); !strings.Contains(fmt.Sprint(err), "status 307") {
			t.Errorf("after a redirect to %s: %v", target, err)
		}
	}
}
