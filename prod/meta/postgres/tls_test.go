package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// dialInstead logs in to the last host of a URL, but connects to an address on loopback. It looks up no name.
func dialInstead(t *testing.T, url, address string) error {
	t.Helper()
	c := &Config{URL: url}
	hosts, err := c.hosts()
	must(t, err)
	host := hosts[len(hosts)-1]
	host.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	host.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	made, err := dial(t.Context(), t.Context(), host)
	if err != nil {
		return c.explainLogin(err)
	}
	made.close()
	return nil
}

// mockServer asks each client to log in, and refuses whatever it answers.
type mockServer struct {
	secure *tls.Config // nil: it declines TLS
	asks   pgproto3.BackendMessage
}

// answered serves one connection, and reports whether the client has answered the request to log in.
func (m mockServer) answered(c net.Conn) bool {
	defer func() { _ = c.Close() }()
	backend := pgproto3.NewBackend(c, c)
	first, err := backend.ReceiveStartupMessage()
	if _, wantsTLS := first.(*pgproto3.SSLRequest); wantsTLS {
		if m.secure == nil {
			_, _ = c.Write([]byte("N"))
		} else {
			_, _ = c.Write([]byte("S"))
			encrypted := tls.Server(c, m.secure)
			backend = pgproto3.NewBackend(encrypted, encrypted)
		}
		_, err = backend.ReceiveStartupMessage()
	}
	if err != nil {
		return false
	}
	backend.Send(m.asks)
	_ = backend.Flush() // Receive fails too.
	_, err = backend.Receive()
	backend.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: codePassword, Message: "the mock admits nobody"})
	_ = backend.Flush() // The client may have gone.
	return err == nil
}

// login returns whether the client has sent its password or a proof of it, and the client's error.
func (m mockServer) login(t *testing.T, url string) (answered bool, _ error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			answered = m.answered(c) || answered
		}
	}()
	err = dialInstead(t, url, l.Addr().String())
	must(t, l.Close())
	<-ended
	return answered, err
}

