package daemon

import (
	"cmp"
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/admin/verify"
	"nova/prod/auditlog"
	"nova/prod/s2"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

type (
	// Record is one record of a stream, as it is read.
	Record = records.Record
	// Batch is records of one stream that are appended whole or not at all.
	Batch = ingest.Batch
	// Acked says where an acknowledged batch stands.
	Acked = ingest.Acked
	// Pending is a batch on its way.
	Pending = ingest.Pending
	// Appender appends batches to one stream, in the order in which they are given.
	Appender = ingest.Appender
	// Batcher gathers the batches of many streams into slots.
	Batcher = ingest.Batcher
	// BatchLimits bounds what a Batcher gathers.
	BatchLimits = ingest.BatchLimits
	// Verdict is what Verify found.
	Verdict = verify.Verdict
	// Standing counts the rows and objects of a cluster.
	Standing = verify.Standing
	// VerifyOptions says how thoroughly Verify checks.
	VerifyOptions = verify.Options
	// VerifyPosition is how far a Verify has come.
	VerifyPosition = verify.Position
	// Work is how the duties of one auditor fare.
	Work = auditlog.Work
	// Rewrites counts the settle rewrites of some time.
	Rewrites = auditlog.Rewrites
	// DutyWork is how one duty of one auditor fares.
	DutyWork = auditlog.DutyWork
	// Deletions is what one duty of one auditor deleted in a few seconds.
	Deletions = auditlog.Deletions
)

var (
	// ErrChunk is wrapped by every error of a chunk that does not decode.
	ErrChunk = records.ErrChunk
	// ErrUndecided is wrapped by the error of a call that may have taken effect, or may do so later.
	ErrUndecided = records.ErrUndecided
	// ErrBehind is wrapped by the error of a batch that was not appended, because an earlier
	// batch of its session was not acknowledged.
	ErrBehind = records.ErrBehind
)

// Reason is the machine's reason in an error, serve.None without one.
func Reason(err error) serve.Reason { return records.Reason(err) }

// ReasonError is the error for a reason, nil for none.
func ReasonError(r serve.Reason) error { return records.ReasonError(r) }

// RecordsError says which records of which object could not be read.
type RecordsError struct {
	First, Last uint64
	Object      string
	Err         error
}

func (e *RecordsError) Error() string {
	return fmt.Sprintf("records %d to %d of %s: %v", e.First, e.Last, e.Object, e.Err)
}

func (e *RecordsError) Unwrap() error { return e.Err }

// ParseQueue is the queue with this name.
func ParseQueue(name string) (keys.Queue, bool) { return auditlog.ParseQueue(name) }

// Bodies is a batch of records of this moment, without headers.
func Bodies(bodies ...[]byte) Batch {
	b := Batch{Records: make([]s2.SequencedRecord, len(bodies))}
	now := uint64(WallClock())
	for i, body := range bodies {
		b.Records[i] = s2.SequencedRecord{Position: s2.Position{Timestamp: now}, Record: s2.Record{Body: body}}
	}
	return b
}

// Verify checks the invariants on a live cluster. A violation counts when three checks in a row
// show it, since concurrent work can look like one. Memory is bounded by the largest stream and
// chain; the rest goes to a temporary file.
func (c *Cluster) Verify(ctx context.Context, o VerifyOptions) (Verdict, error) {
	if err := c.checkAllNamed(); err != nil {
		return Verdict{}, err
	}
	o.Position = cmp.Or(o.Position, &VerifyPosition{})
	v, err := c.verifier().Verify(ctx, o)
	if err != nil {
		return v, err
	}
	mixed, err := contradictions(ctx, c)
	v.OK, v.Breaches = v.OK && len(mixed) == 0, append(v.Breaches, mixed...)
	if err == nil && o.Report {
		if unrecorded := c.recordViolations(ctx, &v, o.Position.Revision); unrecorded != nil {
			v.Notes = append(v.Notes, "nova status does not get this result: "+unrecorded.Error())
		}
	}
	return v, err
}

func (c *Cluster) verifier() *verify.Cluster {
	direct := map[core.Store]verify.Bucket{}
	for _, name := range c.storeNames() {
		direct[name] = c.Bucket(name).Store
	}
	return &verify.Cluster{Meta: c.meta, Objects: direct, Dials: c.Dials, Stores: c.Stores, Identity: c.identity.Cluster, Now: WallClock}
}

// Works reads how the duties of every auditor fare.
func (c *Metadata) Works(ctx context.Context) (all []Work, err error) {
	return auditlog.Works(ctx, c.meta)
}

// DeletedByClient reports whether a tombstone rules out that delete-on-empty has deleted its stream.
func DeletedByClient(s *format.Stream) bool { return auditlog.DeletedByClient(s) }

// Deletions lists what auditors have deleted since a time, the newest first, as far as their
// audit logs reach. Begins is when the oldest entry that still exists was written; 0: there is none.
func (c *Metadata) Deletions(ctx context.Context, since core.Ms) (all []Deletions, begins core.Ms, err error) {
	return auditlog.Deleted(ctx, c.meta, since)
}
