package store

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
	"nova/prod/store/provider"
)

// s3Bucket is the provider.Bucket of S3. Its errors are the SDK's, which outcome.go reads.
type s3Bucket struct {
	e       *Endpoint
	name    string
	express bool
	gets    atomic.Pointer[getTemplate]
}

// over chooses the connections of one call.
func over(via provider.Sender) func(*s3.Options) {
	return func(o *s3.Options) { o.HTTPClient = via }
}

// putInput has what every PUT needs.
func (e *Endpoint) putInput(bucket, key string, body io.Reader) *s3.PutObjectInput {
	return &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: body, ServerSideEncryption: e.sse, SSEKMSKeyId: e.kmsKey}
}

// Put implements provider.Bucket.
func (b *s3Bucket) Put(ctx context.Context, via provider.Sender, w provider.Write) error {
	growStack(0)
	in := b.e.putInput(b.name, w.Key, w.Body)
	in.ContentLength, in.ChecksumCRC32C, in.ContentMD5 = &w.Size, unlessEmpty(w.CRC32C), unlessEmpty(w.MD5)
	if !w.Replace {
		in.IfNoneMatch = stringPointer("*")
	}
	var out *s3.PutObjectOutput
	var err error
	if w.NotAfter != 0 {
		out, err = b.e.client.PutObject(expireAt(ctx, w.NotAfter), in, over(via), expiring)
	} else {
		var text []byte // Such an object is small, and the SDK reads it twice to sign it.
		if text, err = io.ReadAll(w.Body); err == nil {
			in.Body = bytes.NewReader(text)
			out, err = b.e.client.PutObject(ctx, in, over(via))
		}
	}
	if err != nil {
		return err
	}
	return b.checkPut(ctx, via, w, aws.ToString(out.ETag))
}

// growStack gives its goroutine the stack that the SDK needs. The SDK's middleware is a hundred calls deep,
// and a stack that doubles on the way down has all these frames adjusted each time.
//
//go:noinline
func growStack(i int) byte {
	var frame [40 << 10]byte
	frame[i] = 1 // The compiler must keep the frame.
	return frame[i/2]
}

// Stat implements provider.Bucket. A HEAD's 404 has no code, and so does not tell a missing object
// from a missing bucket, or from a proxy's fault. A GET of one byte follows it, whose answer has one.
func (b *s3Bucket) Stat(ctx context.Context, via provider.Sender, key string) (provider.Object, error) {
	o := provider.Object{Key: key}
	out, err := b.e.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &b.name, Key: &key}, over(via))
	switch {
	case err == nil && out.ContentLength == nil:
		return o, errNoLength
	case err == nil:
		o.Size, o.Written = *out.ContentLength, aws.ToTime(out.LastModified)
		return o, b.e.habits.objects.CheckObject(answerOf(out.ResultMetadata).Header)
	case faultOf(core.KStat, err).Status != http.StatusNotFound:
		return o, err
	}
	o.Size, err = measure(ctx, via, b, key)
	return o, err
}

// Delete implements provider.Bucket.
func (b *s3Bucket) Delete(ctx context.Context, via provider.Sender, key string) error {
	out, err := b.e.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key}, over(via))
	if err != nil || !b.e.needsProof(out.ResultMetadata) {
		return err
	}
	if _, err := measure(ctx, via, b, key); err == nil || outcome(faultOf(core.KStat, err)) != core.Absent {
		return provider.ErrNotDeleted
	}
	return nil
}

// List implements provider.Bucket. A directory bucket has no order, and takes no Query.After.
func (b *s3Bucket) List(ctx context.Context, via provider.Sender, q provider.Query) (page provider.Page, err error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &q.Prefix, StartAfter: unlessEmpty(q.After), ContinuationToken: unlessEmpty(q.Token)}
	if q.Max > 0 {
		in.MaxKeys = aws.Int32(int32(q.Max))
	}
	if q.Folders {
		in.Delimiter = stringPointer("/")
	}
	out, err := b.e.client.ListObjectsV2(ctx, in, over(via))
	if err != nil {
		return page, err
	}
	if out.IsTruncated == nil { // Some servers leave it out if it is false.
		page.Next = aws.ToString(out.NextContinuationToken)
		if out.Name == nil && page.Next == "" && len(out.Contents)+len(out.CommonPrefixes) == 0 {
			return page, provider.ErrNoListing
		}
	} else if *out.IsTruncated {
		if page.Next = aws.ToString(out.NextContinuationToken); page.Next == "" {
			return page, errCutOff
		}
	}
	for i := range out.Contents {
		o := &out.Contents[i]
		size := aws.ToInt64(o.Size)
		if b.e.habits.sizes.Lacks(o.Size != nil) {
			size = -1
		}
		page.Objects = append(page.Objects, provider.Object{Key: aws.ToString(o.Key), Size: size, Written: aws.ToTime(o.LastModified)})
	}
	for _, folder := range out.CommonPrefixes {
		page.Folders = append(page.Folders, aws.ToString(folder.Prefix))
	}
	return page, nil
}

func unlessEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
