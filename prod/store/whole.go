package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyxml "github.com/aws/smithy-go/encoding/xml"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"nova/core"
	"nova/prod/store/provider"
)

// This file tells a whole success from one that only has its status. The SDK takes any 200 without an error document
// for a success, and gives each missing field its zero value.
//
// An error of this file has no status, so its outcome is Unknown. It never wraps that of a second request, whose
// refusal would pass for a refusal of the first.

// habits are those of an S3 server.
type habits struct {
	objects provider.Habit // reads describe their object
	puts    provider.Habit // a PUT gets an ETag
	sizes   provider.Habit // listings give sizes
}

var (
	errNoETag     = errors.New("the success has no ETag, so the object may not be stored")
	errNoDocument = errors.New("the success has no document")
	errNoLength   = errors.New("the answer has no length")
	errNotAborted = errors.New("the success does not have status 204, and the upload may still exist")
)

// answerOf returns the answer to a successful call of the SDK.
func answerOf(result middleware.Metadata) *http.Response {
	return awsmiddleware.GetRawResponse(result).(*smithyhttp.Response).Response
}

// checkPut judges the success of a PUT by its ETag. Until the server has sent one, the object must be seen to exist.
func (b *s3Bucket) checkPut(ctx context.Context, via provider.Sender, w provider.Write, tag string) error {
	if b.e.habits.puts.Lacks(tag != "") {
		return errNoETag
	}
	if tag != "" || !b.e.habits.objects.Shown() { // Without that habit, a HEAD proves nothing either.
		return nil
	}
	if o, err := b.Stat(ctx, via, w.Key); err != nil || o.Size != w.Size {
		return errNoETag
	}
	return nil
}

// needsProof reports whether the success of a delete or an abort may be a mere status line. S3 answers them with 204,
// and some servers with 200.
func (e *Endpoint) needsProof(result middleware.Metadata) bool {
	return answerOf(result).StatusCode != http.StatusNoContent && e.habits.objects.Shown()
}

// measure reads an object's first byte, for the size that comes with it.
func measure(ctx context.Context, via provider.Sender, b provider.Bucket, key string) (int64, error) {
	first, err := b.Get(ctx, via, provider.Read{Key: key, Len: 1})
	if err != nil && faultOf(core.KStat, err).Status == http.StatusRequestedRangeNotSatisfiable {
		return 0, nil // It is empty.
	} else if err != nil {
		return 0, err
	}
	_ = first.Body.Close()
	if first.Size < 0 {
		return 0, errNoLength
	}
	return first.Size, nil
}

// pageOfObjects asks for one page, and requires the name of each entry.
func (s *Store) pageOfObjects(ctx context.Context, via provider.Sender, q provider.Query) (provider.Page, error) {
	page, err := s.objects.List(ctx, via, q)
	if slices.Contains(page.Folders, "") || slices.ContainsFunc(page.Objects, func(o provider.Object) bool { return o.Key == "" }) {
		return provider.Page{}, provider.ErrNoListing
	}
	return page, err
}

// pageOfUploads asks for one page. If that is not the last one, IsTruncated is set, and so is NextKeyMarker unless
// the page does not say exactly where to go on.
func (s *Store) pageOfUploads(ctx context.Context, in *s3.ListMultipartUploadsInput) (*s3.ListMultipartUploadsOutput, error) {
	out, err := s.client.ListMultipartUploads(ctx, in)
	if err != nil {
		return nil, err
	}
	isBlank := out.IsTruncated == nil && out.Bucket == nil && len(out.Uploads) == 0
	if isBlank || slices.ContainsFunc(out.Uploads, func(u types.MultipartUpload) bool {
		return aws.ToString(u.Key) == "" || aws.ToString(u.UploadId) == ""
	}) {
		return nil, provider.ErrNoListing
	}
	out.IsTruncated = cmp.Or(out.IsTruncated, new(aws.ToString(out.NextKeyMarker) != ""))
	if aws.ToString(out.NextUploadIdMarker) == "" && !s.express { // The key alone would skip its other uploads.
		out.NextKeyMarker = nil
	}
	return out, nil
}

// needsDocument is the option of a call for a bucket's settings, whose whole answer may have no field. Servers
// differ in the name of its root element.
func needsDocument(o *s3.Options) {
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		answer, err := next.Do(r)
		if err != nil || answer.StatusCode >= http.StatusMultipleChoices {
			return answer, err
		}
		text, err := provider.Document(answer)
		if err != nil {
			return nil, err
		}
		root, err := smithyxml.FetchRootElement(xml.NewDecoder(bytes.NewReader(text)))
		if err != nil || strings.EqualFold(root.Name.Local, "html") {
			return nil, errNoDocument
		}
		answer.Body = io.NopCloser(bytes.NewReader(text))
		return answer, nil
	})
}
