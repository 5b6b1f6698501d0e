package store

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
	"nova/prod/driver"
)

// errTooLate is why a mutation was not sent: its NotAfter has come, or is less
// than a second away, which a signature cannot express.
var errTooLate = fmt.Errorf("%w: its time has run out (NotAfter)", driver.ErrNotSent)

// maxExpires is the longest life that a signature in a query may have.
const maxExpires = 7 * 24 * 60 * 60

type notAfterKey struct{}

// signedAtKey makes a request look as if it had been signed at another time, for
// the probe of expiries.
type signedAtKey struct{}

// signer signs requests in their headers, and those whose context carries a
// NotAfter in their query, with an expiry that the server enforces.
type signer struct {
	last atomic.Pointer[secretSigner]
	now  func() core.Ms
}

func newSigner(now func() core.Ms) *signer { return &signer{now: now} }

// secretSigner signs with one secret. The SDK's signer caches its derived key by the access key's id,
// and would use an old secret for the rest of the day.
type secretSigner struct {
	*v4.Signer
	secret string
}

func (s *signer) with(secret string) *secretSigner {
	last := s.last.Load()
	if last == nil || last.secret != secret {
		last = &secretSigner{v4.NewSigner(), secret}
		s.last.Store(last)
	}
	return last
}

// SignHTTP signs r in place. The SDK calls it for every attempt, whatever scheme
// the bucket wants (an Express session's token is in the credentials).
func (s *signer) SignHTTP(ctx context.Context, c aws.Credentials, r *http.Request, hash, service, region string, t time.Time, opts ...func(*v4.SignerOptions)) error {
	if g, ok := ctx.Value(templateKey{}).(*getTemplate); ok {
		g.fill(r, hash, service, region, opts)
	}
	until, ok := ctx.Value(notAfterKey{}).(core.Ms)
	if !ok {
		return s.with(c.SecretAccessKey).SignHTTP(ctx, c, r, hash, service, region, t, opts...)
	}
	now := s.now()
	if at, ok := ctx.Value(signedAtKey{}).(core.Ms); ok {
		now = at
	}
	date := time.UnixMilli(int64(now))
	expires := int64(until/1000) - date.Unix() // both cut to seconds: the server's last moment is not after until
	if until <= now || expires < 1 {
		return errTooLate
	}
	q := r.URL.Query()
	q.Set("X-Amz-Expires", strconv.FormatInt(min(expires, maxExpires), 10))
	const session = "X-Amz-S3session-Token" // The SDK's presigned requests have it in the query.
	if token := r.Header.Get(session); token != "" {
		q.Set(session, token)
		r.Header.Del(session)
	}
	r.URL.RawQuery = q.Encode()
	r.Header.Del("X-Amz-Content-Sha256")
	// Headers stay headers (some servers look for conditions and checksums only
	// there), and are covered by the signature.
	opts = append(opts, func(o *v4.SignerOptions) { o.DisableHeaderHoisting = true })
	signed, _, err := s.with(c.SecretAccessKey).PresignHTTP(ctx, c, r, "UNSIGNED-PAYLOAD", service, region, date, opts...)
	if err != nil {
		return fmt.Errorf("sign request with an expiry: %w", err)
	}
	u, err := url.Parse(signed)
	if err != nil {
		return fmt.Errorf("parse signed address: %w", err)
	}
	r.URL = u
	return nil
}

// expireAt makes the requests under ctx expire at notAfter.
func expireAt(ctx context.Context, notAfter core.Ms) context.Context {
	return context.WithValue(ctx, notAfterKey{}, notAfter)
}

// expiring are the options of a call under until: its body is not hashed.
func expiring(o *s3.Options) {
	o.APIOptions = append(o.APIOptions, v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)
}
