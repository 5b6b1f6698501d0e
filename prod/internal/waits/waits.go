// Package waits names the resources that the clients of a process share, for metrics and status.
package waits

import "nova/prod/budget"

// Resource is something that clients may have to wait for.
type Resource int

// The resources.
const (
	Connections Resource = iota
	Sessions
	Uploads
	Appends
	Slots
	Reads
	Answers
	StoreConnections
	Resources // their number
)

// Description says what a resource is, and how an operator gets more of it.
type Description struct{ Name, What, Flag string }

var descriptions = [Resources]Description{
	Connections:      {"connections", "connections", "--max-connections"},
	Sessions:         {"sessions", "memory for sessions", "--memory-mib"},
	Uploads:          {"uploads", "memory for uploads", "--memory-mib"},
	Appends:          {"appends", "memory for appends", "--memory-mib"},
	Slots:            {"slots", "room in slots", "--slot-mib"},
	Reads:            {"reads", "memory for reads", "--memory-mib"},
	Answers:          {"answers", "memory for answers", "--memory-mib"},
	StoreConnections: {"store_connections", "connections to a bucket", "--memory-mib"},
}

// Describe describes the resource.
func (r Resource) Describe() Description { return descriptions[r] }

// Meters are those of one process.
type Meters [Resources]budget.Meter

// Of returns the meter of a resource; nil if m is.
func (m *Meters) Of(r Resource) *budget.Meter {
	if m == nil {
		return nil
	}
	return &m[r]
}
