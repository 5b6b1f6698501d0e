package gcs

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/store/provider"
)

const endpoint = "https://store.test"

// stub answers every request in the process, so nothing reaches a network.
type stub http.HandlerFunc

func (s stub) RoundTrip(r *http.Request) (*http.Response, error) { return s.Do(r) }

func (s stub) Do(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s(w, r)
	return w.Result(), nil
}

func useFile(t *testing.T, text string) {
	path := filepath.Join(t.TempDir(), "credentials.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(fileVariable, path)
}

func TestAnEndpointRulesOutMetadataServices(t *testing.T) {
	nothing := stub(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s is asked", r.URL) })
	refused := func(endpoint, want string) {
		t.Helper()
		if _, err := Connect(t.Context(), endpoint, nothing); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", endpoint, err, want)
		}
	}
	t.Setenv(fileVariable, "")
	metadata := httptest.NewServer(http.HandlerFunc(nothing)) // The library has a client of its own for this.
	defer metadata.Close()
	t.Setenv("GCE_METADATA_HOST", metadata.Listener.Addr().String())
	t.Setenv("HOME", t.TempDir())
	refused(endpoint, "rules out the machine's account")
	refused("store.test", "give the store's endpoint as")
	useFile(t, `{"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": "https://tokens.test/",
		"credential_source": {"url": "`+metadata.URL+`"}}`)
	refused(endpoint, "no metadata service is asked")
	refused("http://store.test", "has no TLS")
}

func TestNamesOfMetadataServices(t *testing.T) {
	for host, want := range map[string]bool{"169.254.0.1": true, "FD00:EC2:0::254": true, "Metadata.Google.Internal.": true, "metadata": true, "metadata.test": false, "127.0.0.1": false} {
		if isMetadataHost(host) != want {
			t.Errorf("%s: want %t", host, want)
		}
	}
}

func TestAKeyOfASovereignCloudSignsItsOwnToken(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	private := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	useFile(t, fmt.Sprintf(`{"type": "service_account", "universe_domain": "cloud.test", "client_email": "nova@project.test", "private_key": %q, "token_uri": "https://tokens.test/"}`, private))
	if _, err := Connect(t.Context(), endpoint, stub(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s is asked", r.URL) })); err != nil {
		t.Error(err)
	}
}

// Spec B8, B7.
func TestSettings(t *testing.T) {
	rule := func(condition string) string {
		return `"lifecycle": {"rule": [{"action": {"type": "Delete"}, "condition": {` + condition + `}}]}`
	}
	const versioned = `"versioning": {"enabled": true}, `
	for document, want := range map[string]string{
		`"storageClass": "STANDARD"`:                                        "",
		rule(`"age": 30`):                                                   "expiring",
		rule(`"age": 1, "matchesSuffix": [".tmp", ".tar.gz"]`):              "",
		rule(`"age": 1, "matchesSuffix": [".tmp", "f"]`):                    "expiring",
		rule(`"age": 1, "matchesSuffix": [".incident"]`):                    "expiring",
		rule(`"age": 1, "matchesSuffix": [".tmp/0000"]`):                    "expiring",
		rule(`"age": 30, "matchesPrefix": ["team/id/data/x"]`):              "expiring",
		rule(`"age": 30, "matchesPrefix": ["other/"]`):                      "",
		rule(`"daysSinceCustomTime": 0`):                                    "",
		`"retentionPolicy": {"retentionPeriod": "60"}`:                      "unsafe",
		`"defaultEventBasedHold": true`:                                     "unsafe",
		`"softDeletePolicy": {"retentionDurationSeconds": "604800"}`:        "costly",
		`"softDeletePolicy": {"retentionDurationSeconds": "0"}`:             "",
		versioned + rule(`"daysSinceNoncurrentTime": 0`):                    "",
		versioned + rule(`"isLive": false, "age": 7`):                       "",
		versioned + rule(`"numNewerVersions": 1`):                           "versions",
		versioned + rule(`"isLive": false, "matchesPrefix": ["team/id/c"]`): "versions",
		`"lifecycle": {"rule": [{"action": {"type": "SetStorageClass", "storageClass": "COLDLINE"}, "condition": {"age": 9}}]}`: "costly",
		"403": "unseen",
	} {
		s, err := inspect(t, func(w http.ResponseWriter, _ *http.Request) {
			if document == "403" {
				w.WriteHeader(http.StatusForbidden)
			}
			_, _ = fmt.Fprintf(w, "{%s}", document)
		})
		got := strings.Repeat("expiring", len(s.Expiring)) + strings.Repeat("unsafe", len(s.Unsafe)) + strings.Repeat("costly", len(s.Costly)) + strings.Repeat("unseen", len(s.Unseen)) + strings.Repeat("versions", min(len(s.Versions), 1))
		if err != nil || got != want || s.DangersUnread != (want == "unseen") {
			t.Errorf("%s: %+v, %v; want %q", document, s, err, want)
		}
	}
	if _, err := inspect(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }); !errors.As(err, new(*provider.Error)) {
		t.Errorf("an outage passes for harmless settings: %v", err)
	}
}

func emulator(t *testing.T) provider.Cloud {
	t.Setenv(fileVariable, "")
	c, err := Connect(t.Context(), "http://store.test", nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func inspect(t *testing.T, answer stub) (provider.Settings, error) {
	return emulator(t).Inspect(t.Context(), answer, "b", []string{"team/id/chain/", "team/id/data/"}, "")
}

func TestDeletesArePaced(t *testing.T) {
	b := emulator(t)
	synctest.Test(t, func(t *testing.T) {
		bucket, began := b.Bucket("b"), time.Now()
		for range deleteBurst + deletesPerSecond {
			if err := bucket.Delete(t.Context(), stub(func(http.ResponseWriter, *http.Request) {}), "key"); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began).Round(time.Millisecond); took != time.Second {
			t.Error(took)
		}
	})
}

func TestReservedCharactersOfAKeyAreEncoded(t *testing.T) {
	err := emulator(t).Bucket("b").Delete(t.Context(), stub(func(_ http.ResponseWriter, r *http.Request) {
		if got := r.URL.RequestURI(); got != "/storage/v1/b/b/o/a%2F%24%26%2B%3D%3A%40%20~" {
			t.Error(got)
		}
	}), "a/$&+=:@ ~")
	if err != nil {
		t.Error(err)
	}
}
