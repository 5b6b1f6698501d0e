package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// deadShare counts the bytes of an object's chunks that no entry keeps alive, and all of
// them. An entry keeps a chunk alive that begins within the entry and ends above LiveFrom.
func deadShare(stream uint64, chunks []format.Chunk, entry *format.Entry) (dead, all int64) {
	for i := range chunks {
		c := &chunks[i]
		all += c.Len
		if entry == nil || c.Stream != stream || c.First < entry.First || c.First >= entry.End() || c.End() <= entry.LiveFrom {
			dead += c.Len
		}
	}
	return dead, all
}

// asksForGC reports whether so much of an object is dead that its live records are to move
// out.
func asksForGC(d *core.Dials, dead, all int64) bool {
	return dead > 0 && dead >= d.GCMinDead && dead >= all/d.GCDeadPart
}

// deadShareOf is deadShare of an object that stands.
func (j *Judge) deadShareOf(o *object) (dead, all int64) {
	var entry *format.Entry
	for _, n := range o.group.entries {
		if isRef(n.entry) && n.incarnation() == o.key.Inc && n.ref.stream.live() {
			entry = n.entry
		}
	}
	return deadShare(o.key.Stream, o.chunks, entry)
}

// AsksForGC reports whether so much of a settled object is dead that its live records are to
// move out. An object that does not stand, or cannot be read, asks for nothing.
func (j *Judge) AsksForGC(addr core.Obj) bool {
	o := j.objects[addr]
	if o == nil || !o.sound || o.group == nil {
		return false
	}
	dead, all := j.deadShareOf(o)
	return asksForGC(j.dials, dead, all)
}

// IsDead reports whether a probe of a settled object that stands finds every record dead. An
// entry keeps its records alive until it goes, even if they lie below the stream's watermark.
func (j *Judge) IsDead(addr core.Obj) bool {
	o := j.objects[addr]
	if o == nil || !o.sound || o.group == nil {
		return false
	}
	dead, all := j.deadShareOf(o)
	return dead == all
}

// judgeGC judges law 8 on a GC marker as it is written: the dead share of its object asks
// for one, or it is for trimmed chunks and some chunk is dead. What is dead once stays dead, so
// it does not matter when the object was probed.
func (j *Judge) judgeGC(f *fact, key *keys.Settled, store core.Store, trimmed bool) {
	o := j.objects[core.Obj{Store: store, Key: key.Key()}]
	if j.now == 0 || o == nil || !o.sound {
		return
	}
	j.evaluated(8)
	dead, all := j.deadShareOf(o)
	if trimmed && dead > 0 {
		return
	}
	if !asksForGC(j.dials, dead, all) {
		j.transient = append(j.transient, Breach{8, f.row.Key, fmt.Sprintf("a GC is asked for, and %d of %d bytes are dead: the dials want %d, and a share of 1/%d", dead, all, j.dials.GCMinDead, j.dials.GCDeadPart)})
	}
}
