package core

import (
	"strconv"
	"strings"
)

// Space is how full the metastore is, as its host measured last.
type Space struct {
	InUse int64 // bytes of rows and of history that is not compacted; 0: unknown
	Quota int64 // bytes at which the metastore refuses puts
	// MostRows is three times the span rows that may wait in a metastore that runs inside a server; 0: any number.
	MostRows int64
	// Heap is the live heap of that server, as a percentage of its limit; 0: unknown. No machine goes by it.
	Heap int64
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

// fields lists the numbers in the order of their encoding.
func (s *Space) fields() []*int64 {
	return []*int64{&s.InUse, &s.Quota, &s.MostRows, &s.Heap}
}

// Encode returns the answer to a Take from SpaceQueue. After the quota, it leaves out the last fields that are zero.
func (s Space) Encode() string {
	fields := s.fields()
	for len(fields) > 2 && *fields[len(fields)-1] == 0 {
		fields = fields[:len(fields)-1]
	}
	val := make([]byte, 0, 64)
	for _, n := range fields {
		val = strconv.AppendInt(append(val, '/'), *n, 10)
	}
	return string(val[1:])
}

// DecodeSpace is the inverse of Encode. It reports false for a Space without a quota.
func DecodeSpace(val string) (s Space, ok bool) {
	for _, field := range s.fields() {
		text, rest, more := strings.Cut(val, "/")
		n, err := strconv.ParseInt(text, 10, 64)
		*field, val = n, rest
		if err != nil || !more {
			return s, err == nil && s.Quota > 0
		}
	}
	return s, false
}
