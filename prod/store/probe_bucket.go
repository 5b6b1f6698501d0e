package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/prod/store/provider"
)

// notImplementedError explains a conditional PUT that the store does not implement. It does not wrap
// the fault, whose status would pass for an outage.
func (e *Endpoint) notImplementedError(f *Fault) error {
	if e.kmsKey != nil { // The answer need not say which header it means.
		return lacksf("it does not implement SSE-KMS, or create-once on put (If-None-Match): leave out --s3-kms-key, or use another store (docs/stores.md): %s", f.Error())
	}
	return lacksf("it does not implement create-once on put (If-None-Match), which Nova needs: use another store (docs/stores.md): %s", f.Error())
}

func (p *probe) firstPlainPut() error {
	return p.s.putText(p.ctx, p.s.http, p.firstKey, probeBody, false)
}

// firstPut notes the version and the date of expiry that S3 gives the object.
func (p *probe) firstPut() error {
	in := p.s.e.putInput(p.s.bucket, p.firstKey, strings.NewReader(probeBody))
	in.IfNoneMatch = stringPointer("*") // A policy may demand it.
	put, err := p.s.client.PutObject(expireAt(p.ctx, p.soon()), in, expiring)
	if err != nil {
		return err
	}
	p.firstVersion, p.firstExpiry = aws.ToString(put.VersionId), aws.ToString(put.Expiration)
	if p.thorough {
		p.warnOfClass()
	}
	return nil
}

// warnOfClass reports the class that the bucket has given the first object, unless it is the usual one. Writes
// name no class, because that would override the owner's choice, and fail on directory buckets.
func (p *probe) warnOfClass() {
	head, err := repeatFor(p.ctx, core.KStat, func(ctx context.Context) (*s3.HeadObjectOutput, error) {
		return p.s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &p.s.bucket, Key: &p.firstKey})
	})
	if err != nil {
		p.s.e.log.Warn("cannot check the bucket's default storage class: make sure that it is STANDARD", "bucket", p.s.bucket, "err", err)
		return
	}
	class, danger := head.StorageClass, "may archive objects, which Nova then cannot read"
	if class == "" || class == types.StorageClassStandard || class == types.StorageClassExpressOnezone {
		return
	}
	if slices.Contains(readableClasses, types.TransitionStorageClass(class)) {
		danger = "has retrieval fees and a minimum duration"
	}
	p.s.e.log.Warn(fmt.Sprintf("the bucket's default storage class is %s, which %s: make STANDARD the default. "+
		"Existing objects keep their class", class, danger), "bucket", p.s.bucket)
}

// writes sends a first PUT.
func (p *probe) writes() error {
	p.firstKey = p.s.e.prefix + p.key("version")
	err := p.s.e.firstPut(p)
	if err == nil {
		return nil
	}
	f := faultOf(core.KCreate, err)
	if f.lacking() {
		return p.s.e.notImplementedError(f)
	}
	switch {
	case f.noBucket():
		return lacksf("there is no such bucket: create it")
	case f.Unavailable():
	case f.Code == "AccessDenied", provider.Is(err, provider.Refused):
		return lacksf("%s: %w", p.s.e.about.Permissions, f)
	}
	return explain(core.Reply{Outcome: outcome(f)}, f, core.OK, "a put")
}

// inspectS3 reads the lifecycle rules. Rules that abort incomplete uploads may stay: the shortest gives
// them a day, Nova's take minutes, and one that is gone begins anew.
func (p *probe) inspectS3(string) (found provider.Settings, err error) {
	onlyReads := p.firstKey == "" // Otherwise the check versions has run.
	if onlyReads {
		found.VersionsUnread = !p.readVersioning()
	}
	found.Expiring, found.Costly, err = p.readRules()
	known := err == nil || faultOf(core.KList, err).noRules()
	p.rememberRules(known)
	found.Versions = p.keptVersions()
	found.Versioned, found.Suspended = p.versioning != "", p.versioning == types.BucketVersioningStatusSuspended
	found.ExpiryUnread = onlyReads
	if found.Expiring == nil && strings.Contains(p.firstExpiry, "expiry-date") { // A directory bucket says NotImplemented.
		found.Expiry = fmt.Sprintf("a lifecycle rule expires objects, and would take live data (the store has answered a write with %.200s): "+
			"remove the rule, or limit it to a prefix that is not Nova's", p.firstExpiry)
	}
	if known {
		return found, nil
	}
	f := faultOf(core.KList, err)
	unanswered, decidesStart := outcome(f) == core.Unknown, p.s.judge(found, p.inUse()).refusal != nil
	if unanswered && (onlyReads || decidesStart || p.thorough) {
		return found, f
	}
	found.DangersUnread = true
	found.VersionsUnread = found.VersionsUnread || unanswered
	advice := "make sure that there is none"
	if f.Status == http.StatusForbidden {
		found.Denied = p.howToShowRules()
		advice = found.Denied + ", or " + advice + ". A new cluster is refused without " + allowRulesFlag
	}
	if !p.quiet {
		p.s.e.log.Warn("cannot check whether a lifecycle rule expires objects of this bucket: "+advice,
			"store", string(p.s.name), "bucket", p.s.bucket, "err", f)
	}
	return found, nil
}

