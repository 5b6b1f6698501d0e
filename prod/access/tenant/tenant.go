// Package tenant counts what each tenant does on one server, and decides what it may do. It is pure:
// access.Tenants adds the clock, the lock and the measurements.
package tenant

import (
	"cmp"
	"slices"

	"nova/core"
)

// ID names a tenant: the basins and streams of an issued token's scope. The row of a token has it in this form.
type ID struct {
	Basin          string `json:"basin"`
	Stream         string `json:"stream"`
	BasinIsPrefix  bool   `json:"basin_is_prefix,omitempty"`
	StreamIsPrefix bool   `json:"stream_is_prefix,omitempty"`
}

// String is BASIN/STREAM, with * after a prefix.
func (id ID) String() string {
	if id.BasinIsPrefix {
		id.Basin += "*"
	}
	if id.StreamIsPrefix {
		id.Stream += "*"
	}
	return id.Basin + "/" + id.Stream
}

// Limits apply to each tenant. Zero is no limit.
type Limits struct{ OpenRequests, BytesPerSecond, StreamsPerMinute, StoredBytes int64 }

// PerLimit has a number for each limit: its value, or its refusals.
type PerLimit struct {
	OpenRequests     int64 `json:"open_requests,omitempty"`
	BytesPerSecond   int64 `json:"bytes_per_second,omitempty"`
	StreamsPerMinute int64 `json:"streams_per_minute,omitempty"`
	StoredBytes      int64 `json:"stored_bytes,omitempty"`
}

// Of returns the number of a limit.
func (p PerLimit) Of(limit Limit) int64 { return *p.field(limit) }

func (p *PerLimit) field(limit Limit) *int64 {
	switch limit {
	case OpenRequests:
		return &p.OpenRequests
	case BytesPerSecond:
		return &p.BytesPerSecond
	case StreamsPerMinute:
		return &p.StreamsPerMinute
	default:
		return &p.StoredBytes
	}
}

// Plus adds the numbers of each limit.
func (p PerLimit) Plus(q PerLimit) PerLimit {
	for _, limit := range AllLimits {
		*p.field(limit) += q.Of(limit)
	}
	return p
}

// Totals is the limits in force, and their refusals since the start.
type Totals struct {
	Values  PerLimit `json:"values"`
	Refused PerLimit `json:"refused"`
}

// Kind is one of the counts of open requests. With a single count, a stream's viewers could lock out its publisher.
type Kind int

const (
	Other    Kind = iota
	Read          // of records
	OfReader      // any other request of a token that may only read
)

// Limit is the name of one of the Limits, as the flag has it.
type Limit string

const (
	OpenRequests     Limit = "open-requests"
	BytesPerSecond   Limit = "bytes-per-second"
	StreamsPerMinute Limit = "streams-per-minute"
	StoredBytes      Limit = "stored-bytes"
)

// AllLimits has them in the order of the flag's example.
var AllLimits = []Limit{OpenRequests, BytesPerSecond, StreamsPerMinute, StoredBytes}

// Refusal is a limit that a tenant has reached.
type Refusal struct {
	Limit   Limit
	Value   int64
	RetryIn core.Ms // 0: time alone does not end it
	// Insistent says that the tenant is refused many times a second, so its clients do not pause by themselves.
	Insistent bool
	// Logged says that it is one of the few that the log reports.
	Logged bool
}

// Use is a tenant's open requests, and what it has done in this minute and the one before.
type Use struct {
	Tenant        string `json:"tenant"`
	Open          int64  `json:"open_requests"`
	Requests      int64  `json:"requests"`
	AppendedBytes int64  `json:"appended_bytes"`
	Refused       int64  `json:"refused"`

	RefusedBy PerLimit `json:"refused_by,omitzero"`
}

func (u Use) plus(v Use) Use {
	return Use{u.Tenant, u.Open + v.Open, u.Requests + v.Requests, u.AppendedBytes + v.AppendedBytes, u.Refused + v.Refused, u.RefusedBy.Plus(v.RefusedBy)}
}

// mostNamed bounds the result of Busiest.
const mostNamed = 10

// Busiest adds up the uses of each tenant, and returns those with the largest shares of the four counts.
func Busiest(uses []Use) (sums []Use) {
	var total Use
	places := map[string]int{}
	for _, u := range uses {
		total = total.plus(u)
		if i, found := places[u.Tenant]; found {
			sums[i] = sums[i].plus(u)
		} else {
			places[u.Tenant], sums = len(sums), append(sums, u)
		}
	}
	share := func(part, whole int64) float64 { return float64(part) / float64(max(whole, 1)) }
	weight := func(u Use) float64 {
		return share(u.Open, total.Open) + share(u.Requests, total.Requests) +
			share(u.AppendedBytes, total.AppendedBytes) + share(u.Refused, total.Refused)
	}
	slices.SortFunc(sums, func(a, b Use) int { return cmp.Or(cmp.Compare(weight(b), weight(a)), cmp.Compare(a.Tenant, b.Tenant)) })
	return slices.Clone(sums[:min(len(sums), mostNamed)])
}
