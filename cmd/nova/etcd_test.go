package main

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Spec A3: `--etcd-password` warns that it is deprecated. A password in the address of a store or
// cache is refused, and so is a plain-text address of etcd beside settings for TLS
func TestUnsafeAddressesAreRefused(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "k")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	ca := filepath.Join(t.TempDir(), "ca.pem")
	some := httptest.NewTLSServer(nil)
	defer some.Close()
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: some.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"--etcd-user root --etcd-password geheim --etcd=", 2, "warning: --etcd-password is deprecated"},
		{"--etcd http://127.0.0.1:1 --etcd-ca " + ca, 2, "http://127.0.0.1:1 is plain text: write https:// in --etcd"},
		{"--etcd https://127.0.0.1:1,http://127.0.0.1:2", 2, "http://127.0.0.1:2, which is plain text, and https://127.0.0.1:1"},
		{"--etcd https://127.0.0.1:1 --etcd-cert " + ca, 2, "a certificate and its key go together"},
		{"--etcd https://127.0.0.1:1 --etcd-key " + ca, 2, "a certificate and its key go together"},
		{"--etcd-password-file " + ca, 2, "without --etcd-user"},
		{"--etcd-user root", 1, "there is no password for etcd's user root: put it into NOVA_ETCD_PASSWORD"},
		{"--etcd-user root --etcd-password-file /does/not/exist", 1, "read the password of etcd's user root"},
		{"--s3 http://key:geheim@127.0.0.1:1", 2, "127.0.0.1:1 has a name or a password in it"},
		{"--object-cache-instances http://key:geheim@127.0.0.1:1", 2, "127.0.0.1:1 has a name or a password in it"},
	} {
		code, _, errs := nova(t, "", append([]string{"verify"}, strings.Fields(c.args)...)...)
		if code != c.code || !strings.Contains(errs, c.says) || strings.Contains(errs, "geheim") {
			t.Errorf("nova verify %s: %d, %q, want %d and %q", c.args, code, errs, c.code, c.says)
		}
	}
}
