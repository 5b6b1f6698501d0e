package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// sentUnchecked reports whether some bytes of the output reached the store without their checksum:
// the store copied them, or a part holds only a piece of a chunk.
func (p *Publish) sentUnchecked() bool {
	return slices.ContainsFunc(p.assembly.Parts, func(part plan.Part) bool {
		return part.Copy || slices.ContainsFunc(part.Pieces, func(piece core.Piece) bool { return piece.NoCRC })
	})
}

// finish ends a publish whose object stands. Its sources will be deleted after the commit, so an
// object whose bytes this attempt has not checked is read back first.
func (p *Publish) finish(checked bool) publishStep {
	if checked {
		return p.leave(core.Done)
	}
	return publishReadBack
}

// afterReadBack is the step after the object was read back.
func (p *Publish) afterReadBack(v core.Verdict) publishStep {
	if v == core.Done && p.readBack.Bad != nil {
		return publishFindSchedule
	}
	return p.leave(v)
}

// schedule is the key of the intent's schedule row, unless the orphan duty has moved it.
func (p *Publish) schedule(e *core.Env) string {
	derived := p.Durable.Key.Derived().Key()
	return keys.SchedOrphan(keys.ShardOfObject(derived, e.Dials.Shards), p.Durable.Birth, derived)
}

// condemn returns the transaction that condemns the intent of a damaged output, as the orphan duty
// would after its grace. That duty then judges the object, and the next attempt gets another key.
func (p *Publish) condemn(now core.Ms, e *core.Env) core.Op {
	intent, object := p.intent, p.Durable.Obj.Key
	intent.CreatedRev, intent.Condemned, intent.Look, intent.JudgedAt = p.Durable.Key.Inc.CreatedRev, true, format.LookNone, now
	shard := keys.ShardOfObject(object, e.Dials.Shards)
	return core.Txn(
		core.If(p.Durable.Intent), core.If(p.sched), core.Del(p.Durable.Intent.Key), core.Del(p.sched.Key),
		core.Put(keys.DueOrphan(shard, object), intent.Encode()),
		core.Put(keys.SchedOrphan(shard, plan.OrphanAt(&e.Dials, &intent), object), ""),
	)
}
