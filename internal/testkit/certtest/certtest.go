// Package certtest makes certificates for tests.
package certtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// Life is how long a certificate is valid.
const Life = 90 * 24 * time.Hour

// Write replaces a file by a self-signed certificate for 127.0.0.1 and its key. The certificate
// expires after the given time, which may be negative.
func Write(tb testing.TB, path string, left time.Duration) *x509.Certificate {
	tb.Helper()
	expiry := time.Now().Add(left)
	template := &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, NotBefore: expiry.Add(-Life), NotAfter: expiry}
	public, private, errKey := ed25519.GenerateKey(nil)
	der, errCreate := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, errMarshal := x509.MarshalPKCS8PrivateKey(private)
	certificate, errParse := x509.ParseCertificate(der)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := errors.Join(errKey, errCreate, errMarshal, errParse, os.WriteFile(path+".new", text, 0o600), os.Rename(path+".new", path)); err != nil {
		tb.Fatal(err)
	}
	return certificate
}
