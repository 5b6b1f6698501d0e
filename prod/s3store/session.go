package s3store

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
	byBucket map[string]*aws.CredentialsCache
}

// Retrieve returns a bucket's session, and renews it a minute before it expires.
func (s *sessions) Retrieve(ctx context.Context, bucket string) (aws.Credentials, error) {
	s.mu.Lock()
	cache := s.byBucket[bucket]
	if cache == nil {
		create := func(context.Context) (aws.Credentials, error) { return s.create(bucket) }
		cache = aws.NewCredentialsCache(aws.CredentialsProviderFunc(create), func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = time.Minute })
		s.byBucket[bucket] = cache
	}
	s.mu.Unlock()
	return cache.Retrieve(ctx)
}

func (s *sessions) create(bucket string) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(s.e.life, lookWithin)
	defer cancel()
	out, err := s.e.client.CreateSession(ctx, &s3.CreateSessionInput{Bucket: &bucket})
	if err != nil {
		return aws.Credentials{}, fmt.Errorf("create a session of bucket %s, which needs s3express:CreateSession: %w", bucket, err)
	}
	c := out.Credentials
	if c == nil {
		return aws.Credentials{}, fmt.Errorf("create a session of bucket %s: the answer has no credentials", bucket)
	}
	return aws.Credentials{
		AccessKeyID: aws.ToString(c.AccessKeyId), SecretAccessKey: aws.ToString(c.SecretAccessKey),
		SessionToken: aws.ToString(c.SessionToken), CanExpire: true, Expires: aws.ToTime(c.Expiration),
	}, nil
}
