// Package cmdtest gives the tests of commands their surroundings: files, variables, TLS servers and a terminal.
package cmdtest

import (
	"crypto/tls"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/certtest"
)

// FileWith returns the path of a new temporary file.
func FileWith(t *testing.T, content []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// AuthorityOf returns a PEM file with a server's certificate.
func AuthorityOf(t *testing.T, srv *httptest.Server) string {
	return FileWith(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
}

// ChangingAuthority returns the file of a self-signed certificate, and the settings of a server
// that always uses what the file has.
func ChangingAuthority(t *testing.T) (path string, server *tls.Config) {
	path = filepath.Join(t.TempDir(), "ca.pem")
	certtest.Write(t, path, time.Hour)
	return path, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := tls.LoadX509KeyPair(path, path)
		return &tls.Config{Certificates: []tls.Certificate{c}}, err
	}}
}

// ServeTLS answers every request with the same body.
func ServeTLS(t *testing.T, config *tls.Config, body string) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }))
	s.TLS, s.Config.ErrorLog = config, slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// SetAWS leaves no settings of AWS in the environment but made-up credentials and the given NAME=VALUE pairs.
func SetAWS(t *testing.T, settings ...string) {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for _, v := range append([]string{"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=s"}, settings...) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
}
