package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ArmRetention puts the marker of a stream's age policy, for when a record of some time expires.
// Every stream with refs and a policy has one, which the retention duty renews.
func ArmRetention(d *core.Dials, id uint64, s *format.Stream, written core.Ms) core.Write {
	key := keys.DueRetention(keys.ShardOfStream(id, d.Shards), written+d.RetentionWait(s.MaxAge), id)
	return core.Put(key, format.RetentionMarker{Policy: s.Policy}.Encode())
}

// PutTombstone puts a stream's tombstone, and the marker of its teardown.
func PutTombstone(d *core.Dials, id uint64, tombstone format.Stream, now core.Ms) []core.Write {
	return []core.Write{
		core.Put(keys.Stream(id), tombstone.Encode()),
		core.Put(keys.DueTeardown(keys.ShardOfStream(id, d.Shards), now, id, false), format.TeardownMarker{DeletedAt: tombstone.DeletedAt}.Encode()),
	}
}
