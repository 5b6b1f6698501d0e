package s2

import (
	"net/url"
	"time"
)

// BasinUsage is Nova's addition to a basin in a list, for a request with usage=true.
type BasinUsage struct {
	StoredBytes *int64     `json:"stored_bytes"` // nil: not measured yet
	MeasuredAt  *time.Time `json:"measured_at"`  // of StoredBytes
	LastHour    Traffic    `json:"last_hour"`
	// Partial says that a star had more active basins than it counts by name, so LastHour may be too low.
	Partial bool `json:"last_hour_partial"`
	// Estimated says that sizes come from only some rows of the metastore.
	Estimated bool `json:"stored_bytes_estimated,omitempty"`
}

// Traffic counts acknowledged batches and read requests, and the metered bytes of their records.
type Traffic struct {
	Appends       int64 `json:"appends"`
	AppendedBytes int64 `json:"appended_bytes"`
	Reads         int64 `json:"reads"`
	ReadBytes     int64 `json:"read_bytes"`
}

// Plus returns the sum of t and u.
func (t Traffic) Plus(u Traffic) Traffic {
	return Traffic{t.Appends + u.Appends, t.AppendedBytes + u.AppendedBytes, t.Reads + u.Reads, t.ReadBytes + u.ReadBytes}
}

// Minus returns what t has counted since u.
func (t Traffic) Minus(u Traffic) Traffic {
	return Traffic{t.Appends - u.Appends, t.AppendedBytes - u.AppendedBytes, t.Reads - u.Reads, t.ReadBytes - u.ReadBytes}
}

// ParseUsage reports whether the query of a list of basins asks for their usage.
func ParseUsage(query url.Values) (bool, error) {
	q := queryReader{query: query}
	wanted := q.truth("usage")
	return wanted, q.err
}
