package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"nova/internal/provider"
	"nova/internal/provider/azure"
	"nova/internal/provider/google"
	"nova/prod/overview"
	"nova/prod/s3store"
)

const cloudEndpointFlag = "cloud-endpoint"

// clouds are the providers other than S3, by the scheme of their URLs.
var clouds = map[string]struct {
	connect func(ctx context.Context, account, endpoint string, forTokens http.RoundTripper) (provider.Cloud, error)
	prices  overview.Prices
}{
	"gs": {connectGoogle, overview.Prices{Put: google.PutPrice, Get: google.GetPrice}},
	"az": {azure.ConnectTo, overview.Prices{Put: azure.PutPrice, Get: azure.GetPrice}},
}

// connectGoogle needs no account: the names of Google's buckets are global.
func connectGoogle(ctx context.Context, _, endpoint string, forTokens http.RoundTripper) (provider.Cloud, error) {
	return google.Connect(ctx, endpoint, forTokens)
}

// scheme is that of the buckets' URLs. A bucket that is given by name alone takes the others'.
func (s *s3Flags) scheme() string {
	for _, a := range s.addresses {
		if a.Scheme != "" {
			return a.Scheme
		}
	}
	return "s3"
}

// cloudConfig finds the credentials of a provider other than S3. It refuses flags that it would ignore,
// since requests would then go elsewhere, or be less protected, than the user expects.
func (c *clusterFlags) cloudConfig(ctx context.Context, prefix string, names map[string]string) (cfg s3store.Config, err error) {
	switch scheme := c.scheme(); {
	case c.endpoint != "":
		return cfg, fmt.Errorf("--s3 or NOVA_S3 is set, and the bucket is %s://: unset it, and give any other address as --%s", scheme, cloudEndpointFlag)
	case c.kmsKey != "":
		return cfg, fmt.Errorf("--s3-kms-key is only for S3: for %s://, set the bucket's default key", scheme)
	case c.directory:
		return cfg, fmt.Errorf("--express-directory is only for S3, and the bucket is %s://", scheme)
	case len(c.dials.caches) > 0:
		return cfg, errCacheNeedsS3
	}
	cfg = s3store.Config{Prefix: prefix, Renamed: names, AllowVersioning: c.allowVersioning}
	cfg.Cloud, err = clouds[c.scheme()].connect(ctx, c.account, c.cloudEndpoint, http.DefaultTransport)
	return cfg, err
}

var errCacheNeedsS3 = errors.New("object caches serve only S3: leave them out for gs:// and az://")

// shownPrices are those of the flags, or else the provider's.
func (c *clusterFlags) shownPrices() *overview.Prices {
	cloud, ok := clouds[c.scheme()]
	if !ok || c.prices == nil {
		return c.prices
	}
	if c.flags.Changed(putPriceFlag) {
		cloud.prices.Put = c.prices.Put
	}
	if c.flags.Changed(getPriceFlag) {
		cloud.prices.Get = c.prices.Get
	}
	return &cloud.prices
}
