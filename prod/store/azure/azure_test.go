package azure

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/prod/store/provider"
)

const endpoint = "https://store.test/account"

// stub answers every request in the process, so nothing reaches a network.
type stub http.HandlerFunc

func (s stub) RoundTrip(r *http.Request) (*http.Response, error) { return s.Do(r) }

func (s stub) Do(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s(w, r)
	answer := w.Result()
	answer.Request = r
	return answer, nil
}

// useVariables leaves only the given settings of Azure, and no az command.
func useVariables(t *testing.T, variables map[string]string) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AZURE_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("PATH", t.TempDir())
	t.Setenv(accountVariable, "account")
	for name, value := range variables {
		t.Setenv(name, value)
	}
}

// identity is a workload identity. Its service gives tokens of an hour, and hands other requests on.
func identity(t *testing.T, store stub) stub {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("assertion"), 0o600); err != nil {
		t.Fatal(err)
	}
	const authority = "https://login.test/adfs" // Such a tenant needs no discovery at Microsoft.
	useVariables(t, map[string]string{"AZURE_AUTHORITY_HOST": "https://login.test/", "AZURE_TENANT_ID": "adfs", "AZURE_CLIENT_ID": "client", "AZURE_FEDERATED_TOKEN_FILE": file})
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Host == "store.test":
			store(w, r)
		case r.URL.Host != "login.test":
			t.Errorf("%s is asked", r.URL)
		case r.Method == http.MethodGet:
			_, _ = fmt.Fprintf(w, `{"issuer": %q, "authorization_endpoint": "%[1]s/authorize", "token_endpoint": "%[1]s/token"}`, authority)
		default:
			_, _ = fmt.Fprintf(w, `{"access_token": "%d", "token_type": "Bearer", "expires_in": 3600}`, time.Now().Add(time.Hour).Unix())
		}
	}
}

func TestRefusalsNameTheirRemedy(t *testing.T) {
	refused := func(endpoint string, service stub, want string) {
		t.Helper()
		if _, err := Connect(t.Context(), "", endpoint, service); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	refused(endpoint, identity(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }), "Storage Blob Delegator")
	refused(endpoint, identity(t, func(http.ResponseWriter, *http.Request) {}), "is not a user delegation key")
	nothing := stub(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s is asked", r.URL) })
	refused("http://store.test", nothing, "has no TLS")
	useVariables(t, nil)
	refused(endpoint, nothing, "run az login")                          // No managed identity is tried.
	useVariables(t, map[string]string{regionVariable: "TryAutoDetect"}) // There is no identity that could ask.
	refused(endpoint, nothing, "name the region")
	useVariables(t, map[string]string{keyVariable: "not base64!"})
	refused(endpoint, nothing, "is not in base64")
	useVariables(t, map[string]string{accountVariable: "other.test/"})
	refused(endpoint, nothing, "set "+accountVariable)
}

func withKey(t *testing.T) provider.Cloud {
	useVariables(t, map[string]string{keyVariable: "a2V5"})
	c, err := Connect(t.Context(), "", endpoint, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Spec B8, B7.
func TestSettings(t *testing.T) {
	for header, want := range map[[2]string]string{
		{"X-Ms-Is-Hns-Enabled", "false"}:        "",
		{"X-Ms-Is-Hns-Enabled", "true"}:         "unsafe",
		{"X-Ms-Access-Tier", "Hot"}:             "",
		{"X-Ms-Access-Tier", "Cool"}:            "costly",
		{"X-Ms-Version-Id", "1"}:                "versions",
		{"X-Ms-Delete-Type-Permanent", "false"}: "costly",
	} {
		s, err := withKey(t).Inspect(t.Context(), stub(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(header[0], header[1])
			w.WriteHeader(map[string]int{http.MethodGet: 200, http.MethodHead: 200, http.MethodPut: 201, http.MethodDelete: 202}[r.Method])
		}), "c", nil, "scratch")
		got := strings.Repeat("unsafe", len(s.Unsafe)) + strings.Repeat("costly", len(s.Costly)) + strings.Repeat("versions", min(len(s.Versions), 1))
		if err != nil || got != want || len(s.Unseen) != 1 {
			t.Errorf("%s: %+v, %v; want %q", header, s, err, want)
		}
	}
}

// The version follows the library. Accounts may refuse a new one for months, so accept it here only once all regions have it.
func TestListingsNameADeployedVersionAndOnePlaceToBegin(t *testing.T) {
	const deployed = "2026-06-06"
	for token, startFrom := range map[string]string{"": "key", "marker": ""} {
		_, err := withKey(t).Bucket("c").List(t.Context(), stub(func(w http.ResponseWriter, r *http.Request) {
			q, version := r.URL.Query(), r.Header.Get("X-Ms-Version")
			if version != deployed || q.Get("sv") != deployed || q.Get("marker") != token || q.Get("startFrom") != startFrom {
				t.Errorf("version %s, query %v", version, q)
			}
			_, _ = io.WriteString(w, "<EnumerationResults/>")
		}), provider.Query{After: "key", Token: token})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestATailTakesASecondRequestOnlyForALongBlob(t *testing.T) {
	for length, want := range map[int64]string{4: "6789 in 2", 10: "0123456789 in 1", 99: "0123456789 in 1"} {
		requests := 0
		content, err := withKey(t).Bucket("c").Get(t.Context(), stub(func(w http.ResponseWriter, r *http.Request) {
			requests++
			r.Header.Set("Range", r.Header.Get("X-Ms-Range"))
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
		}), provider.Read{Key: "key", Len: length, Tail: true})
		if err != nil {
			t.Fatal(err)
		}
		if tail, _ := io.ReadAll(content.Body); fmt.Sprintf("%s in %d", tail, requests) != want || content.Size != 10 {
			t.Errorf("%s in %d, of %d; want %s", tail, requests, content.Size, want)
		}
	}
}

func TestBlobNamesKeepKeysAndTheirOrder(t *testing.T) {
	key := rapid.StringMatching(`[-./0~]{0,6}0`)
	rapid.Check(t, func(t *rapid.T) {
		a, b := key.Draw(t, "a"), key.Draw(t, "b")
		if keyOf(blobName(a)) != a || strings.Contains(blobName(a), "./") || strings.Compare(a, b) != strings.Compare(blobName(a), blobName(b)) {
			t.Fatalf("%q and %q", blobName(a), blobName(b))
		}
	})
}

// Spec A2.
func TestARefusedSignatureIsExplainedAndNotQuoted(t *testing.T) {
	for detail, want := range map[string]string{
		"Signature not valid in the specified time frame: Expiry [then] - Current [now]": "Current [now]. Refused.",
		"Signature did not match. String to sign used was secret":                        "did not match. Refused.",
		"The signature 'secret' is wrong.":                                               "Refused.",
	} {
		err := withKey(t).Bucket("c").Delete(t.Context(), stub(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = fmt.Fprintf(w, "<Error><Message>Refused.</Message><AuthenticationErrorDetail>%s</AuthenticationErrorDetail></Error>", detail)
		}), "key")
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "secret") {
			t.Errorf("%s, want %q", text, want)
		}
	}
}
