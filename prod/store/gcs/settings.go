package gcs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"nova/prod/store/provider"
)

// settings are the fields of a bucket that concern Nova.
type settings struct {
	Kind, StorageClass                string
	DefaultEventBasedHold             bool
	RetentionPolicy                   *struct{}
	Versioning, HierarchicalNamespace struct{ Enabled bool }
	SoftDeletePolicy                  struct{ RetentionDurationSeconds json.Number }
	Lifecycle                         struct{ Rule []rule }
}

var coldClasses = []string{"NEARLINE", "COLDLINE", "ARCHIVE"}

// Inspect implements provider.Cloud.
func (c *cloud) Inspect(ctx context.Context, via provider.Sender, bucket string, folders []string, _ string) (found provider.Settings, err error) {
	s, err := get[settings](ctx, c, via, bucketPath(bucket), url.Values{})
	if provider.Is(err, provider.Refused) {
		found.Unseen = []string{"cannot check the bucket's lifecycle rules, retention, versioning and soft delete: allow storage.buckets.get, or make sure that no rule deletes objects"}
		found.Denied = "allow storage.buckets.get"
		found.DangersUnread, found.VersionsUnread = true, true
		return found, nil
	} else if err != nil {
		return found, err
	}
	if reflect.ValueOf(s).IsZero() || slices.ContainsFunc(s.Lifecycle.Rule, func(r rule) bool { return r.Action.Type == "" }) {
		return found, errors.New("the success is not a whole description of the bucket")
	}
	for i, r := range s.Lifecycle.Rule {
		switch live := slices.ContainsFunc(folders, r.reachesLive); {
		case live && r.Action.Type == "SetStorageClass" && slices.Contains(coldClasses, r.Action.StorageClass):
			found.Costly = append(found.Costly, fmt.Sprintf("lifecycle rule %d moves Nova's objects to class %s, which has retrieval fees and a minimum duration: make sure that this pays", i+1, r.Action.StorageClass))
		case live && r.Action.Type == "Delete":
			found.Expiring = append(found.Expiring, fmt.Sprintf("its lifecycle rule %d deletes objects, and would take live data: remove the rule, or limit it to a prefix that is not Nova's", i+1))
		}
	}
	if s.RetentionPolicy != nil {
		found.Unsafe = append(found.Unsafe, "its retention policy prevents deletes: remove the policy, or use another bucket")
	}
	if s.DefaultEventBasedHold {
		found.Unsafe = append(found.Unsafe, "it puts an event-based hold on every object, which prevents deletes: turn the default hold off")
	}
	found.Versioned = s.Versioning.Enabled
	for _, folder := range folders {
		if s.Versioning.Enabled && !slices.ContainsFunc(s.Lifecycle.Rule, func(r rule) bool { return r.deletesVersions(folder) }) {
			found.Versions = fmt.Sprintf("versioning is on, and no lifecycle rule deletes the noncurrent versions under %q, so deleted records are never erased, and stay billed: add one with daysSinceNoncurrentTime and without numNewerVersions", folder)
		}
	}
	if seconds, _ := s.SoftDeletePolicy.RetentionDurationSeconds.Int64(); seconds > 0 {
		found.Costly = append(found.Costly, fmt.Sprintf("soft delete is on, so a mistaken delete can be undone, "+
			"and every deleted object is kept and billed for %d more days", seconds/(24*3600)))
	}
	if slices.Contains(coldClasses, s.StorageClass) {
		found.Costly = append(found.Costly, fmt.Sprintf("the bucket's storage class is %s, so every short-lived shared object is billed for 30 days or more: use STANDARD", s.StorageClass))
	}
	if s.HierarchicalNamespace.Enabled {
		found.Costly = append(found.Costly, "the bucket has a hierarchical namespace, where requests cost more and empty folders stay: prefer a bucket without one")
	}
	return found, nil
}

// rule is a lifecycle rule. An object must meet all of its conditions.
type rule struct {
	Action    struct{ Type, StorageClass string }
	Condition struct {
		IsLive                                            *bool
		NumNewerVersions                                  int
		DaysSinceNoncurrentTime, DaysSinceCustomTime      *int
		NoncurrentTimeBefore, CustomTimeBefore            string
		CreatedBefore                                     string
		MatchesPrefix, MatchesSuffix, MatchesStorageClass []string
	}
}

// applies is false for a rule that needs a custom time or a suffix that none of Nova's objects has.
func (r rule) applies() bool {
	c := r.Condition
	suffixFits := len(c.MatchesSuffix) == 0 || slices.ContainsFunc(c.MatchesSuffix, mayEndKey)
	return suffixFits && c.DaysSinceCustomTime == nil && c.CustomTimeBefore == ""
}

// mayEndKey reports whether a key of Nova's may end in a suffix. Users' names occur only in folders, so
// the extensions are known: that of incident files, and that of a folder's labels.
func mayEndKey(suffix string) bool {
	return slices.Contains([]string{"", ".incident", ".nova"}, path.Ext(suffix))
}

// reachesLive reports whether the rule may apply to a current object in a folder.
func (r rule) reachesLive(folder string) bool {
	c := r.Condition
	onlyVersions := c.IsLive != nil && !*c.IsLive || c.NumNewerVersions > 0 || c.DaysSinceNoncurrentTime != nil || c.NoncurrentTimeBefore != ""
	return r.applies() && !onlyVersions && (len(c.MatchesPrefix) == 0 || slices.ContainsFunc(c.MatchesPrefix, func(prefix string) bool {
		return strings.HasPrefix(folder, prefix) || strings.HasPrefix(prefix, folder)
	}))
}

// deletesVersions reports whether the rule deletes every noncurrent version in a folder in the end.
// A deleted key never gets a newer version.
func (r rule) deletesVersions(folder string) bool {
	c := r.Condition
	limited := c.IsLive != nil && *c.IsLive || c.NumNewerVersions > 0 || c.NoncurrentTimeBefore != "" || c.CreatedBefore != "" || len(c.MatchesSuffix)+len(c.MatchesStorageClass) > 0
	return r.Action.Type == "Delete" && r.applies() && !limited && (len(c.MatchesPrefix) == 0 || slices.ContainsFunc(c.MatchesPrefix, func(prefix string) bool {
		return strings.HasPrefix(folder, prefix)
	}))
}
