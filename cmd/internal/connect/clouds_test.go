package connect

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"nova/cmd/internal/cmdio"
	"nova/core"
	"nova/prod/status"
)

func parsedCluster(t *testing.T, flags string) *ClusterFlags {
	var c ClusterFlags
	f := pflag.NewFlagSet("test", pflag.ContinueOnError)
	c.Register(f)
	c.Prices = RegisterPrices(f)
	if err := f.Parse(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}
	return &c
}

func TestFlagsThatAProviderWouldIgnoreAreRefused(t *testing.T) {
	for flags, want := range map[string]string{
		"gs://a --s3 http://127.0.0.1:1":         "give any other address as --cloud-endpoint",
		"az://a --s3-kms-key key":                "only for S3",
		"gs://a --express-directory":             "only for S3",
		"az://a --object-cache-instances a.test": "caches serve only S3",
		"s3://a":                                 "--cloud-endpoint is for gs:// and az://",
	} {
		_, err := parsedCluster(t, "--cloud-endpoint http://127.0.0.1:1 --standard-bucket "+flags).S3(t.Context())
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
}

func TestPricesAreTheProvidersUnlessGiven(t *testing.T) {
	for flags, want := range map[string]status.Prices{
		"s3://a":                             status.DefaultPrices(),
		"az://a":                             {Put: 0.0055, Get: 0.00044},
		"az://a --price-per-1000-puts 0.005": {Put: 0.005, Get: 0.00044},
	} {
		if got := *parsedCluster(t, "--standard-bucket "+flags).shownPrices(); got != want {
			t.Errorf("%s: %v, want %v", flags, got, want)
		}
	}
}

// Spec R79.
func TestTheFlagOfObjectCachesReachesTheCluster(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	c := parsedCluster(t, "--standard-bucket a --s3 "+server.URL+" --object-cache-instances "+server.URL)
	c.WithoutEtcd = true
	cfg, _, err := c.Config(t.Context(), &cmdio.Call{}, core.SpecDials(), slog.New(slog.DiscardHandler))
	if err != nil || !slices.Equal(cfg.Caches, []string{server.URL}) {
		t.Errorf("the caches are %v, want %s: %v", cfg.Caches, server.URL, err)
	}
}
