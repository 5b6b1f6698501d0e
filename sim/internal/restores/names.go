package restores

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// If the change log lacks a stream's deletion, a restore must choose between that stream and its successor, which is
// a later stream of the same name.

// tombstonesIn returns the deleted streams that a log object holds.
func tombstonesIn(o *world.Object) (tombstones []format.Stream) {
	for _, change := range changesIn(o) {
		_, noStream := keys.ParseStream(change.Key)
		if stream, _ := format.DecodeStream(change.Val); noStream == nil && stream.Deleted {
			tombstones = append(tombstones, stream)
		}
	}
	return tombstones
}

// successorOf returns the id of the stream that now has the name of a deleted one, or 0.
func (c *Cluster) successorOf(deleted format.Stream) uint64 {
	row, _ := c.World.Meta.Lookup(keys.Name(deleted.Bucket, deleted.Name))
	name, _ := format.DecodeName(row.Val) // An absent row decodes to the zero value.
	return name.ID
}

// hasSuccessor reports whether an object logs the deletion of a stream that has a successor.
func (c *Cluster) hasSuccessor(o *world.Object) bool {
	return strings.HasPrefix(o.Key, keys.LogsPrefix) && slices.ContainsFunc(tombstonesIn(o), func(s format.Stream) bool { return c.successorOf(s) != 0 })
}

// backdateSuccessors gives the successor of each stream that a lost log object deletes an earlier birth than that stream
// has. A create that lands late does so, and so does a star whose clock is behind, but seeds seldom draw either.
func (c *Cluster) backdateSuccessors(w *world.World, lost *world.Object) {
	if !c.hasSuccessor(lost) {
		return
	}
	backedUp := c.evidenceIn(w, lost).backedUp
	for _, deleted := range tombstonesIn(lost) {
		if id := c.successorOf(deleted); id != 0 && backedUp[keys.Stream(id)] == "" { // A stream has only one birth.
			logBirth(w, id, deleted.Birth-1)
		}
	}
}

// logBirth changes a stream's birth in all intact objects of the change log.
func logBirth(w *world.World, id uint64, birth core.Ms) {
	for _, item := range listAll(w, keys.LogsPrefix) {
		for _, bucket := range w.Buckets() {
			editLog(w, bucket, item.Key, func(o *format.LogObject) bool {
				rows := o.Copies
				i := slices.IndexFunc(rows, func(row core.Row) bool { return row.Key == keys.ChangePrefix+keys.Stream(id) })
				if i < 0 {
					return false
				}
				change, _ := backup.ChangeOf(rows[i])
				stream, _ := format.DecodeStream(change.Val) // Package law reports rows that do not decode.
				stream.Birth = birth
				rows[i].Val = strings.TrimSuffix(rows[i].Val, change.Val) + stream.Encode()
				return true
			})
		}
	}
}

// editLog replaces a bucket's replica of a log object if edit has changed it. A damaged replica is empty.
func editLog(w *world.World, bucket *world.Bucket, key string, edit func(*format.LogObject) (changed bool)) {
	if o := bucket.Lookup(key); o != nil {
		content, _ := format.Unseal(key, o.Tail(o.Size())) // Restores report an object that does not decode.
		if object, _ := format.DecodeLogObject(content); edit(&object) {
			w.PutObject(bucket.Name, key, world.Literal(format.Seal(key, object.Encode())), o.Born)
		}
	}
}
