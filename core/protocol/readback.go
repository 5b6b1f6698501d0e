package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// sentUnchecked returns the records whose bytes reached the store without their checksum: the store
// copied them, or a part holds only a piece of their chunk. If there are any, it adds the last chunk, which a
// copy of the wrong length would have moved. Each range is for one request.
func (p *Publish) sentUnchecked() (ranges []format.Records) {
	footer, next := p.layout.Footer, 0
	var off, rangeOff int64
	add := func(c format.Chunk) {
		if n := len(ranges); n > 0 && ranges[n-1].End == c.First && c.Off+c.Len-rangeOff <= checkedAtOnce {
			ranges[n-1].End = c.End()
			return
		}
		ranges, rangeOff = append(ranges, format.Records{First: c.First, End: c.End()}), c.Off
	}
	for _, part := range p.assembly.Parts {
		for _, piece := range part.Pieces {
			unchecked := part.Copy || piece.NoCRC
			for off += piece.Size(); next < footer.Len() && footer.Chunk(next).Off < off; next++ {
				if unchecked || (len(ranges) > 0 && next == footer.Len()-1) {
					add(footer.Chunk(next))
				}
			}
		}
	}
	return ranges
}

// finish ends a publish whose object stands. Its sources will be deleted after the commit, so the
// records whose bytes this attempt has not checked are read back first.
func (p *Publish) finish(unchecked ...format.Records) publishStep {
	if len(unchecked) == 0 {
		return p.leave(core.Done)
	}
	p.readBack = readBack{ranges: unchecked, verdict: core.Done}
	return publishReadBack
}

// readBack checks ranges of an output, Dials.PartWidth at a time.
type readBack struct {
	ranges  []format.Records // immutable
	checks  core.Group[Checksums]
	verdict core.Verdict // the worst so far; Broken: a chunk is damaged
}

// Step returns the worst verdict of the ranges. It begins no further range once one has failed.
func (r *readBack) Step(t core.Turn, e *core.Env, o *plan.DurableObject) core.Verdict {
	if !r.checks.Run(t, len(r.ranges), e.Dials.PartWidth, func(i int, c *Checksums, t core.Turn) bool {
		if r.verdict != core.Done && !c.call.Sent() {
			return true
		}
		v := c.Step(t, o.Obj, o.Footer, r.ranges[i], true)
		if c.Bad != nil {
			v = core.Broken
		}
		r.verdict = max(r.verdict, v)
		return v != core.Working
	}) {
		return core.Working
	}
	return r.verdict
}

// afterReadBack is the step after the object was read back.
func (p *Publish) afterReadBack(v core.Verdict) publishStep {
	if v == core.Broken {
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
