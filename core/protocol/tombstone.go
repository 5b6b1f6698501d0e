package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// Tombstone returns the writes that delete a stream: the descriptor becomes the tombstone, the
// address is free, and a teardown is due. The caller adds the notice.
func Tombstone(d *core.Dials, id uint64, stream Row[format.Stream], name Row[format.Name], now core.Ms) []core.Write {
	stream.Val.Deleted, stream.Val.DeletedAt = true, now
	writes := append([]core.Write{core.If(stream.Version), core.If(name.Version)}, plan.PutTombstone(d, id, stream.Val, now)...)
	if name.Val.ID == id { // Never another stream's address.
		writes = append(writes, core.Del(name.Key))
	}
	return writes
}
