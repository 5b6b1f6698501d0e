package daemon

import (
	"cmp"
	"context"
	"fmt"

	"nova/core"
	"nova/prod/admin/verify"
	"nova/prod/s2"
	"nova/prod/star/ingest"
)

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

// Bodies is a batch of records of this moment, without headers.
func Bodies(bodies ...[]byte) ingest.Batch {
	b := ingest.Batch{Records: make([]s2.SequencedRecord, len(bodies))}
	now := uint64(WallClock())
	for i, body := range bodies {
		b.Records[i] = s2.SequencedRecord{Position: s2.Position{Timestamp: now}, Record: s2.Record{Body: body}}
	}
	return b
}

// Verify checks the invariants on a live cluster. A violation counts when three checks in a row
// show it, since concurrent work can look like one. Memory is bounded by the largest stream and
// chain; the rest goes to a temporary file.
func Verify(ctx context.Context, c *Cluster, o verify.Options) (verify.Verdict, error) {
	if err := c.checkAllNamed(); err != nil {
		return verify.Verdict{}, err
	}
	o.Position = cmp.Or(o.Position, &verify.Position{})
	v, err := verifier(c).Verify(ctx, o)
	if err != nil {
		return v, err
	}
	mixed, err := contradictions(ctx, c)
	v.OK, v.Breaches = v.OK && len(mixed) == 0, append(v.Breaches, mixed...)
	if err == nil && o.Report {
		if unrecorded := recordViolations(ctx, c, &v, o.Position.Revision); unrecorded != nil {
			v.Notes = append(v.Notes, "nova status does not get this result: "+unrecorded.Error())
		}
	}
	return v, err
}

func verifier(c *Cluster) *verify.Cluster {
	direct := map[core.Store]verify.Bucket{}
	for _, name := range c.storeNames() {
		direct[name] = c.Bucket(name).Store
	}
	return &verify.Cluster{Meta: c.Meta, Objects: direct, Dials: c.Dials, Stores: c.Stores, Identity: c.Identity().Cluster, Now: WallClock}
}
