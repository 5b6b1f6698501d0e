package duty

import (
	"nova/core"
	"nova/core/keys"
)

// maxAuditors is how many auditors share the shards. Further auditors, in the order of their
// names, hold none.
const maxAuditors = 1024

// auditors reads the rows of the auditors that are registered, and before them the pauses.
func auditors() core.Op {
	from, end := keys.AuditorsRange()
	return core.Scan(from, end, maxAuditors)
}

// registered is the names of the auditors in these rows, in order.
func registered(rows []core.Row) []string {
	ids := make([]string, 0, len(rows))
	for i := range rows {
		if id, err := keys.ParseAuditor(rows[i].Key); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// isPaused reports whether the row stands among these that pauses a queue. No clock is asked: the
// row is leased, and goes by itself.
func isPaused(rows []core.Row, q keys.Queue) bool {
	key := keys.Pause(q)
	for i := range rows {
		if rows[i].Key == key {
			return true
		}
	}
	return false
}

// holds reports whether an auditor holds a shard: of all registered auditors and itself, it
// has the greatest weight there (rendezvous hashing). An auditor need not be registered:
// without space in the metastore it cannot be.
//
// Two auditors that disagree about who is registered may both work on a shard. That costs
// work, and never safety.
func holds(auditors []string, self string, shard int) bool {
	own := weight(self, shard)
	for _, id := range auditors {
		if w := weight(id, shard); w > own || w == own && id > self {
			return false
		}
	}
	return true
}

// Shards are the shards that an auditor holds, of all that are registered.
func Shards(auditors []string, self string, shards int) (held []int) {
	for shard := range shards {
		if holds(auditors, self, shard) {
			held = append(held, shard)
		}
	}
	return held
}

// weight is a hash of the auditor and the shard: FNV-1a, and then a mix of all bits. Without
// the mix, auditors whose names differ in the last letter would share every shard.
func weight(id string, shard int) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(id) {
		h = (h ^ uint64(id[i])) * 1099511628211
	}
	h ^= uint64(shard) * 0x9e3779b97f4a7c15
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}

// ScanAuditors reads the registrations of the auditors, and the pauses.
func ScanAuditors() core.Op { return auditors() }

// HoldsFirstShard reports, by the rows of ScanAuditors, whether an auditor does the work that has
// no queue.
func HoldsFirstShard(rows []core.Row, self string) bool { return holds(registered(rows), self, 0) }
