package core

import (
	"strconv"
	"strings"
)

// Space is how full the metastore is, as its host measured last.
type Space struct {
	InUse int64 // bytes of rows and of history that is not compacted; 0: unknown
	Quota int64 // bytes at which the metastore refuses puts
}

// SpaceQueue is the queue from which a machine takes the current Space. A host answers at once.
const SpaceQueue = "space"

// Percentages of the quota at which a cluster protects its metastore. The space above
// RefuseAppends is the reserve of absorbs and duties: deleting a row takes space until the next
// compaction.
const (
	RewriteSooner = 50 // the span budget shrinks
	RefuseCreates = 75
	RefuseAppends = 80
	SlowRewrites  = 88 // rewrites wait for the compaction of what they have deleted
	RefuseTrims   = 94 // and no stream is opened any more
)

// Reaches reports whether at least this percentage of the quota is in use.
func (s Space) Reaches(percent int64) bool { return s.Quota > 0 && s.InUse*100 >= s.Quota*percent }

// Encode returns the answer to a Take from SpaceQueue.
func (s Space) Encode() string {
	return strconv.FormatInt(s.InUse, 10) + "/" + strconv.FormatInt(s.Quota, 10)
}

// DecodeSpace is the inverse of Encode. It reports false for a Space without a quota.
func DecodeSpace(val string) (s Space, ok bool) {
	inUse, quota, _ := strings.Cut(val, "/")
	var badUse, badQuota error
	s.InUse, badUse = strconv.ParseInt(inUse, 10, 64)
	s.Quota, badQuota = strconv.ParseInt(quota, 10, 64)
	return s, badUse == nil && badQuota == nil && s.Quota > 0
}
