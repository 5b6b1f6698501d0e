package memstores

import (
	"time"

	"nova/core"
)

// Fault is one kind of failure that the stores can perform.
type Fault int

// These faults last for a while; see Faults.Meets.
const (
	StoreDown       Fault = iota // connections break
	BucketDown                   // the same, for one bucket
	StoreHung                    // it takes requests, and never answers
	SlotsRefused                 // 403 for each write of a slot
	LogSlow                      // writes of the change log take long
	MetastoreDown                // requests fail
	MetastoreSilent              // it takes requests, and answers none
)

// These faults concern one request; see Faults.Injects.
const (
	Refused        Fault = iota + MetastoreSilent + 1 // 403
	Busy                                              // 503
	LandedLate                                        // a write takes almost as long as it may
	BodyBroke                                         // an answer ends half-way
	BodyDamaged                                       // a byte of an object changes on its way to the reader
	CompleteFailed                                    // the end of an upload is answered with 200 and an error
	PageCut                                           // a listing has fewer keys than were asked for
	KeyRefused                                        // one key of a multi-delete is refused, or left out of the answer
	KeepAliveBroke                                    // a lease is no longer renewed
)

// Trip is what happens to one request and its answer.
type Trip struct {
	There, Back      time.Duration
	Lost, Unanswered bool
}

// Process is the owner of one end of a connection.
type Process interface {
	// Thaw returns when the process is not frozen.
	Thaw()
}

// Faults decides what goes wrong with the requests of one process. The key of an object begins with its bucket.
type Faults interface {
	Process
	// Meets reports whether a fault that lasts applies to a key now.
	Meets(f Fault, key string) bool
	// Injects reports whether one request suffers a fault.
	Injects(f Fault, key string) bool
	// Between picks a number, such as a delay.
	Between(least, most time.Duration) time.Duration
	// StoreTrip decides about a request to the S3 server.
	StoreTrip(q *Request) Trip
	// MetaTrip decides about a request to the metastore. Op is nil for a request about a lease.
	MetaTrip(key string, op *core.Op) Trip
	// Abandoned reports a write to the metastore that lands after its sender has stopped waiting.
	Abandoned(key string, within time.Duration)
	// PercentFull is how much of its quota the metastore reports as used.
	PercentFull() int64
}

// NoFaults injects none. Embed it to inject some.
type NoFaults struct{}

var _ Faults = NoFaults{}

func (NoFaults) Thaw()                                        {}
func (NoFaults) Meets(Fault, string) bool                     { return false }
func (NoFaults) Injects(Fault, string) bool                   { return false }
func (NoFaults) Between(least, _ time.Duration) time.Duration { return least }
func (NoFaults) StoreTrip(*Request) Trip                      { return Trip{There: time.Millisecond} }
func (NoFaults) MetaTrip(string, *core.Op) Trip               { return Trip{There: 200 * time.Microsecond} }
func (NoFaults) Abandoned(string, time.Duration)              {}
func (NoFaults) PercentFull() int64                           { return 0 }
