package cache

import (
	"context"
	"crypto/hmac"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"nova/internal/reload"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	dateFormat = "20060102T150405Z"
	emptyHash  = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	maxSkew    = 15 * time.Minute
)

// signature is how a request says that it was signed: in its headers. An address that is
// signed in its query is refused, since it could be handed on. The request is signed
// again upstream with the same date: what the store would have refused for its age from
// the client, it refuses from the cache.
type signature struct {
	id      string // access key
	region  string
	date    time.Time
	headers []string // that are signed, in lower case
	value   string
	hash    string // of the body, as it is announced
}

// problem is an answer of S3's kind.
type problem struct {
	status     int
	code, text string
}

func denyRequest(code, text string) *problem { return &problem{http.StatusForbidden, code, text} }

// checkSigner checks who signed a request, and when.
func (p *Proxy) checkSigner(r *http.Request) (*signature, client, *problem) {
	c, bad := readSignature(r)
	if bad != nil {
		return nil, client{}, bad
	}
	from, pair, bad := p.clientOf(r.Context(), c.id)
	if bad == nil {
		bad = p.verify(r, c, pair)
	}
	return c, from, bad
}

// verify checks that a request was signed with a key pair, whole and just now.
func (p *Proxy) verify(r *http.Request, c *signature, pair aws.Credentials) *problem {
	for h := range r.Header {
		if h = strings.ToLower(h); strings.HasPrefix(h, "x-amz-") && !slices.Contains(c.headers, h) {
			return denyRequest("AccessDenied", "header "+h+" is not signed")
		}
	}
	if now := p.now(); now.Sub(c.date).Abs() > maxSkew {
		return denyRequest("RequestTimeTooSkewed", "the request was signed at "+c.date.Format(dateFormat)+", and it is "+now.UTC().Format(dateFormat))
	}
	if want, err := c.sign(r, pair); err != nil || !hmac.Equal([]byte(want), []byte(c.value)) {
		return denyRequest("SignatureDoesNotMatch", "the signature is not that of this request with the client's secret key")
	}
	return nil
}

// readSignature reads what a request says of its signature.
func readSignature(r *http.Request) (*signature, *problem) {
	malformed := denyRequest("AccessDenied", "sign the request in its headers, with "+algorithm)
	fields, ok := strings.CutPrefix(r.Header.Get("Authorization"), algorithm+" ")
	if !ok {
		return nil, malformed
	}
	c, credential, signed := &signature{hash: r.Header.Get("X-Amz-Content-Sha256")}, "", ""
	for f := range strings.SplitSeq(fields, ",") {
		name, val, _ := strings.Cut(strings.TrimSpace(f), "=")
		switch name {
		case "Credential":
			credential = val
		case "SignedHeaders":
			signed = val
		case "Signature":
			c.value = val
		}
	}
	scope := strings.Split(credential, "/")
	at, err := time.Parse(dateFormat, r.Header.Get("X-Amz-Date"))
	if err != nil || len(scope) != 5 || scope[1] != at.Format("20060102") || scope[3] != "s3" || scope[4] != "aws4_request" || c.hash == "" {
		return nil, malformed
	}
	c.id, c.region, c.date, c.headers = scope[0], scope[2], at, strings.Split(signed, ";")
	if !slices.Contains(c.headers, "host") {
		return nil, malformed
	}
	return c, nil
}

// sign is the signature that the request has if who sent it has the secret.
func (c *signature) sign(r *http.Request, with aws.Credentials) (string, error) {
	again := &http.Request{Method: r.Method, Host: r.Host, Header: http.Header{}, URL: &url.URL{
		Scheme: "http", Host: r.Host, Path: r.URL.Path, RawPath: r.URL.RawPath, RawQuery: r.URL.RawQuery,
	}}
	for _, h := range c.headers {
		switch h = http.CanonicalHeaderKey(h); h {
		case "Host":
		case "Content-Length":
			again.ContentLength = r.ContentLength
		default:
			again.Header[h] = slices.Clone(r.Header[h])
		}
	}
	if err := c.resign(r.Context(), again, with); err != nil {
		return "", err
	}
	_, signature, _ := strings.Cut(again.Header.Get("Authorization"), "Signature=")
	return signature, nil
}

// resign signs a request in place, as c says.
func (c *signature) resign(ctx context.Context, r *http.Request, with aws.Credentials) error {
	return v4.NewSigner().SignHTTP(ctx, with, r, c.hash, "s3", c.region, c.date, func(o *v4.SignerOptions) {
		o.DisableURIPathEscaping, o.DisableHeaderHoisting = true, true
	})
}

// hops are headers of one connection, and what the client's signature was in.
var hops = []string{"Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
	"Authorization", "X-Amz-Date", "X-Amz-Security-Token", "Expect"}

// sendToStore sends a request on to the store, signed with the proxy's credentials.
func (p *Proxy) sendToStore(ctx context.Context, r *http.Request, c *signature, body io.Reader, n int64) (*http.Response, error) {
	out, err := http.NewRequestWithContext(ctx, r.Method, p.upstream.String(), body)
	if err != nil {
		return nil, fmt.Errorf("make the request for the store: %w", err)
	}
	if out.ContentLength = n; n == 0 {
		out.Body = http.NoBody
	}
	out.URL.Path, out.URL.RawPath, out.URL.RawQuery = r.URL.Path, r.URL.RawPath, r.URL.RawQuery
	out.Header = r.Header.Clone()
	for _, h := range hops {
		out.Header.Del(h)
	}
	with, err := p.creds.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the credentials for the store: %w", err)
	}
	if err := c.resign(ctx, out, with); err != nil {
		return nil, fmt.Errorf("sign the request for the store: %w", err)
	}
	resp, err := p.http.RoundTrip(out)
	if renewed, ok := p.creds.(*reload.Credentials); ok {
		renewed.Observe(resp, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s at the store: %w", r.Method, r.URL.Path, err)
	}
	return resp, nil
}
