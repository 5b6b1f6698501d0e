package gcs

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestARefreshTokenFollowsNoRedirectOutOfTLS(t *testing.T) {
	useFile(t, `{"type": "authorized_user", "client_id": "i", "client_secret": "s", "refresh_token": "r", "token_uri": "https://tokens.test/"}`)
	_, err := Connect(t.Context(), endpoint, stub(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Scheme != "https" {
			t.Errorf("a request arrives without TLS, with the refresh token %q", r.FormValue("refresh_token"))
			return
		}
		http.Redirect(w, r, "http://tokens.test/", http.StatusTemporaryRedirect)
	}))
	if !strings.Contains(fmt.Sprint(err), "307") {
		t.Errorf("want an error with the redirect's status: %v", err)
	}
}
