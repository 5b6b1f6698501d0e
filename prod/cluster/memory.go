package cluster

import (
	"time"

	"nova/prod/budget"
)

// Memory is the bytes that a process may hold for its clients. Each thing that clients do has
// a pool of its own, so that nobody who reads takes what those need who append.
type Memory struct {
	// Requests has batches that have arrived, until a star takes them.
	Requests *budget.Pool
	// Bodies has long bodies, frames and lines that are arriving.
	Bodies *budget.Pool
	// These replace Requests and Bodies for the single batches that other stars forward.
	ForwardedRequests, ForwardedBodies *budget.Pool
	// Answers has records on their way to those who read.
	Answers *budget.Pool
	// Recent is how many bytes each star keeps of what it has acknowledged last.
	Recent int64
	// Batches has records from when a star takes them to when they are acknowledged. Each
	// star has a pool of this size.
	Batches int64
	// Reads has chunks from when they are fetched to when their reader has taken them.
	Reads *budget.Pool
	// ReadCache is how many bytes of chunks and footers each session keeps for its readers.
	ReadCache int64
	// Process is the whole that was divided.
	Process int64
	// Sessions has append sessions and bodies of lines, for as long as they are open.
	Sessions *budget.Pool

	Meters *budget.Meters
}

// ProcessMemory is the memory of a process that was given no other bound.
const ProcessMemory = 512 << 20

// NewMemory divides the memory of a process. About half of it is for clients: what they
// cause elsewhere, in buffers of connections, in copies for each store and as garbage, has the
// rest.
func NewMemory(process int64) *Memory {
	part := process / 16
	meters := &budget.Meters{}
	pool := func(r budget.Resource, size int64) *budget.Pool {
		return budget.New(budget.Options{Size: size, Meter: meters.Of(r)})
	}
	m := &Memory{
		Requests: pool(budget.Appends, part), ForwardedRequests: pool(budget.Appends, part/2),
		Bodies: pool(budget.Uploads, 2*part), ForwardedBodies: pool(budget.Uploads, part/4),
		Answers: pool(budget.Answers, part), Reads: pool(budget.Reads, 2*part),
		Recent: part, Batches: part, ReadCache: part, Process: process, Meters: meters,
	}
	m.AllowSessions(process)
	return m
}

// idleSession is how long a session must be silent before it has to make room for another.
const idleSession = time.Minute

// AllowSessions sizes Sessions for a process of so many bytes: 4,096 sessions for each GiB.
func (m *Memory) AllowSessions(process int64) {
	m.Sessions = budget.New(budget.Options{Size: process / 16, Patience: idleSession, Meter: m.Meters.Of(budget.Sessions)})
}

// ConnectionMeter counts the clients that are refused at the limit on connections.
func (m *Memory) ConnectionMeter() *budget.Meter { return m.Meters.Of(budget.Connections) }
