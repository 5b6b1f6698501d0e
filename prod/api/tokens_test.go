package api_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// file is a file that a test writes.
type file struct {
	t    *testing.T
	path string
}

func newFile(t *testing.T, name string) file { return file{t, filepath.Join(t.TempDir(), name)} }

func (f file) write(parts ...string) {
	f.t.Helper()
	if err := os.WriteFile(f.path, []byte(strings.Join(parts, "")), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// token makes a token, and its line.
func token(t *testing.T, basin, prefix string, may ...api.Operation) (field []string, line string) {
	t.Helper()
	secret, b, err := api.NewToken(api.Right{Name: "test", Basin: basin, Prefix: prefix, May: may})
	if err != nil || strings.Contains(string(b), secret) {
		t.Fatalf("%s, %v", b, err)
	}
	return []string{"Authorization", "Bearer " + secret}, string(b)
}

func TestTokens(t *testing.T) {
	t.Parallel()
	f := newFile(t, "tokens")
	admin, adminLine := token(t, "*", "", api.MayRead, api.MayAppend, api.MayManage)
	writer, writerLine := token(t, basin, "logs/", api.MayAppend)
	reader, readerLine := token(t, basin, "", api.MayRead)
	f.write("# who may do what\n\n", adminLine, writerLine)
	tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, api.Config{Tokens: tokens})

	// Without a token nobody learns whether there is such a stream.
	s.does("POST", "/streams", `{"stream":"logs/a"}`, 201, "", admin...)
	known := s.does("GET", "/streams/logs%2Fa", "", 401, "authn")
	for _, at := range []string{"/streams/none", "/streams/%2E%2E", "/streams/none/records?seq_num=x", "/streams", "/basins", "/basins/no-basin"} {
		if got := s.does("GET", at, "", 401, "authn", "Authorization", "Bearer wrong", "S2-Basin", "NO"); got != known {
			t.Errorf("%s: %s", at, got)
		}
	}
	s.does("POST", "/streams/logs%2Fa/records", "no batch", 401, "authn")

	s.does("POST", "/streams/logs%2Fa/records", `{"records":[{}]}`, 200, "", writer...)
	s.does("POST", "/streams/log/records", `{"records":[{}]}`, 403, "permission_denied", writer...)
	s.does("GET", "/streams/logs%2Fa/records?seq_num=0", "", 403, "permission_denied", writer...)
	trim := command(s2.Command{Name: s2.Trim, First: 1})
	s.does("POST", "/streams/logs%2Fa/records", trim, 403, "manage", append(writer, "Content-Type", "application/protobuf")...)
	s.does("POST", "/streams/logs%2Fa/records", trim, 200, "", append(admin, "Content-Type", "application/protobuf")...)
	s.does("POST", "/streams/logs%2Fa/records", `{"headers":[["","trim"]],"base64":"AAAAAAAAAAE="}`, 403, "manage", append(writer, "Content-Type", "application/x-ndjson")...)
	s.does("GET", "/streams?prefix=logs/", "", 403, "permission_denied", writer...)
	s.does("POST", "/basins", `{"basin":"my-basin"}`, 403, "permission_denied", writer...)
	s.does("GET", "/basins", "", 200, "", admin...)

	// The file changes. One that makes no sense changes nothing.
	s.does("GET", "/streams", "", 401, "", reader...)
	f.write(adminLine, readerLine)
	time.Sleep(1100 * time.Millisecond)
	s.does("GET", "/streams", "", 200, "", reader...)
	s.does("POST", "/basins", `{"basin":"my-basin"}`, 201, "", admin...)
	s.does("GET", "/basins", "", 200, `{"basins":[{"name":"nova-default"`, reader...)
	s.does("POST", "/streams/logs%2Fa/records", `{"records":[{}]}`, 401, "", writer...)
	f.write("nonsense")
	time.Sleep(1100 * time.Millisecond)
	s.does("GET", "/streams", "", 200, "", reader...)
	if _, err := api.ReadTokens(f.path, nil); err == nil || !strings.Contains(err.Error(), "line 1 of ") {
		t.Error(err)
	}
}

func TestRightsThatMakeNoSense(t *testing.T) {
	t.Parallel()
	for _, r := range []api.Right{{Basin: basin}, {Basin: "x", May: []api.Operation{"read"}}, {Basin: basin, May: []api.Operation{"write"}}} {
		if _, _, err := api.NewToken(r); err == nil {
			t.Errorf("%+v is taken for a right", r)
		}
	}
}

// writeCertificate writes a certificate with a serial number, and its key.
func writeCertificate(t *testing.T, serial int64, cert, key file) {
	t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"localhost"}}
	der, err := x509.CreateCertificate(rand.Reader, of, of, &secret.PublicKey, secret)
	if err != nil {
		t.Fatal(err)
	}
	secretDER, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	cert.write(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	key.write(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secretDER})))
	// Two versions may have one size, and be written in one tick of the file system's clock.
	if err := os.Chtimes(cert.path, time.Time{}, time.Unix(serial, 0)); err != nil {
		t.Fatal(err)
	}
}

func TestCertificatesAreReadAgain(t *testing.T) {
	t.Parallel()
	cert, key := newFile(t, "cert.pem"), newFile(t, "key.pem")
	if _, _, err := api.WatchedCertificate(cert.path, key.path, nil); err == nil {
		t.Error("there is no file")
	}
	writeCertificate(t, 1, cert, key)
	config, _, err := api.WatchedCertificate(cert.path, key.path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	serial := func() int64 {
		c, err := config.GetCertificate(&tls.ClientHelloInfo{})
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := x509.ParseCertificate(c.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		return parsed.SerialNumber.Int64()
	}
	if got := serial(); got != 1 {
		t.Errorf("serial number %d", got)
	}
	writeCertificate(t, 2, cert, key)
	time.Sleep(1100 * time.Millisecond)
	if got := serial(); got != 2 {
		t.Errorf("serial number %d after the change", got)
	}
}

// A token that is taken back ends what goes on under it.
func TestATokenIsTakenBack(t *testing.T) {
	t.Parallel()
	f := newFile(t, "tokens")
	admin, adminLine := token(t, "*", "", api.MayRead, api.MayAppend, api.MayManage)
	reader, readerLine := token(t, basin, "", api.MayRead)
	f.write(adminLine, readerLine)
	tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, api.Config{Tokens: tokens})
	s.does("POST", "/streams", `{"stream":"x"}`, 201, "", admin...)
	answer := s.send("GET", "/streams/x/records?seq_num=0&wait=60", "", append(reader, "Accept", "text/event-stream")...)
	f.write(adminLine)
	began := time.Now()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil || time.Since(began) > 50*time.Second {
		t.Errorf("the read went on for %v: %v", time.Since(began), err)
	}
}
