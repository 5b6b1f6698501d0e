package store

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store/provider"
)

// create writes a whole object unless one stands.
func (s *Store) create(ctx context.Context, op *core.Op, body *driver.Body) (core.Reply, error) {
	useCRC := !s.noCRC.Load()
	err := s.putOnce(ctx, op, body, useCRC)
	if err != nil && useCRC && body.HasCRC && faultOf(op.Kind, err).mayLackCRC() {
		if err = s.putOnce(ctx, op, body, false); err == nil && !s.noCRC.Swap(true) {
			s.e.log.Info("a store refuses CRC-32C: PUTs carry an MD5 instead", "store", string(s.name))
		}
	}
	if err != nil {
		return failed(op.Kind, err)
	}
	return core.Reply{}, nil
}

func (s *Store) putOnce(ctx context.Context, op *core.Op, body *driver.Body, useCRC bool) error {
	return conditional(ctx, func() error {
		w := s.writeOf(op.Key, body.N, op.Until)
		if !w.InTime() {
			return errTooLate
		}
		if err := announceChecksum(&w, body, useCRC); err != nil {
			return err
		}
		r := body.Open()
		defer func() { _ = r.Close() }()
		w.Body = r
		began := time.Now()
		err := s.objects.Put(ctx, s.http, w)
		if err == nil && !strings.HasPrefix(op.Key[len(s.e.prefix):], "data/") { // Such a body is fetched as it is sent.
			s.e.notePut(body.N, time.Since(began))
		}
		return err
	})
}

// writeOf is a create that expires, without its body. The key is complete.
func (s *Store) writeOf(key string, size int64, notAfter core.Ms) provider.Write {
	return provider.Write{Key: key, Size: size, NotAfter: notAfter, InTime: func() bool {
		return s.e.now()/1000 < notAfter/1000 // A signature counts whole seconds.
	}}
}

// putText writes a small object without an expiry. The key is complete.
func (s *Store) putText(ctx context.Context, via provider.Sender, key, text string, replace bool) error {
	return withinKeyLimit(ctx, func() error {
		return s.objects.Put(ctx, via, provider.Write{Key: key, Body: strings.NewReader(text), Size: int64(len(text)), Replace: replace})
	})
}

func (s *Store) createUpload(ctx context.Context, op *core.Op) (core.Reply, error) {
	out, err := s.client.CreateMultipartUpload(expireAt(ctx, op.Until),
		&s3.CreateMultipartUploadInput{Bucket: &s.bucket, Key: &op.Key, ServerSideEncryption: s.e.sse, SSEKMSKeyId: s.e.kmsKey}, expiring)
	if err != nil {
		return failed(op.Kind, err)
	}
	if aws.ToString(out.UploadId) == "" {
		return unknown("create upload of %s/%s: the answer has no id", s.name, op.Key)
	}
	return core.Reply{Val: *out.UploadId}, nil
}

func (s *Store) uploadPart(ctx context.Context, op *core.Op, body *driver.Body) (core.Reply, error) {
	r := body.Open()
	defer func() { _ = r.Close() }()
	var sent io.Reader = r
	var digest *partDigest
	if s.checkParts.Load() {
		digest = newPartDigest()
		sent = io.TeeReader(r, digest)
	}
	out, err := s.client.UploadPart(expireAt(ctx, op.Until), &s3.UploadPartInput{
		Bucket: &s.bucket, Key: &op.Key, UploadId: stringPointer(op.Upload()), PartNumber: &op.Num,
		Body: sent, ContentLength: &body.N,
	}, expiring)
	if err != nil {
		return failed(op.Kind, err)
	}
	if aws.ToString(out.ETag) == "" {
		return unknown("upload part %d of %s/%s: the answer has no tag", op.Num, s.name, op.Key)
	}
	if digest != nil && out.ServerSideEncryption == "" && !digest.matches(*out.ETag) {
		return unknown("upload part %d of %s/%s: the store received other bytes than were sent: check the network, or use https", op.Num, s.name, op.Key)
	}
	return core.Reply{Val: *out.ETag}, nil
}

