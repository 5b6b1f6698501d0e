package store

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

	"nova/prod/store/provider"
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

// Get implements provider.Bucket.
func (b *s3Bucket) Get(ctx context.Context, via provider.Sender, r provider.Read) (provider.Content, error) {
	in := &s3.GetObjectInput{Bucket: &b.name, Key: &r.Key}
	if span := r.Range(); span != "" {
		in.Range = &span
	}
	if r.Fresh { // No object has this tag. An object cache sends such a request on.
		in.IfNoneMatch = stringPointer(`"none"`)
	}
	answer, err := b.getObject(ctx, via, in)
	if err != nil {
		return provider.Content{}, err
	}
	return provider.ContentOf(answer, r, &b.e.habits.objects)
}

// rawObject returns the answer from which the SDK has read an object.
func rawObject(out *s3.GetObjectOutput, err error) (*http.Response, error) {
	if err != nil {
		return nil, err
	}
	answer := *answerOf(out.ResultMetadata)
	answer.Body = out.Body
	return &answer, nil
}

// getObject is the SDK's GetObject, but returns the answer itself.
func (b *s3Bucket) getObject(ctx context.Context, via provider.Sender, in *s3.GetObjectInput) (*http.Response, error) {
	if b.express { // A directory bucket needs the SDK's sessions.
		return rawObject(b.e.client.GetObject(ctx, in, over(via)))
	}
	path, g := httpbinding.EscapePath(*in.Key, false), b.gets.Load()
	if g == nil {
		g = &getTemplate{signer: b.e.options.HTTPSignerV4}
		out, err := b.e.client.GetObject(context.WithValue(ctx, templateKey{}, g), in, over(via))
		if base, plain := strings.CutSuffix(g.url, path); err == nil && plain && g.service == "s3" {
			g.url = base
			b.gets.Store(g)
		}
		return rawObject(out, err)
	}
	request, err := g.request(ctx, b.e.options.Credentials, path, in)
	if err != nil {
		return nil, fmt.Errorf("sign a GET of %s: %w", *in.Key, err)
	}
	answer, err := via.Do(request)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode != http.StatusOK && answer.StatusCode != http.StatusPartialContent {
		defer func() { _ = answer.Body.Close() }()
		return rawObject(b.e.client.GetObject(ctx, in, func(o *s3.Options) { // The SDK decodes the error.
			o.HTTPClient = smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) { return answer, nil })
		}))
	}
	return answer, nil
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
