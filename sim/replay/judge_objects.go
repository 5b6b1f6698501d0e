package replay

import (
	"slices"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/checks"
	"nova/sim/world"
)

// writeObject applies a mutation of a store that has landed.
func (j *judge) writeObject(e *effect) {
	o := e.op.Obj()
	j.writes++
	j.applied[e] = true
	j.laws.SetTime(e.sent.now)
	j.known.stores[o.Store] = true
	j.known.learnStoreSuccess(&e.op, o, uploadID{o, e.op.Upload()}, &e.reply, j.sequence)
	isNew := j.bodies[o] == nil
	j.updateLaws(o)
	if e.reply.Outcome != core.OK { // It may be a straggler, which the late sweep deletes.
		j.check(nil)
		return
	}
	j.check(e)
	if isNew && j.bodies[o] != nil && j.isAnnounced(o) {
		j.followed[objectName(o)] = true
	}
}

// isAnnounced reports whether an object is a slot, or a settled object whose intent the model has.
func (j *judge) isAnnounced(o core.Obj) bool {
	name, err := keys.ParseSettled(o.Key)
	if err != nil {
		return true
	}
	derived := name.Derived().Key()
	return j.known.rows[keys.DueOrphan(keys.ShardOfObject(derived, j.env.Dials.Shards), derived)] != nil
}

// takeObjectReply compares a reply of a store with the model.
func (j *judge) takeObjectReply(e *effect) {
	o, outcome := e.op.Obj(), e.reply.Outcome
	switch kind := e.op.Kind; {
	case kind == core.KListUploads && outcome == core.OK && e.op.Num == 0:
		j.known.learnUploads(o, e.reply.Items, j.sequence, j.sequence)
	case e.op.Mutates() && outcome == core.Absent:
		delete(j.known.uploads, uploadID{o, e.op.Upload()})
	case e.op.Mutates() && outcome == core.Exists:
		j.observe(e, true)
	case kind != core.KStat && kind != core.KReadTail && kind != core.KReadRange:
		return
	case outcome == core.OK || outcome == core.Absent:
		j.observe(e, outcome == core.OK)
	}
	if j.updateLaws(o) {
		j.check(nil)
	}
}

// observe takes a reply that says whether an object exists.
func (j *judge) observe(read *effect, exists bool) {
	o := read.op.Obj()
	fact, writes := j.known.objects[o], j.objectWrites[o]
	if exists != (fact != nil && fact.stands) {
		// Such a write would make the model agree.
		agrees := func(w *effect) bool { return exists == (w.op.Kind != core.KDelete) }
		if slices.ContainsFunc(writes, func(w *effect) bool { return j.applied[w] && !agrees(w) && w.mayFollow(read) }) {
			return
		}
		writes = slices.DeleteFunc(slices.Clone(writes), func(w *effect) bool {
			return j.applied[w] || !agrees(w) || w.sent.now > read.answered.now+j.env.Dials.Skew ||
				w.reply.Outcome != core.OK && !w.mayHaveLanded()
		})
		if i := slices.IndexFunc(writes, func(w *effect) bool { return w.reply.Outcome == core.OK }); i >= 0 {
			j.catchUp(writes[i])
			return
		}
		if len(writes) == 1 || len(writes) > 1 && (!exists || !isSlotKey(o.Key)) { // A slot competes with a fence.
			j.writeObject(writes[0])
			return
		}
		j.bePartial()
		delete(j.followed, objectName(o))
	}
	j.known.learnStore(&sentEffect{read.op, j.sequence}, &read.reply, j.sequence)
}

// updateLaws tells the invariants what is known of an object and its uploads. It reports whether
// that has changed.
func (j *judge) updateLaws(o core.Obj) (changed bool) {
	apply := func(c law.Change) { j.laws.Apply(c); changed = true }
	fact := j.known.objects[o]
	switch exists := fact != nil && fact.stands; {
	case !exists && j.bodies[o] != nil:
		delete(j.bodies, o)
		apply(law.Change{Kind: law.ObjectGone, Object: law.Object{Store: o.Store, Key: o.Key}})
	case exists && j.bodies[o] == nil && fact.size >= 0:
		if body := forgeBody(fact); body != nil {
			j.bodies[o] = body
			object := &world.Object{Key: o.Key, Body: *body}
			apply(checks.LawChange(&world.Change{Kind: world.ObjectPut, Store: o.Store, Key: o.Key, Object: object}))
		}
	}
	for id := range j.known.uploads {
		if id.obj == o && !j.uploads[id] {
			j.uploads[id] = true
			apply(law.Change{Kind: law.UploadPut, Upload: law.Upload{Store: o.Store, Key: o.Key, ID: id.id}})
		}
	}
	for id := range j.uploads {
		if id.obj == o && j.known.uploads[id] == nil {
			delete(j.uploads, id)
			apply(law.Change{Kind: law.UploadGone, Upload: law.Upload{Store: o.Store, Key: o.Key, ID: id.id}})
		}
	}
	return changed
}

// checksum is a law.Checksum. A journal has no record bytes, so every chunk matches its footer.
func (j *judge) checksum(o core.Obj, off, n int64) (uint32, bool) {
	body := j.bodies[o]
	if body == nil || off < 0 || n < 0 || off+n > body.Size() {
		return 0, false
	}
	return body.CRC(off, n), true
}