// howToShowRules says what to do about a 403 for the lifecycle rules.
func (p *probe) howToShowRules() string {
	if strings.Contains(p.s.e.url, ".r2.cloudflarestorage.com") {
		return "use a token for the whole account (R2 does not show the rules to a token for single buckets)"
	}
	return "allow s3:GetLifecycleConfiguration (s3express: for a directory bucket)"
}

// noRules reports whether the answer is that of a bucket without lifecycle rules, or of a server without any.
func (f *Fault) noRules() bool {
	return f.lacking() || (f.Status == http.StatusNotFound && strings.HasPrefix(f.Code, "NoSuchLifecycle"))
}

// rememberRules stores p.rules if they are known. Otherwise a running server judges versioning by those
// that it has last seen.
func (p *probe) rememberRules(known bool) {
	switch last := p.s.rules.Load(); {
	case len(p.judged) > 0: // The rules are those of other folders.
	case known:
		p.s.rules.Store(new(slices.Clone(p.rules)))
	case p.quiet && last != nil:
		p.rules = slices.Clone(*last)
	}
}

// readRules sets p.rules, and describes those that take live objects away, or make them costly to read.
func (p *probe) readRules() (dangers, costs []string, _ error) {
	out, err := repeatFor(p.ctx, core.KList, func(ctx context.Context) (*s3.GetBucketLifecycleConfigurationOutput, error) {
		out, err := p.s.e.client.GetBucketLifecycleConfiguration(ctx, &s3.GetBucketLifecycleConfigurationInput{Bucket: &p.s.bucket}, needsDocument)
		if err == nil && slices.ContainsFunc(out.Rules, func(r types.LifecycleRule) bool { return r.Status == "" }) {
			err = errors.New("the success has a rule without a status")
		}
		return out, err
	})
	if err != nil {
		return nil, nil, err
	}
	for i := range out.Rules {
		r := &out.Rules[i]
		if r.Status != types.ExpirationStatusEnabled || !p.touches(r) {
			continue
		}
		if does := ruleEffect(r); does != "" {
			dangers = append(dangers, fmt.Sprintf("its lifecycle rule %q %s, and would take live data: "+
				"remove the rule, or limit it to a prefix that is not Nova's", aws.ToString(r.ID), does))
		} else if len(r.Transitions) > 0 {
			costs = append(costs, fmt.Sprintf("lifecycle rule %q moves Nova's objects to class %s, which has retrieval fees and a minimum duration: "+
				"a weekly scrub (nova verify) reads every record, and then costs more than the class saves",
				aws.ToString(r.ID), r.Transitions[len(r.Transitions)-1].StorageClass))
		}
		p.rules = append(p.rules, r)
	}
	return dangers, costs, nil
}

// readableClasses need no restore before a read. An unknown class may be an archive, and
// INTELLIGENT_TIERING has archive tiers that can be turned on at any time.
var readableClasses = []types.TransitionStorageClass{"STANDARD_IA", "ONEZONE_IA", "GLACIER_IR"}

// ruleEffect says how a rule makes current objects unreadable, or nothing.
func ruleEffect(r *types.LifecycleRule) string {
	if e := r.Expiration; e != nil && (aws.ToInt32(e.Days) > 0 || e.Date != nil) {
		return "expires objects"
	}
	for _, to := range r.Transitions {
		if !slices.Contains(readableClasses, to.StorageClass) {
			return fmt.Sprintf("moves objects to class %s", to.StorageClass)
		}
	}
	return ""
}

// ruleFilter says which objects a rule is about.
type ruleFilter struct {
	prefix        string
	byTag, bySize bool
}

func filterOf(r *types.LifecycleRule) ruleFilter {
	//lint:ignore SA1019 rules that were written long ago still have it
	out := ruleFilter{prefix: aws.ToString(r.Prefix)} //nolint:staticcheck // Old rules have it there.
	f := cmp.Or(r.Filter, &types.LifecycleRuleFilter{})
	and := cmp.Or(f.And, &types.LifecycleRuleAndOperator{})
	out.prefix += aws.ToString(f.Prefix) + aws.ToString(and.Prefix)
	out.byTag = f.Tag != nil || len(and.Tags) > 0
	for _, size := range []*int64{f.ObjectSizeGreaterThan, f.ObjectSizeLessThan, and.ObjectSizeGreaterThan, and.ObjectSizeLessThan} {
		out.bySize = out.bySize || aws.ToInt64(size) > 0
	}
	return out
}

// folders hold all objects of the clusters that are judged.
func (p *probe) folders() (all []string) {
	under := func(prefix string) []string { return []string{prefix + "chain/", prefix + "data/", prefix + Reserved} }
	if len(p.judged) == 0 {
		return under(p.s.e.prefix)
	}
	for _, c := range p.judged {
		all = append(all, under(p.s.e.root+c.ID+"/")...)
	}
	return all
}

// touches reports whether a rule may be about an object of the cluster's. None has a tag.
func (p *probe) touches(r *types.LifecycleRule) bool {
	f := filterOf(r)
	return !f.byTag && slices.ContainsFunc(p.folders(), func(ours string) bool {
		return strings.HasPrefix(f.prefix, ours) || strings.HasPrefix(ours, f.prefix)
	})
}
