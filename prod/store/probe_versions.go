package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
)

// A cluster never names a version. In a versioned bucket its deletes leave delete markers, and only the
// bucket's lifecycle rules free storage.

// readVersioning sets p.versioning, and reports whether the bucket shows it.
//
// A bucket's settings are read without the guard, because those of a directory bucket are at
// another host, which serves no objects.
func (p *probe) readVersioning() bool {
	if p.s.express {
		return true
	}
	out, err := repeatFor(p.ctx, core.KList, func(ctx context.Context) (*s3.GetBucketVersioningOutput, error) {
		return p.s.e.client.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &p.s.bucket}, needsDocument)
	})
	if err == nil {
		p.versioning = out.Status
	}
	return err == nil
}

// versions finds out whether the bucket keeps what is deleted. A policy may hide the bucket's state,
// but not the delete marker. A version id alone proves nothing: R2 sends one and keeps no versions.
func (p *probe) versions() error {
	if last := p.s.versioning.Load(); !p.readVersioning() && last != nil && last.versioned {
		p.versioning = types.BucketVersioningStatusSuspended // S3 cannot turn it off.
	}
	if p.versioning == types.BucketVersioningStatusEnabled || p.firstVersion == "" || p.firstVersion == "null" {
		return nil
	}
	var out *s3.DeleteObjectOutput
	err := withinKeyLimit(p.ctx, func() (err error) {
		out, err = p.s.client.DeleteObject(p.ctx, &s3.DeleteObjectInput{Bucket: &p.s.bucket, Key: &p.firstKey})
		return err
	})
	if err != nil {
		reply, err := failed(core.KDelete, err)
		return explain(reply, err, core.OK, "a delete")
	}
	if aws.ToBool(out.DeleteMarker) {
		p.versioning = types.BucketVersioningStatusEnabled
	}
	return nil
}

// keptVersions returns provider.Settings.Versions.
func (p *probe) keptVersions() string {
	folder := p.folderWithout(expiresVersions)
	if p.versioning == "" || folder == "" {
		return ""
	}
	state, records := "on", "deleted records"
	if p.versioning == types.BucketVersioningStatusSuspended {
		state, records = "suspended", "records from the time when it was on"
	}
	return fmt.Sprintf("versioning is %s, and no lifecycle rule is seen that expires the noncurrent versions under %q, so %s are never erased, and stay billed: "+
		"add one with NoncurrentVersionExpiration, without NewerNoncurrentVersions and filtered by prefix only", state, folder, records)
}

// warnOfMarkers says so if delete markers pile up.
func (p *probe) warnOfMarkers() {
	if p.versioning != "" && !p.s.e.allowVersioning && p.folderWithout(expiresMarkers) != "" {
		p.s.e.log.Warn("versioning is on or suspended, so every deleted object leaves a delete marker, which slows listings down: add a lifecycle rule with ExpiredObjectDeleteMarker", "bucket", p.s.bucket)
	}
}

// expiresVersions is false for a rule that keeps some versions: most of Nova's keys have only one.
func expiresVersions(r *types.LifecycleRule) bool {
	e := r.NoncurrentVersionExpiration
	return e != nil && aws.ToInt32(e.NoncurrentDays) > 0 && aws.ToInt32(e.NewerNoncurrentVersions) == 0
}

func expiresMarkers(r *types.LifecycleRule) bool {
	return r.Expiration != nil && aws.ToBool(r.Expiration.ExpiredObjectDeleteMarker)
}

// folderWithout returns a folder of the cluster that no rule of a kind covers whole, or "".
func (p *probe) folderWithout(kind func(*types.LifecycleRule) bool) string {
	for _, folder := range p.folders() {
		if !slices.ContainsFunc(p.rules, func(r *types.LifecycleRule) bool {
			f := filterOf(r)
			return kind(r) && !f.byTag && !f.bySize && strings.HasPrefix(folder, f.prefix)
		}) {
			return folder
		}
	}
	return ""
}

// deleteMarkers requires that a delete marker hides its object, and finds out whether it also frees
// the key for a conditional create, as at AWS.
func (p *probe) deleteMarkers() error {
	if p.versioning != types.BucketVersioningStatusEnabled {
		return nil
	}
	o := p.obj("deleted")
	for _, c := range []struct {
		op    core.Op
		want  core.Outcome
		doing string
	}{
		{core.Create(o, nil, p.soon()), core.OK, "the first put of a key"},
		{core.Delete(o), core.OK, "a delete"},
		{core.Stat(o), core.Absent, "a HEAD of a deleted key"},
		{core.ReadTail(o, 8), core.Absent, "a read of a deleted key"},
		{core.List(o.Store, p.base, "", 1), core.OK, "a listing"},
	} {
		r, err := p.do(c.op, probeBody)
		if err := explain(r, err, c.want, c.doing); err != nil {
			return err
		}
		if len(r.Items) > 0 {
			return lacksf("a listing shows a deleted key")
		}
	}
	r, err := p.do(core.Create(o, nil, p.soon()), probeBody)
	if r.Outcome == core.Exists || errors.Is(err, errUnderMarker) {
		p.s.markersBlock.Store(true)
		return nil
	}
	return explain(r, err, core.OK, "a put of a deleted key")
}

// MarkersBlock reports whether a probe has found that a deleted key cannot be created again.
func (s *Store) MarkersBlock() bool { return s.markersBlock.Load() }

var errUnderMarker = errors.New("the key has a delete marker, over which this store creates nothing: if somebody deleted the object by mistake, put it back")

// confirmExists checks an answer of Exists from a store that also gives it for a delete marker.
// Nova needs no key that it has deleted itself, but it must not take a marker for an object.
func (s *Store) confirmExists(ctx context.Context, key string, exists error) (core.Reply, error) {
	switch r, err := s.headObject(ctx, key); r.Outcome {
	case core.OK:
		return core.Reply{Outcome: core.Exists}, exists
	case core.Absent:
		return refuse("create %s/%s: %w", s.name, key, errUnderMarker)
	default:
		return core.Reply{Outcome: core.Unknown}, err
	}
}