func TestWhichServerGetsThePassword(t *testing.T) {
	t.Chdir(t.TempDir())
	certtest.Write(t, "server.pem", certtest.Life)
	pair, err := tls.LoadX509KeyPair("server.pem", "server.pem")
	must(t, err)
	certtest.Write(t, "stranger.pem", certtest.Life)
	must(t, os.WriteFile("services", []byte("[lax]\nsslmode=prefer\n[silent]\nuser=nova\n"), 0o600))
	for name, value := range map[string]string{"HOME": t.TempDir(), "PGPASSWORD": "secret", "PGCONNECT_TIMEOUT": "60", "PGSSLMODE": ""} {
		t.Setenv(name, value)
	}
	secure := &tls.Config{Certificates: []tls.Certificate{pair}}
	text, md5 := &pgproto3.AuthenticationCleartextPassword{}, &pgproto3.AuthenticationMD5Password{}
	scram := &pgproto3.AuthenticationSASL{AuthMechanisms: []string{"SCRAM-SHA-256"}}
	const url, sent = "postgres://nova@db.test/nova", ""
	for _, c := range []struct {
		url, variables string
		server         mockServer
		refusal        string // a part of its remedy
	}{
		{url, "", mockServer{nil, text}, "sslmode=disable"},
		{url, "", mockServer{nil, scram}, "sslmode=disable"},
		{url + "?sslmode=", "", mockServer{nil, scram}, "sslmode=disable"},
		{url + "?", "", mockServer{nil, scram}, "sslmode=disable"},
		{"postgres://nova:why?a=b@db.test/nova", "", mockServer{nil, scram}, "sslmode=disable"},
		{url + "?application_name=a@b", "", mockServer{nil, scram}, "sslmode=disable"},
		{"postgres://db.test/nova?application_name=a@b", "", mockServer{nil, scram}, "sslmode=disable"},
		{"postgres://", "PGHOST=192.0.2.1", mockServer{nil, text}, "sslmode=disable"},
		{"host=localhost hostaddr=192.0.2.1", "", mockServer{nil, text}, "sslmode=disable"},
		{"host=localhost,db.test", "", mockServer{nil, text}, "sslmode=disable"},
		{"host=db.test service=silent servicefile=services", "", mockServer{nil, text}, "sslmode=disable"},

		{url, "", mockServer{secure, scram}, sent},
		{url, "", mockServer{secure, text}, "sslrootcert"},
		{url, "", mockServer{secure, md5}, "sslrootcert"},
		{url + "?sslmode=require", "", mockServer{secure, text}, "sslrootcert"},
		{url + "?sslrootcert=stranger.pem", "", mockServer{secure, text}, "certificate"},
		{url + "?sslrootcert=server.pem", "", mockServer{secure, text}, sent},
		{url + "?sslmode=verify-ca&sslrootcert=server.pem", "", mockServer{secure, md5}, sent},
		{url + "?require_auth=md5", "", mockServer{secure, md5}, sent},

		{url + "?sslmode=disable", "", mockServer{nil, md5}, sent},
		{url + "?sslmode=allow", "", mockServer{nil, text}, sent},
		{url + "?sslmode=prefer", "", mockServer{nil, text}, sent},
		{"host=db.test sslmode = 'prefer'", "", mockServer{nil, text}, sent},
		{url, "PGSSLMODE=prefer", mockServer{nil, text}, sent},
		{url + "?service=lax&servicefile=.%2Fservices", "", mockServer{nil, text}, sent},
		{url, "PGSERVICE=lax PGSERVICEFILE=services", mockServer{nil, text}, sent},

		{"host=localhost", "", mockServer{nil, text}, sent},
		{"host=::1 sslmode=require", "", mockServer{secure, text}, sent},
		{"host=db.test hostaddr=127.0.0.1", "", mockServer{nil, text}, sent},
		{"host=db.test,127.0.0.1", "", mockServer{nil, text}, sent},
		{"host=/run/postgresql", "", mockServer{nil, text}, sent},
	} {
		t.Run(fmt.Sprintf("%s %s %T", c.url, c.variables, c.server.asks), func(t *testing.T) {
			for _, variable := range strings.Fields(c.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			answered, err := c.server.login(t, c.url)
			equal(t, fmt.Sprintf("the client answers (%v)", err), answered, c.refusal == sent)
			equal(t, fmt.Sprintf("%q in %q", c.refusal, err), strings.Contains(err.Error(), c.refusal), true)
			equal(t, "worth waiting for", errors.Is(err, ErrUnavailable), false)
		})
	}
}

func TestAKeywordWithoutAValueTurnsNoTLSOff(t *testing.T) {
	t.Setenv("PGSSLMODE", "")
	if _, err := (&Config{URL: "host=db.test password="}).hosts(); err == nil {
		t.Error("the settings are accepted")
	}
}

// Managed databases have a private authority, which the client knows only from sslrootcert.
func TestLoginsToAnotherMachineWithAPrivateAuthority(t *testing.T) {
	tier.Tools(t)
	s := startForLogins(t)
	t.Setenv("PGHOST", "db.test")
	t.Setenv("PGPASSWORD", pgtest.Password)
	for url, admitted := range map[string]bool{
		"user=nova": true, "user=by_md5": false, "user=by_text": false,
		"user=by_md5 sslrootcert=ca.crt":                      true,
		"user=by_text sslrootcert=ca.crt sslmode=verify-full": true,
		"user=nova sslrootcert=stranger.crt":                  false,
		"user=by_cert sslcert=client.crt sslkey=client.key":   true,
		"user=by_md5 sslmode=disable":                         true,
	} {
		if err := dialInstead(t, url, s.Addr()); (err == nil) != admitted {
			t.Errorf("%s: %v, want admitted: %t", url, err, admitted)
		}
	}
}
