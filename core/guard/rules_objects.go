package guard

import (
	"cmp"
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// mayWriteObject is rule 5 for a settled object. An upload is aborted by its own job, or under a
// condemned intent.
func (e *evidence) mayWriteObject(op *core.Op) *Objection {
	switch o := e.object(op.Key); {
	case op.Kind == core.KAbort && (o.condemned != "" || o.upload == op.Upload()):
	case op.Kind == core.KAbort:
		return object(Announced, "an upload of %s is aborted, and its intent is not condemned", op.Key)
	case o.store != op.Store:
		return object(Announced, "%s is written, and no intent for it was seen", op.Key)
	case op.Until == 0 || op.Until > o.confirmed+e.env.Dials.Admission:
		return object(Announced, "%s may be written until %d, and its intent was last seen at %d", op.Key, op.Until, o.confirmed)
	}
	return nil
}

// mayFence is rule 5 for any other object.
func (e *evidence) mayFence(op *core.Op) *Objection {
	c := &e.chain
	slot, ok := c.slotOf(op.Key)
	switch {
	case !ok || op.Kind != core.KCreate || len(op.Body) != 1 || op.Body[0].Bytes != format.EncodeFence(c.star, c.epoch, slot):
		return object(Announced, "%s is written, and is neither a settled object nor a fence", op.Key)
	case op.Until == 0 || op.Until > c.claimed+e.env.Dials.Admission:
		return object(Announced, "%s may be written until %d, and the claim was last seen at %d", op.Key, op.Until, c.claimed)
	}
	return nil
}

// mayDeleteObject is rule 6.
func (e *evidence) mayDeleteObject(at core.Obj) *Objection {
	if !e.sawDead(at.Key) {
		return object(Dead, "%s is deleted, and was not seen dead", at.Key)
	}
	if e.page != nil && slices.ContainsFunc(e.page.reaps[at.Key], func(key string) bool { return e.isRipeReapCheck(key, at.Store) }) {
		return nil
	}
	o := e.object(at.Key)
	r, _ := e.row(o.condemned)
	intent, ok := decode(r, format.DecodeIntent)
	switch {
	case !ok || intent.Store != at.Store || intent.Look != format.LookDead || e.now < intent.JudgedAt+e.env.Dials.ReadGrace || !e.isBackedUp(r.rev):
		return object(Dead, "%s is deleted, and no marker that the backups cover has called it dead for a whole grace", at.Key)
	case intent.Generation < e.env.Generation && !e.isDuplicate(o):
		return object(Dead, "%s is from before a restore, and is deleted though it may be the only copy of records", at.Key)
	}
	return nil
}

// isRipeReapCheck reports whether a reap-check allows a delete. It is confirmed; or the metastore had
// no space for that, and the job itself has waited.
func (e *evidence) isRipeReapCheck(key string, store core.Store) bool {
	r, _ := e.row(key)
	due, _ := keys.ParseDue(key)
	m, ok := decode(r, format.DecodeReapMarker)
	switch d := &e.env.Dials; {
	case !ok || e.env.Stores.Home(m.Class) != store:
		return false
	case e.foundDead != 0:
		return e.now >= e.foundDead+d.ReadGrace && e.isBackedUp(cmp.Or(e.deadBy, math.MaxInt64))
	}
	return m.Confirmed && e.now >= due.At && e.isBackedUp(r.rev)
}

// isDuplicate reports whether each live chunk of an object was seen intact in another that a ref names.
func (e *evidence) isDuplicate(o *settled) bool {
	s := e.stream(o.name.Stream)
	if s.deleted {
		return true
	}
	for i := range o.footer.Len() {
		c := o.footer.Chunk(i)
		if c.End() > s.watermark && !slices.ContainsFunc(s.objects, func(other *settled) bool { return other != o && other.named && other.holds(&c) }) {
			return false
		}
	}
	return o.footer != ""
}

// mayDeleteSlot is rule 9.
func (e *evidence) mayDeleteSlot(at core.Obj) *Objection {
	star, epoch, slot, err := keys.ParseSlot(at.Key)
	if err != nil {
		return object(SlotDead, "%s is deleted, and is neither a settled object nor a slot", at.Key)
	}
	if e.isTrimmed(star, epoch, slot) || e.chain.is(star, epoch) && e.isGarbage(slot) {
		return nil
	}
	r, _ := e.row(keys.Decommission(star))
	if gone, ok := decode(r, format.DecodeDecommission); ok && gone.Phase == format.DecommissionDone && e.isBackedUp(r.rev) {
		return nil
	}
	return object(SlotDead, "%s is deleted, and is neither above the cut nor below a ripe cursor that the backups cover", at.Key)
}

// isTrimmed reports whether the cursors of a chain allow the delete of a slot.
func (e *evidence) isTrimmed(star string, epoch, slot uint64) bool {
	r, _ := e.row(keys.ChainTrim(star, epoch))
	cursors, ok := decode(r, format.DecodeChainTrim)
	covered := e.isBackedUp(r.since)
	isRipe := func(r format.TrimRange) bool {
		hasWaited := r.RewrittenAt == format.DeletionBegun || covered && e.now >= r.RewrittenAt+e.env.Dials.ReadGrace
		return r.Trimmed <= slot && slot < r.Rewritten && hasWaited
	}
	return ok && (covered && slot < cursors.Trimmed || isRipe(cursors.Range()) || isRipe(cursors.Ahead))
}

// isGarbage reports whether an object above the cut may go. All stay until no write of a star can land,
// and for Dials.KeepDropped if one was seen that is no fence.
func (e *evidence) isGarbage(slot uint64) bool {
	head, wait := &e.chain.head, e.env.Dials.RequestLife
	if len(e.chain.noFence) > 0 {
		wait = max(wait, e.env.Dials.KeepDropped)
	}
	return slot >= head.Cut && (head.State == format.ChainSettled || head.State == format.ChainSwept && e.now >= head.SweptAt+wait)
}
