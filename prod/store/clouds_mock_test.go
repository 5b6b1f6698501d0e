package store_test

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/prod/store"
	"nova/prod/store/azure"
	"nova/prod/store/gcs"
)

// mockCloud is a store of gs or az and its token service: two servers with TLS on loopback.
//
// The servers run outside the test's bubble, and its clients inside. Each connection ends with its
// answer, so no client waits for a socket between requests, and simulated time can pass.
type mockCloud struct {
	t             *testing.T
	scheme, grant string
	store, login  *httptest.Server
	transport     *http.Transport

	mu    sync.Mutex
	state mockState
}

type mockState struct {
	tokens, keys map[string]time.Time // when each expires; only Azure has keys
	issued       int                  // tokens for Google, keys for Azure
	lastExpiry   time.Time            // of those
	certificate  string               // the header of the last assertion, which has its thumbprint
	arrivals     []time.Time          // of the requests about objects
	lastBody     string               // of those
	refused      int                  // of those, for their credentials

	loginDown  bool
	busy       int // requests that are still to be turned away
	busyStatus int
	busyCode   string
}

// mockTime is the header that tells the servers the time of the bubble.
const mockTime = "X-Test-Time"

// mockIdentities are the kinds of credentials, with the grant that each must ask for.
var mockIdentities = map[string]struct{ scheme, grant string }{
	"service_account":    {"gs", "urn:ietf:params:oauth:grant-type:jwt-bearer"},
	"authorized_user":    {"gs", "refresh_token"},
	"external_account":   {"gs", "urn:ietf:params:oauth:grant-type:token-exchange"},
	"workload_identity":  {"az", "client_credentials"},
	"client_secret":      {"az", "client_credentials"},
	"client_certificate": {"az", "client_credentials"},
}

// newMockCloud starts the servers, and sets the variables of an identity. Call it outside the bubble.
func newMockCloud(t *testing.T, identity string) *mockCloud {
	m := &mockCloud{t: t, scheme: mockIdentities[identity].scheme, grant: mockIdentities[identity].grant}
	m.state.tokens, m.state.keys = map[string]time.Time{}, map[string]time.Time{}
	m.store, m.login = m.start(m.serveStore), m.start(m.serveLogin)
	roots := x509.NewCertPool()
	roots.AddCert(m.store.Certificate())
	roots.AddCert(m.login.Certificate())
	m.transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}, DialContext: m.dial}
	m.useIdentity(identity)
	return m
}

func (m *mockCloud) start(serve func(http.ResponseWriter, *http.Request, time.Time)) *httptest.Server {
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		now, err := time.Parse(time.RFC3339Nano, r.Header.Get(mockTime))
		if err != nil {
			m.t.Errorf("%s has bypassed the transport: %v", r.URL.Path, err)
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		w.Header().Set("Date", now.Format(http.TimeFormat))
		serve(w, r, now)
	}))
	m.t.Cleanup(srv.Close)
	return srv
}

// dial connects to the two servers, and to nothing else.
func (m *mockCloud) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if address != m.store.Listener.Addr().String() && address != m.login.Listener.Addr().String() {
		m.t.Errorf("%s is asked", address)
		return nil, fmt.Errorf("%s is no server of the test", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (m *mockCloud) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(mockTime, time.Now().UTC().Format(time.RFC3339Nano))
	if r.Body != nil && r.URL.Host == m.login.Listener.Addr().String() { // Azure's retry rewinds a body that the transport may still read.
		form, err := io.ReadAll(r.Body)
		if err = errors.Join(err, r.Body.Close()); err != nil {
			return nil, err
		}
		r.Body, r.GetBody = io.NopCloser(strings.NewReader(string(form))), nil
	}
	return m.transport.RoundTrip(r)
}

func (m *mockCloud) useIdentity(identity string) {
	t := m.t
	file := func(text []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		must(t, os.WriteFile(path, text, 0o600))
		return path
	}
	if m.scheme == "az" {
		for _, entry := range os.Environ() {
			if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AZURE_") {
				t.Setenv(name, "")
			}
		}
		t.Setenv("PATH", t.TempDir()) // There is no az command.
		t.Setenv("AZURE_STORAGE_ACCOUNT", "account")
		t.Setenv("AZURE_AUTHORITY_HOST", m.login.URL+"/")
		t.Setenv("AZURE_TENANT_ID", "adfs") // Such a tenant needs no discovery at Microsoft.
		t.Setenv("AZURE_CLIENT_ID", "client")
		switch identity {
		case "client_secret":
			t.Setenv("AZURE_CLIENT_SECRET", "secret")
		case "client_certificate":
			t.Setenv("AZURE_CLIENT_CERTIFICATE_PATH", file(newCertificate(t)))
		default:
			t.Setenv("AZURE_FEDERATED_TOKEN_FILE", file([]byte("assertion")))
		}
		return
	}
	var fields string
	switch identity {
	case "service_account":
		fields = fmt.Sprintf(`"client_email": "nova@project.test", "private_key": %q`, newCertificate(t))
	case "authorized_user":
		fields = `"client_id": "id", "client_secret": "secret", "refresh_token": "refresh"`
	case "external_account":
		fields = fmt.Sprintf(`"audience": "audience", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt", "credential_source": {"file": %q}`, file([]byte("assertion")))
	}
	text := fmt.Appendf(nil, `{"type": %q, "token_uri": %q, "token_url": %[2]q, %s}`, identity, m.login.URL, fields)
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file(text))
}