// copyPart copies a range of an object of the same endpoint. A missing source is
// Refused with driver.SourceAbsent; a missing upload is Absent.
func (s *Store) copyPart(ctx context.Context, op *core.Op) (core.Reply, error) {
	if len(op.Body) != 1 || op.Body[0].Kind != core.Range || op.Body[0].Len <= 0 {
		return refuse("copy part %d of %s/%s: it needs one range of bytes", op.Num, s.name, op.Key)
	}
	p := &op.Body[0]
	reply, err := core.Reply{}, error(nil)
	for _, from := range append([]core.Obj{p.From}, p.Also...) {
		at := s.e.store(from.Store)
		if at == nil {
			return refuse("copy part %d of %s/%s: store %s is at another endpoint: fetch the bytes instead", op.Num, s.name, op.Key, from.Store)
		}
		strays, wrong := at.guard.admitRequest(ctx)
		if wrong == nil {
			reply, err = s.copyFrom(ctx, op, copySource(at.bucket, s.e.prefix+from.Key), fmt.Sprintf("bytes=%d-%d", p.Off, p.Off+p.Len-1))
			if reply.Outcome == core.Refused && at.markersBlock.Load() { // Such a store takes a marker for an empty source.
				if source, _ := at.headObject(ctx, s.e.prefix+from.Key); source.Outcome == core.Absent {
					reply.Val = driver.SourceAbsent
				}
			}
			if reply.Val != driver.SourceAbsent {
				break
			}
			wrong = at.guard.confirm(ctx, strays)
		}
		if wrong != nil {
			return core.Reply{Outcome: core.Refused, Val: driver.SourceUnavailable}, wrong
		}
	}
	return reply, err
}

func (s *Store) copyFrom(ctx context.Context, op *core.Op, source, rng string) (core.Reply, error) {
	out, err := s.client.UploadPartCopy(expireAt(ctx, op.Until), &s3.UploadPartCopyInput{
		Bucket: &s.bucket, Key: &op.Key, UploadId: stringPointer(op.Upload()), PartNumber: &op.Num,
		CopySource: &source, CopySourceRange: &rng,
	}, expiring)
	if err != nil {
		f := faultOf(op.Kind, err)
		if f.lacking() { // whatever the probe found: the next attempt sends the bytes
			s.noCopy.Store(true)
		}
		reply := core.Reply{Outcome: outcome(f)}
		if f.Code == "NoSuchKey" || f.Code == "NoSuchVersion" { // The latter is the Versity gateway's, in a versioned bucket.
			reply.Val = driver.SourceAbsent
		}
		return reply, f
	}
	if out.CopyPartResult == nil || aws.ToString(out.CopyPartResult.ETag) == "" {
		return unknown("copy part %d of %s/%s: the answer has no tag", op.Num, s.name, op.Key)
	}
	return core.Reply{Val: *out.CopyPartResult.ETag}, nil
}

// copySource writes an object's address for a header: servers unescape it once,
// and some take a bare '+' for a space.
func copySource(bucket, key string) string {
	const plain = "-_.~/"
	var b strings.Builder
	for _, c := range []byte(bucket + "/" + key) {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte(plain, c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// complete finishes an upload unless an object stands. Some servers answer the
// repetition of a complete that succeeded with OK, others with Exists or Absent:
// the machine reads back before it believes either of the latter.
func (s *Store) complete(ctx context.Context, op *core.Op) (core.Reply, error) {
	parts := make([]types.CompletedPart, len(op.Parts))
	for i := range op.Parts {
		parts[i] = types.CompletedPart{ETag: &op.Parts[i], PartNumber: aws.Int32(int32(i + 1))}
	}
	// It is not repeated after a 409: S3 then wants a new upload, which the next attempt begins.
	var out *s3.CompleteMultipartUploadOutput
	err := withinKeyLimit(ctx, func() (err error) {
		out, err = s.client.CompleteMultipartUpload(expireAt(ctx, op.Until), &s3.CompleteMultipartUploadInput{
			Bucket: &s.bucket, Key: &op.Key, UploadId: stringPointer(op.Upload()), IfNoneMatch: stringPointer("*"),
			MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
		}, expiring)
		return err
	})
	if err != nil {
		if f := faultOf(op.Kind, err); f.Code == "InvalidPart" && len(parts) > 1 && !s.partsRefused.Swap(true) {
			s.e.log.Warn("a store refuses the parts of an upload: if it demands parts of equal size, start with --s3-single-put", "store", string(s.name), "err", f)
		}
		return failed(op.Kind, err)
	}
	if aws.ToString(out.ETag) == "" && aws.ToString(out.Key) != op.Key { // Ceph 16 gives no tag.
		return unknown("complete %s/%s: the answer has no tag, and does not name the key", s.name, op.Key)
	}
	return core.Reply{}, nil
}

// abortUpload drops an upload. It has no NotAfter: an upload's id never comes back.
func (s *Store) abortUpload(ctx context.Context, op *core.Op) (core.Reply, error) {
	out, err := s.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &s.bucket, Key: &op.Key, UploadId: stringPointer(op.Upload())})
	if err != nil {
		return failed(op.Kind, err)
	}
	if s.e.needsProof(out.ResultMetadata) {
		left, err := s.listUploads(ctx, op.Key)
		if err != nil || slices.Contains(left.Items, core.Item{Key: op.Key, Upload: op.Upload()}) {
			return failed(op.Kind, errNotAborted)
		}
	}
	return core.Reply{}, nil
}
