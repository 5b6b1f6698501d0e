package star

import (
	"nova/prod/access/tenant"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star/ingest"
)

// Overloaded reports whether many appends wait, and have waited for long.
func (s *Star) Overloaded() bool { return s.batch.Overloaded() }

// Refuses is Overloaded, except for a tenant that has few of those appends.
func (s *Star) Refuses(id tenant.ID) bool { return s.batch.Refuses(id) }

// Bodies is a batch of records of this moment, without headers.
func Bodies(bodies ...[]byte) ingest.Batch {
	b := ingest.Batch{Records: make([]s2.SequencedRecord, len(bodies))}
	now := uint64(cluster.WallClock())
	for i, body := range bodies {
		b.Records[i] = s2.SequencedRecord{Position: s2.Position{Timestamp: now}, Record: s2.Record{Body: body}}
	}
	return b
}