// newCertificate returns a private key and its certificate, in PEM. Nobody verifies them.
func newCertificate(t *testing.T) []byte {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	must(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	must(t, err)
	private := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	return append(private, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
}

// open finds the credentials, and returns the store. Call it inside the bubble.
func (m *mockCloud) open(t *testing.T) *store.Store {
	c := store.Config{Transport: m}
	var err error
	if m.scheme == "gs" {
		c.Cloud, err = gcs.Connect(t.Context(), m.store.URL, m)
	} else {
		c.Cloud, err = azure.Connect(t.Context(), "", m.store.URL+"/account", m)
	}
	must(t, err)
	return connect(t, c, store.Bucket{Name: "bucket"})
}

func (m *mockCloud) change(f func(*mockState)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(&m.state)
}

// seen returns the state, whose maps must not be read.
func (m *mockCloud) seen() mockState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// serveLogin gives tokens of an hour.
func (m *mockCloud) serveLogin(w http.ResponseWriter, r *http.Request, now time.Time) {
	w.Header().Set("Content-Type", "application/json")
	switch grant := r.PostFormValue("grant_type"); {
	case m.state.loginDown:
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Method == http.MethodGet:
		_, _ = fmt.Fprintf(w, `{"issuer": %q, "authorization_endpoint": "%[1]s/authorize", "token_endpoint": "%[1]s/token"}`, m.login.URL+"/adfs")
	case grant != m.grant:
		m.t.Errorf("the grant is %q, not %q", grant, m.grant)
		w.WriteHeader(http.StatusBadRequest)
	default:
		token, expiry := rand.Text(), now.Add(time.Hour)
		m.state.tokens["Bearer "+token] = expiry
		m.state.certificate, _, _ = strings.Cut(r.PostFormValue("client_assertion"), ".")
		if m.scheme == "gs" {
			m.state.issued, m.state.lastExpiry = m.state.issued+1, expiry
		}
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "token_type": "Bearer", "expires_in": 3600}`, token)
	}
}

// serveStore takes every create, and knows every object.
func (m *mockCloud) serveStore(w http.ResponseWriter, r *http.Request, now time.Time) {
	s := &m.state
	sent, _ := io.ReadAll(r.Body)
	hasToken := now.Before(s.tokens[r.Header.Get("Authorization")])
	if r.URL.Query().Get("comp") == "userdelegationkey" {
		m.delegate(w, sent, hasToken)
		return
	}
	switch s.arrivals, s.lastBody = append(s.arrivals, now), string(sent); {
	case m.scheme == "gs" && !hasToken:
		s.refused++
		cloudError(w, http.StatusUnauthorized, "authError", "")
	case m.scheme == "az" && !m.isDelegated(r, now):
		s.refused++
		cloudError(w, http.StatusForbidden, "AuthenticationFailed", "")
	case s.busy > 0:
		s.busy--
		cloudError(w, s.busyStatus, s.busyCode, "")
	case m.scheme == "gs":
		_, _ = fmt.Fprintf(w, `{"name": %q, "size": "1"}`, obj.Key)
	case r.Method == http.MethodPut:
		w.WriteHeader(http.StatusCreated)
	default:
		w.Header().Set("Content-Length", "1") // of a HEAD
	}
}

// delegate gives a user delegation key. Its bytes are its object id.
func (m *mockCloud) delegate(w http.ResponseWriter, sent []byte, hasToken bool) {
	var asked struct{ Start, Expiry time.Time }
	if err := xml.Unmarshal(sent, &asked); err != nil || !hasToken {
		m.t.Errorf("a key is asked for with %q; the token is valid: %t; %v", sent, hasToken, err)
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	id := rand.Text()
	m.state.keys[id] = asked.Expiry
	m.state.issued, m.state.lastExpiry = m.state.issued+1, asked.Expiry
	_, _ = fmt.Fprintf(w, `<UserDelegationKey><SignedOid>%s</SignedOid><SignedTid>t</SignedTid><SignedStart>%s</SignedStart><SignedExpiry>%s</SignedExpiry>
		<SignedService>b</SignedService><SignedVersion>v</SignedVersion><Value>%s</Value></UserDelegationKey>`,
		id, asked.Start.Format(time.RFC3339), asked.Expiry.Format(time.RFC3339), base64.StdEncoding.EncodeToString([]byte(id)))
}

// isDelegated checks a SAS: its expiry, its key's, and its signature for this account and blob. The
// signed fields are those of version 2026-06-06.
func (m *mockCloud) isDelegated(r *http.Request, now time.Time) bool {
	q := r.URL.Query()
	q.Set("resource", "/blob"+r.URL.Path)
	var signed []string
	for _, name := range strings.Fields("sp st se resource skoid sktid skt ske sks skv saoid suoid scid skdutid sduoid sip spr sv sr snapshot ses srh srq rscc rscd rsce rscl rsct") {
		signed = append(signed, q.Get(name))
	}
	mac := hmac.New(sha256.New, []byte(q.Get("skoid")))
	_, _ = io.WriteString(mac, strings.Join(signed, "\n"))
	expiry, _ := time.Parse(time.RFC3339, q.Get("se"))
	return now.Before(expiry) && now.Before(m.state.keys[q.Get("skoid")]) && q.Get("sig") == base64.StdEncoding.EncodeToString(mac.Sum(nil))
}
