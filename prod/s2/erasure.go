package s2

import (
	"net/url"
	"slices"
)

// StreamListOptions are Nova's own parameters of a list of streams.
type StreamListOptions struct {
	// Usage asks for StreamInfo.StoredBytes.
	Usage bool
	// Require, unless empty, has the list refused unless the token may list every name with the prefix, and may use
	// this operation on each. Otherwise a list silently lacks the streams outside the token's scope.
	Require Op
	// Erasure, unless empty, asks for an Erasure instead of the streams.
	Erasure ErasureOf
	// DeletedAt is ErasureQuery.DeletedAt.
	DeletedAt int64
}

// ErasureOf says how a question about an erasure takes the prefix of the list.
type ErasureOf string

// The values of the parameter erasure.
const (
	ErasureOfPrefix ErasureOf = "prefix"
	ErasureOfStream ErasureOf = "stream" // the prefix is the whole name
)

// ParseStreamListOptions reads them from the query of a list of streams.
func ParseStreamListOptions(query url.Values) (StreamListOptions, error) {
	q := queryReader{query: query}
	o := StreamListOptions{Usage: q.truth("usage")}
	if op := q.text("require"); op != nil {
		o.Require = Op(*op)
		if !slices.Contains(AllOps(), o.Require) {
			q.refuse("require=%.40q: it must be an operation, such as delete-stream", *op)
		}
	}
	if of := q.text("erasure"); of != nil {
		o.Erasure = ErasureOf(*of)
		if o.Erasure != ErasureOfPrefix && o.Erasure != ErasureOfStream {
			q.refuse("erasure=%.40q: it must be prefix or stream", *of)
		}
	}
	if at := q.number("deleted_at", 63); at != nil {
		o.DeletedAt = int64(*at)
	}
	hasTails := query.Get("tails") != "" && query.Get("tails") != "false"
	switch {
	case query.Has("deleted_at") && o.Erasure == "":
		q.refuse("deleted_at needs erasure=prefix or erasure=stream")
	case hasTails && o != StreamListOptions{}, o.Usage && o.Erasure != "":
		q.refuse("tails, usage and erasure each ask for another answer, and tails takes no require: send separate requests")
	}
	return o, q.err
}

// ErasureQuery asks whether the records of some deleted streams have left the cluster's objects.
type ErasureQuery struct {
	Basin string `json:"basin"`
	// One of these is set. It includes any auto-prefix.
	Prefix string `json:"prefix,omitempty"`
	Stream string `json:"stream,omitempty"`
	// DeletedAt is a time, in milliseconds by the servers' clocks, by which all those streams had been deleted. It is 0
	// if none is known. In an Erasure it may be raised to a later such deletion that the cluster knows of.
	DeletedAt int64 `json:"deleted_at_ms"`
}

// Erasure answers an ErasureQuery.
type Erasure struct {
	ErasureQuery
	State ErasureState `json:"state"`
	// Streams is how many of those streams exist.
	Streams int64 `json:"streams"`
	ErasureTime
}

// ErasureTime is how far a whole cluster has come with erasing.
type ErasureTime struct {
	// ErasedBefore is a time in milliseconds: the records of every stream that was deleted before it are gone. It is 0
	// if no such time is known yet.
	ErasedBefore int64 `json:"erased_before_ms"`
	// HeldBy says why that time does not advance, apart from garbage that is yet to be deleted.
	HeldBy []ErasureHold `json:"held_by,omitempty"`
}

// ErasureState is the result of an ErasureQuery.
type ErasureState string

// The states. Only ErasureGone proves an erasure.
const (
	ErasureGone        ErasureState = "gone"        // no stream exists, and the last deletion is before the erasure time
	ErasurePending     ErasureState = "pending"     // no stream exists, but bytes may remain
	ErasureExists      ErasureState = "exists"      // some streams are not deleted
	ErasureUnconfirmed ErasureState = "unconfirmed" // the query has no time, and no deletion is known to be pending
)

// ErasureHold is something that may keep deleted bytes where Nova does not delete them.
type ErasureHold string

// The holds.
const (
	HeldByVersions ErasureHold = "versions"       // a bucket keeps old versions
	HeldByRestore  ErasureHold = "restore"        // the objects that a restore has left are not all deleted
	HeldByRetired  ErasureHold = "retired-bucket" // Nova deletes nothing in it
)
