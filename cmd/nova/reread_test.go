package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"nova/core"
	"nova/core/format"
	"nova/internal/certtest"
	"nova/internal/datadir"
	"nova/internal/reload"
	"nova/prod/s3store"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// changingAuthority returns the file of a self-signed certificate, and the settings of a server
// that always uses what the file has.
func changingAuthority(t *testing.T) (path string, server *tls.Config) {
	path = filepath.Join(t.TempDir(), "ca.pem")
	certtest.Write(t, path, time.Hour)
	return path, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := tls.LoadX509KeyPair(path, path)
		return &tls.Config{Certificates: []tls.Certificate{c}}, err
	}}
}

func serveTLS(t *testing.T, config *tls.Config, body string) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }))
	s.TLS, s.Config.ErrorLog = config, slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func TestRereadAuthorityOfPeers(t *testing.T) {
	ca, config := changingAuthority(t)
	_, foreign := changingAuthority(t)
	transport, err := (&peerFlags{ca: ca}).transport(slog.New(slog.DiscardHandler))
	noError(t, err)
	certtest.Write(t, ca, time.Hour)
	for server, trusted := range map[*tls.Config]bool{config: true, foreign: false} {
		answer, err := (&http.Client{Transport: transport}).Get(serveTLS(t, server, "").URL)
		if err == nil {
			noError(t, answer.Body.Close())
		}
		if (err == nil) != trusted {
			t.Errorf("trusted: %v; %v", trusted, err)
		}
	}
}

func TestRereadAuthorityOfTheStore(t *testing.T) {
	ca, config := changingAuthority(t)
	cfg := resolveS3(t, "--s3 "+serveTLS(t, config, `{"id":"mine"}`).URL, "AWS_CA_BUNDLE="+ca)
	cfg.Cluster = format.Cluster{ID: "mine"}
	endpoint, err := s3store.Connect(cfg)
	noError(t, err)
	defer endpoint.Close()
	store, err := endpoint.Store("some", s3store.Bucket{Name: "some"})
	noError(t, err)
	certtest.Write(t, ca, time.Hour)
	awaitCondition(t, "the store is trusted", func() bool {
		_, err := store.Do(t.Context(), core.Stat(core.Obj{Store: "some", Key: "key"}), nil)
		return err == nil && store.BelongsTo(t.Context(), cfg.Cluster) == nil
	})
}

// echoingLogin answers a login with its password.
type echoingLogin struct {
	etcdserverpb.UnimplementedAuthServer
}

func (echoingLogin) Authenticate(_ context.Context, r *etcdserverpb.AuthenticateRequest) (*etcdserverpb.AuthenticateResponse, error) {
	return &etcdserverpb.AuthenticateResponse{Token: r.Password}, nil
}

func TestRereadAuthorityAndPasswordOfEtcd(t *testing.T) {
	withKey, config := changingAuthority(t)
	ca := withKey + ".alone" // etcd's client takes no key in this file.
	renew := func() {
		block := &pem.Block{Type: "CERTIFICATE", Bytes: certtest.Write(t, withKey, time.Hour).Raw}
		noError(t, os.WriteFile(ca, pem.EncodeToMemory(block), 0o600))
	}
	renew()
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	etcdserverpb.RegisterAuthServer(server, echoingLogin{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	e := etcdFlags{etcd: []string{"https://" + l.Addr().String()}, ca: ca, user: "nova", passwordFile: fileWith(t, []byte("first\n"))}
	client, err := e.client(slog.New(slog.DiscardHandler))
	noError(t, err)
	defer func() { _ = client.Close() }()

	renew()
	conn, err := client.Dial(e.etcd[0])
	noError(t, err)
	defer func() { _ = conn.Close() }()
	for _, text := range []string{"second\n", ""} { // An unusable file changes nothing.
		noError(t, os.WriteFile(e.passwordFile, []byte(text), 0o600))
		reply, err := etcdserverpb.NewAuthClient(conn).Authenticate(t.Context(), &etcdserverpb.AuthenticateRequest{Password: client.Password})
		if reply.GetToken() != "second" {
			t.Errorf("with the file %q: %v, %v", text, reply, err)
		}
	}
}

func TestRereadOnSIGHUP(t *testing.T) {
	for _, name := range []string{"serve", "dev"} {
		stops := name == "dev" && !signal.Ignored(syscall.SIGHUP)
		c := untilStopped(&cobra.Command{Use: name, RunE: func(c *cobra.Command, _ []string) error {
			before := reload.Requests()
			noError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
			awaitCondition(t, name+" heeds the signal", func() bool { return c.Context().Err() != nil || !stops && reload.Requests() > before })
			if !stops {
				noError(t, c.Context().Err())
			}
			return nil
		}})
		new(logFlags).register(c.Flags(), "warn")
		c.SetContext(t.Context())
		noError(t, c.RunE(c, nil))
	}
}

func TestRemediesForARefusedCertificate(t *testing.T) {
	for want, cause := range map[string]error{
		"must be renewed": x509.CertificateInvalidError{Reason: x509.Expired},
		"Give --server":   x509.HostnameError{Certificate: new(x509.Certificate)},
		"give --ca-file":  x509.UnknownAuthorityError{},
	} {
		if err := withRemedy(nil, &tls.CertificateVerificationError{Err: cause}); !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}

func TestDataMayHaveAnyName(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", `my data,"é"%41#?`) // The path of a socket is bounded.
	noError(t, err)
	defer func() { _ = os.RemoveAll(dir) }()
	socket, err := datadir.MakeSocketDir(dir)
	noError(t, err)
	noError(t, datadir.WriteSettings(dir, map[string]string{"etcd": socket.String()}))
	etcd, err := datadir.StartEtcd(t.Context(), datadir.EtcdConfig{Dir: dir, Listen: socket, NoFsync: true})
	noError(t, err)
	defer etcd.Close()
	awaitCondition(t, "the status finds an etcd without a cluster", func() bool {
		_, out, errs := nova(t, "", "status", "--no-stores", "--data", dir)
		t.Log(out, errs)
		return strings.Contains(out, "wait until nova serve has made or restored it")
	})
}
