package store

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
)

// Uploads calls f for every unfinished multipart upload of the bucket. More is
// set when the server lists only the first of them (one refuses a second page).
// For verify and the sweep of a restore: a duty knows the keys that it asks for.
func (s *Store) Uploads(ctx context.Context, f func(core.Item)) (more bool, err error) {
	strays, err := repeatFor(ctx, core.KFetch, s.guard.admitRequest)
	if err != nil || !s.e.about.Multipart {
		return false, err
	}
	found := false
	if more, err = s.uploads(ctx, s.e.prefix, func(it core.Item) { found = true; f(it) }); err != nil {
		return more, err
	}
	if !found && !more && s.e.prefix != "" {
		// MinIO lists nothing for a prefix that is not a whole key. A role that is limited to a
		// prefix may be refused this listing.
		if more, err = s.uploads(ctx, "", f); err != nil && outcome(faultOf(core.KListUploads, err)) != core.Refused {
			return more, err
		}
	}
	return more, repeat(ctx, core.KFetch, func(ctx context.Context) error { return s.guard.confirm(ctx, strays) })
}

func (s *Store) uploads(ctx context.Context, prefix string, f func(core.Item)) (more bool, err error) {
	in := &s3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: &prefix, MaxUploads: aws.Int32(listPage)}
	for page := 0; ; page++ {
		out, err := repeatFor(ctx, core.KListUploads, func(ctx context.Context) (*s3.ListMultipartUploadsOutput, error) {
			return s.pageOfUploads(ctx, in)
		})
		if err != nil {
			r, err := failed(core.KListUploads, err)
			switch {
			case r.Outcome == core.OK, page == 0 && s.hasNoUploads(err): // no upload was ever begun here
				return false, nil
			case page > 0:
				return true, nil
			}
			return false, err
		}
		for i := range out.Uploads {
			u := &out.Uploads[i]
			if key, ours := strings.CutPrefix(aws.ToString(u.Key), s.e.prefix); ours {
				f(core.Item{Key: key, Upload: aws.ToString(u.UploadId)})
			}
		}
		if more = aws.ToBool(out.IsTruncated); !more || len(out.Uploads) == 0 || aws.ToString(out.NextKeyMarker) == "" {
			return more, nil
		}
		in.KeyMarker, in.UploadIdMarker = out.NextKeyMarker, out.NextUploadIdMarker
	}
}

// hasNoUploads reports whether a listing has failed because the store lacks multipart uploads, and
// none are needed. Where it has them, a process without Config.SinglePut may have left some.
func (s *Store) hasNoUploads(err error) bool {
	return s.e.singlePut.Load() && err != nil && faultOf(core.KListUploads, err).lacking()
}
