package core

import (
	"cmp"
	"strconv"
	"strings"
)

// Space is how full the metastore is, as its host measured last.
type Space struct {
	InUse int64 // bytes of rows and of history that is not compacted; 0: unknown
	Quota int64 // bytes at which the metastore refuses puts
	// MostRows is how many rows fit into the memory of a metastore that runs inside a server; 0: any number.
	MostRows int64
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
	val := strconv.FormatInt(s.InUse, 10) + "/" + strconv.FormatInt(s.Quota, 10)
	if s.MostRows != 0 {
		val += "/" + strconv.FormatInt(s.MostRows, 10)
	}
	return val
}

// DecodeSpace is the inverse of Encode. It reports false for a Space without a quota.
func DecodeSpace(val string) (s Space, ok bool) {
	inUse, quota, _ := strings.Cut(val, "/")
	quota, rows, _ := strings.Cut(quota, "/")
	var badUse, badQuota, badRows error
	s.InUse, badUse = strconv.ParseInt(inUse, 10, 64)
	s.Quota, badQuota = strconv.ParseInt(quota, 10, 64)
	s.MostRows, badRows = strconv.ParseInt(cmp.Or(rows, "0"), 10, 64)
	return s, badUse == nil && badQuota == nil && badRows == nil && s.Quota > 0
}
