package gcs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"

	"nova/internal/reload"
	"nova/internal/wholefile"
	"nova/prod/store/provider"
)

const (
	defaultEndpoint = "https://storage.googleapis.com"
	defaultUniverse = "googleapis.com"
	fileVariable    = "GOOGLE_APPLICATION_CREDENTIALS"
	// scope is wide, because impersonation needs it. The account's roles limit what is allowed.
	scope       = "https://www.googleapis.com/auth/cloud-platform"
	tokenWithin = 30 * time.Second
)

// Connect finds the application default credentials, and gets a first token over a transport.
//
// With an endpoint only the file that GOOGLE_APPLICATION_CREDENTIALS names is used, and no metadata
// service is asked. An endpoint without TLS needs no credentials: that is an emulator.
func Connect(ctx context.Context, endpoint string, transport http.RoundTripper) (provider.Cloud, error) {
	address, private, err := provider.CheckEndpoint(cmp.Or(endpoint, defaultEndpoint))
	if err != nil {
		return nil, err
	}
	if endpoint != "" {
		transport = withoutMetadata{transport}
	}
	load := (&tokens{client: &http.Client{Transport: transport, Timeout: tokenWithin, CheckRedirect: provider.KeepSecret}}).load
	switch hasFile := os.Getenv(fileVariable) != ""; {
	case hasFile && !private:
		return nil, fmt.Errorf("%s has no TLS, so tokens for %s could be read on the way: use https, or unset %s for an emulator", address, name, fileVariable)
	case endpoint != "" && !hasFile && strings.HasPrefix(address, "https:"):
		return nil, fmt.Errorf("find credentials for %s at %s: set %s, since an explicit endpoint rules out the machine's account", name, address, fileVariable)
	case endpoint != "" && !hasFile:
		load = anonymous
	}
	first, err := load(ctx)
	if err != nil {
		return nil, fmt.Errorf("find credentials for %s: attach a service account, set %s, or run gcloud auth application-default login: %w", name, fileVariable, err)
	}
	return &cloud{url: address, credentials: reload.NewCredentials(first, load)}, nil
}

func anonymous(context.Context) (reload.Access, error) {
	return reload.Access{Signer: &reload.Signer{Store: name, Source: "none", Sign: func(*http.Request, time.Time) error { return nil }}}, nil
}

type tokens struct{ client *http.Client }

// load reads the credentials anew, and gets a token. The library does not watch the context throughout.
func (t *tokens) load(ctx context.Context) (reload.Access, error) {
	var signer *reload.Signer
	done := make(chan error, 1)
	go func() {
		var err error
		signer, err = newSigner(context.WithValue(ctx, oauth2.HTTPClient, t.client))
		done <- err
	}()
	select {
	case err := <-done:
		return reload.Access{Signer: signer}, err
	case <-ctx.Done():
		return reload.Access{}, ctx.Err()
	}
}

func newSigner(ctx context.Context) (*reload.Signer, error) {
	if err := wholefile.Credentials.CheckVariables(fileVariable); err != nil {
		return nil, err
	}
	found, err := google.FindDefaultCredentials(ctx, scope)
	if err != nil {
		return nil, err
	}
	source := found.TokenSource
	if isSovereignKey(found) {
		// A sovereign cloud exchanges no key for a token, and accepts one that the key has signed.
		if source, err = google.JWTAccessTokenSourceWithScope(found.JSON, scope); err != nil {
			return nil, err
		}
	}
	token, err := source.Token()
	if err != nil {
		return nil, err
	}
	expires := token.Expiry.Round(0) // The monotonic clock stops while the machine is suspended.
	s := &reload.Signer{Store: name, Source: "file", Expires: expires, Sign: func(r *http.Request, _ time.Time) error {
		token.SetAuthHeader(r)
		return nil
	}}
	if found.JSON == nil {
		s.Source, s.OfMachine = "metadata service", true
	}
	return s, nil
}

func isSovereignKey(c *google.Credentials) bool {
	if _, notAKey := google.JWTConfigFromJSON(c.JSON); notAKey != nil {
		return false
	}
	universe, err := c.GetUniverseDomain() // That of a key is in its file, so no metadata service is asked.
	return err == nil && universe != defaultUniverse
}

// withoutMetadata refuses requests to metadata services, which a file of federated credentials can name.
type withoutMetadata struct{ http.RoundTripper }

func (t withoutMetadata) RoundTrip(r *http.Request) (*http.Response, error) {
	if isMetadataHost(r.URL.Hostname()) || r.URL.Host == os.Getenv("GCE_METADATA_HOST") {
		return nil, errors.New("no metadata service is asked when the store has an explicit endpoint")
	}
	return t.RoundTripper.RoundTrip(r)
}

func isMetadataHost(host string) bool {
	host, ip := strings.TrimSuffix(strings.ToLower(host), "."), net.ParseIP(host)
	return ip.IsLinkLocalUnicast() || ip.Equal(net.ParseIP("fd00:ec2::254")) || host == "metadata.google.internal" || host == "metadata"
}
