package s3store

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
)

// Written is when an object was written, by the store's clock and to the second. It is for people:
// whether the object stands is for Do to say.
func (s *Store) Written(ctx context.Context, key string) (core.Ms, error) {
	full := s.e.prefix + key
	if s.e.backend != nil {
		return s.e.backend.Written(full)
	}
	out, err := s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.bucket, Key: &full})
	if err != nil {
		return 0, fmt.Errorf("ask store %s when %s was written: %w", s.name, key, err)
	}
	if out.LastModified == nil {
		return 0, fmt.Errorf("store %s does not say when %s was written", s.name, key)
	}
	return core.Ms(out.LastModified.UnixMilli()), nil
}
