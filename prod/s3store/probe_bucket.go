package s3store

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
)

// writesNeed is the remedy for a write that is denied.
const writesNeed = "policies must allow s3:PutObject with a signature in the query and an unsigned payload; one that demands SSE-KMS needs --s3-kms-key"

// writes sends a first PUT, and notes the version that the store gives it.
func (p *probe) writes() error {
	p.firstKey = p.s.e.prefix + p.key("version")
	put, err := p.s.client.PutObject(expireAt(p.ctx, p.soon()), p.s.putInput(p.firstKey, strings.NewReader(probeBody)), expiring)
	if err == nil {
		p.firstVersion = aws.ToString(put.VersionId)
		return nil
	}
	f := faultOf(core.KCreate, err)
	switch f.Code {
	case "NoSuchBucket":
		return fmt.Errorf("%w: there is no such bucket: create it", ErrAbility)
	case "AccessDenied":
		return fmt.Errorf("%w: %s: %w", ErrAbility, writesNeed, f)
	}
	return explain(core.Reply{Outcome: outcome(f)}, f, core.OK, "a put")
}

// versions refuses a bucket that keeps what is deleted. A policy may hide the bucket's state, but
// not the delete marker. A version id alone proves nothing: R2 sends one and keeps no versions.
//
// A bucket's settings are read without the guard, because those of a directory bucket are at
// another host, which serves no objects.
func (p *probe) versions() error {
	refused := fmt.Errorf("%w: versioning is on: suspend it, or deleted bytes stand for ever", ErrAbility)
	if !p.s.express {
		out, err := p.s.e.client.GetBucketVersioning(p.ctx, &s3.GetBucketVersioningInput{Bucket: &p.s.bucket})
		if err == nil && out.Status == types.BucketVersioningStatusEnabled {
			return refused
		}
		p.keepsMarkers = err == nil && out.Status == types.BucketVersioningStatusSuspended
	}
	if p.firstVersion == "" || p.firstVersion == "null" {
		return nil
	}
	out, err := p.s.client.DeleteObject(p.ctx, &s3.DeleteObjectInput{Bucket: &p.s.bucket, Key: &p.firstKey})
	if err != nil {
		reply, err := failed(core.KDelete, err)
		return explain(reply, err, core.OK, "a delete")
	}
	if aws.ToBool(out.DeleteMarker) {
		return refused
	}
	return nil
}

// lifecycle refuses a bucket with a rule that takes live objects away. Rules that abort
// incomplete uploads may stay: the shortest gives them a day, Nova's take minutes, and
// one that is gone begins anew.
func (p *probe) lifecycle() error {
	out, err := p.s.e.client.GetBucketLifecycleConfiguration(p.ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &p.s.bucket})
	if err != nil {
		// Other answers are those of a bucket without rules, or of a server without any.
		if f := faultOf(core.KList, err); f.Status == http.StatusForbidden || outcome(f) == core.Unknown {
			p.s.e.log.Warn("nobody can see whether a lifecycle rule expires objects of this bucket: allow s3:GetLifecycleConfiguration (s3express: for a directory bucket), or make sure that there is none",
				"store", string(p.s.name), "bucket", p.s.bucket, "err", f)
		}
		return nil
	}
	for i := range out.Rules {
		r := &out.Rules[i]
		if r.Expiration != nil && aws.ToBool(r.Expiration.ExpiredObjectDeleteMarker) && r.Status == types.ExpirationStatusEnabled && p.touches(r) {
			p.keepsMarkers = false
		}
		if does := ruleEffect(r); does != "" && r.Status == types.ExpirationStatusEnabled && p.touches(r) {
			return fmt.Errorf("%w: its lifecycle rule %q %s, and would take live data: remove the rule, or limit it to a prefix that is not Nova's", ErrAbility, aws.ToString(r.ID), does)
		}
	}
	return nil
}

// ruleEffect says what a rule does to current objects, or nothing.
func ruleEffect(r *types.LifecycleRule) string {
	if e := r.Expiration; e != nil && (aws.ToInt32(e.Days) > 0 || e.Date != nil) {
		return "expires objects"
	}
	if len(r.Transitions) > 0 {
		return fmt.Sprintf("moves objects to class %s", r.Transitions[0].StorageClass)
	}
	return ""
}

// touches reports whether a rule may be about an object of the cluster's. None has a tag.
func (p *probe) touches(r *types.LifecycleRule) bool {
	//lint:ignore SA1019 rules that were written long ago still have it
	prefix := aws.ToString(r.Prefix) // where old rules have it
	if f := r.Filter; f != nil {
		prefix += aws.ToString(f.Prefix)
		if f.And != nil {
			prefix += aws.ToString(f.And.Prefix)
		}
		if f.Tag != nil || f.And != nil && len(f.And.Tags) > 0 {
			return false
		}
	}
	for _, ours := range []string{"chain/", "data/", Reserved} {
		ours = p.s.e.prefix + ours
		if strings.HasPrefix(prefix, ours) || strings.HasPrefix(ours, prefix) {
			return true
		}
	}
	return false
}
