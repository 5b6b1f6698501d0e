package daemon

import "nova/prod/budget"

// Memory is the bytes that a process may hold for its clients. Each thing that clients do has
// a pool of its own, so that nobody who reads takes what those need who append.
type Memory struct {
	// Requests has what each request needs that brings records, however small they are.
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
}

// ProcessMemory is the memory of a process that was given no other bound.
const ProcessMemory = 512 << 20

// NewMemory divides the memory of a process. About half of it is for clients: what they
// cause elsewhere, in buffers of connections, in copies for each store and as garbage, has the
// rest.
func NewMemory(process int64) *Memory {
	part := process / 16
	return &Memory{
		Requests: budget.NewPool(part), Bodies: budget.NewPool(5 * part / 4), Answers: budget.NewPool(part),
		ForwardedRequests: budget.NewPool(part / 4), ForwardedBodies: budget.NewPool(part / 2),
		Recent: part, Batches: part, Reads: budget.NewPool(2 * part), ReadCache: part, Process: process,
	}
}
