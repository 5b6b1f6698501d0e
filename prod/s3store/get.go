package s3store

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/encoding/httpbinding"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// getTemplate is how the SDK addressed and signed a GET of a bucket. The SDK builds its middleware
// and resolves the endpoint for every request, which is most of the cost of a small read. Later
// GETs follow the template instead.
type getTemplate struct {
	signer                s3.HTTPSignerV4
	url, query, agent     string // url lacks the key
	hash, service, region string
	options               []func(*v4.SignerOptions)
}

// templateKey marks the context of a GET from which the signer fills a *getTemplate. The SDK ignores
// a signer that is given for one call.
type templateKey struct{}

func (g *getTemplate) fill(r *http.Request, hash, service, region string, o []func(*v4.SignerOptions)) {
	g.url, g.query, _ = strings.Cut(r.URL.String(), "?")
	g.agent, g.hash, g.service, g.region, g.options = r.UserAgent(), hash, service, region, slices.Clip(o)
}

// getter sends a GET.
type getter func(context.Context, *s3.GetObjectInput) (*s3.GetObjectOutput, error)

// getObject is GetObject of a key and a range. It gives the body, its length and its range.
func (s *Store) getObject(ctx context.Context, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	if s.http == nil || s.e.backend != nil {
		return s.getUnguarded(ctx, in)
	}
	return s.getOver(ctx, s.http, in)
}

// getUnguarded uses connections that have not shown the cluster's object.
func (s *Store) getUnguarded(ctx context.Context, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	if s.e.backend != nil {
		return s.getFromBackend(ctx, *in.Key)
	}
	return s.e.client.GetObject(ctx, in)
}

func (s *Store) getOver(ctx context.Context, over s3.HTTPClient, in *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	if s.express { // A directory bucket needs the SDK's sessions.
		return s.client.GetObject(ctx, in, func(o *s3.Options) { o.HTTPClient = over })
	}
	path, g := httpbinding.EscapePath(*in.Key, false), s.gets.Load()
	if g == nil {
		g = &getTemplate{signer: s.e.options.HTTPSignerV4}
		out, err := s.client.GetObject(context.WithValue(ctx, templateKey{}, g), in, func(o *s3.Options) { o.HTTPClient = over })
		if base, plain := strings.CutSuffix(g.url, path); err == nil && plain && g.service == "s3" {
			g.url = base
			s.gets.Store(g)
		}
		return out, err
	}
	request, err := g.request(ctx, s.e.options.Credentials, path, in)
	if err != nil {
		return nil, fmt.Errorf("sign a GET of %s: %w", *in.Key, err)
	}
	answer, err := over.Do(request)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusPartialContent {
		defer func() { _ = answer.Body.Close() }()
		return s.client.GetObject(ctx, in, func(o *s3.Options) { // The SDK decodes the error.
			o.HTTPClient = smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) { return answer, nil })
		})
	}
	out := &s3.GetObjectOutput{Body: answer.Body, ContentLength: &answer.ContentLength}
	if span := answer.Header.Get("Content-Range"); span != "" {
		out.ContentRange = &span
	}
	return out, nil
}

func (g *getTemplate) request(ctx context.Context, from aws.CredentialsProvider, path string, in *s3.GetObjectInput) (*http.Request, error) {
	credentials, err := from.Retrieve(ctx)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.url+path, nil)
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = g.query
	r.Header = http.Header{"User-Agent": {g.agent}, "Accept-Encoding": {"identity"}, "X-Amz-Content-Sha256": {g.hash}}
	if in.Range != nil {
		r.Header.Set("Range", *in.Range)
	}
	if in.IfNoneMatch != nil {
		r.Header.Set("If-None-Match", *in.IfNoneMatch)
	}
	return r, g.signer.SignHTTP(ctx, credentials, r, g.hash, g.service, g.region, time.Now(), g.options...)
}
