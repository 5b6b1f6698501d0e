package client_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"nova/prod/client"
	"nova/prod/s2"
)

func TestAFailureToConnectSaysOnlyWhatHappened(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	fails := func(url, says string) error {
		t.Helper()
		_, err := connect(t, url, client.Patience(-1)).Stream(client.DefaultBasin, "s").Config(t.Context())
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "status 502") {
			t.Errorf("%s: %v, want %q", url, err, says)
		}
		return err
	}
	_ = fails(strings.Replace(server.URL, "https", "http", 1), "expects TLS: write its address as "+server.URL)
	untrusted := fails(server.URL, "is not trusted")
	server.Close()
	for _, err := range []error{untrusted, fails(server.URL, "cannot be reached")} {
		if !s2.HasCode(err, s2.CodeHotServer) {
			t.Errorf("%v has lost its code", err)
		}
	}
}
