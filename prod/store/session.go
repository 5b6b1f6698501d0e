package store

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// sessions holds the credentials of an endpoint's directory buckets. The SDK's own provider would
// create a session with the context of whichever request needs it, and so presign it like that
// request. It would also use a guarded connection, which needs a session first.
type sessions struct {
	e *Endpoint

	mu       sync.Mutex
	byBucket map[string]*session
}

const (
	// A session is renewed in the background from renewAhead before it expires, at most once in
	// renewPause. From sessionMargin before, requests wait for a new one.
	renewAhead    = 2 * time.Minute
	renewPause    = time.Second
	sessionMargin = 30 * time.Second
)

// session is the credentials of one bucket.
type session struct {
	credentials aws.Credentials
	renewal     *renewal  // that is running, or nil
	ended       time.Time // the last renewal
}

type renewal struct {
	done        chan struct{}
	credentials aws.Credentials
	err         error
}

// Retrieve returns a bucket's session.
func (s *sessions) Retrieve(ctx context.Context, bucket string) (aws.Credentials, error) {
	current, awaited := s.look(bucket)
	if awaited == nil {
		return current, nil
	}
	select {
	case <-awaited.done:
		return awaited.credentials, awaited.err
	case <-ctx.Done():
		return aws.Credentials{}, ctx.Err()
	}
}

// look begins a renewal if one is due, and returns it if the credentials are of no more use.
func (s *sessions) look(bucket string) (aws.Credentials, *renewal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.byBucket[bucket]
	if b == nil {
		b = &session{}
		s.byBucket[bucket] = b
	}
	left := time.Until(b.credentials.Expires)
	if b.renewal == nil && (left < sessionMargin || left < renewAhead && time.Since(b.ended) >= renewPause) {
		b.renewal = &renewal{done: make(chan struct{})}
		go s.renew(bucket, b, b.renewal)
	}
	if left < sessionMargin {
		return b.credentials, b.renewal
	}
	return b.credentials, nil
}

func (s *sessions) renew(bucket string, b *session, r *renewal) {
	r.credentials, r.err = s.create(bucket)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.renewal, b.ended = nil, time.Now(); r.err == nil {
		b.credentials = r.credentials
	}
	close(r.done)
}

func (s *sessions) create(bucket string) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(s.e.life, lookWithin)
	defer cancel()
	out, err := s.e.client.CreateSession(ctx, &s3.CreateSessionInput{Bucket: &bucket})
	if err != nil {
		return aws.Credentials{}, fmt.Errorf("create a session of bucket %s, which needs s3express:CreateSession: %w", bucket, err)
	}
	c := out.Credentials
	if c == nil || c.AccessKeyId == nil || c.SecretAccessKey == nil || c.SessionToken == nil || c.Expiration == nil {
		return aws.Credentials{}, fmt.Errorf("create a session of bucket %s: the answer has no whole credentials", bucket)
	}
	return aws.Credentials{
		AccessKeyID: aws.ToString(c.AccessKeyId), SecretAccessKey: aws.ToString(c.SecretAccessKey),
		SessionToken: aws.ToString(c.SessionToken), CanExpire: true, Expires: aws.ToTime(c.Expiration),
	}, nil
}
