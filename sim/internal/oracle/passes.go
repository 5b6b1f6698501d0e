package oracle

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/sim"
)

// A duty that does half of its work and comes back later loses nothing, and the work still drains.
// So a pass that ends without a failure must have done all that was possible as it began.

// pass is what was true as a duty sent its first read for a marker.
type pass struct {
	Call
	subject string  // the key of that read
	clock   core.Ms // of the duty's process

	trim  format.ChainTrim // trim-check
	owed  uint64           // trim-check: the first slot whose rewrite was owed
	gated bool             // teardown: a batch marker closed the gate
	dead  bool             // reap-check: the object existed, and no ref named it
	blind bool             // reap-check: see noteFooter
}

// lane is where an auditor works on one marker at a time.
type lane [2]int

func laneOf(e *sim.Effect) lane { return lane{int(e.Path.Branch(0)), int(e.Path.Branch(1))} }

// notePass notes the first read of a pass.
func (o *Oracle) notePass(e *sim.Effect) {
	op := &e.Op
	if e.Path.Len() != 2 || !isAuditor(e.Proc) {
		return
	}
	proc := o.process(e.Proc)
	if proc.passes[laneOf(e)].blind { // It reads the footer again, and ends with a write of its marker.
		if op.Kind == core.KTxn && strings.HasPrefix(op.Txn[0].Version.Key, "due/reap/") {
			delete(proc.passes, laneOf(e))
		}
		return
	}
	if op.Kind != core.KGet && op.Kind != core.KReadRange {
		return
	}
	p := pass{Call: Call{Oracle: o, proc: e.Proc, began: o.changes, seen: e.Proc.Sightings()}, subject: op.Key, clock: e.SentByClock}
	switch role, ofChain := e.Proc.Role(e.Path), strings.HasSuffix(op.Key, "/"+keys.PartConst); {
	case role == keys.Settle.String() && ofChain:
	case role == keys.TrimCheck.String() && ofChain:
		star, epoch, _, _ := keys.ParseChain(op.Key)
		p.trim, p.owed = o.cursors(star, epoch), min(o.head(star, epoch).Checkpoint, o.firstBatch(star, epoch))
	case role == keys.Teardown.String() && strings.HasPrefix(op.Key, "stream/"):
		id, _ := keys.ParseStream(op.Key)
		p.gated = o.isGated(id)
	case role == keys.Reap.String() && op.Kind == core.KReadRange:
		name, _ := keys.ParseSettled(op.Key)
		// An object without live bytes is still needed for its marks of lost chunks.
		p.dead = o.object(op.Obj()) != nil && o.judge.IsDead(op.Obj()) && !o.hasLiveEntry(name.Stream, op.Key)
	default:
		return
	}
	if proc.passes == nil {
		proc.passes = map[lane]pass{}
	}
	proc.passes[laneOf(e)] = p
}

// noteFooter excuses a reap-check that reads a damaged footer while a ref names the object. It cannot
// tell that the chunks are dead, and whoever drops the ref arms another. It also excuses one that
// finds a lost object absent.
func (o *Oracle) noteFooter(e *sim.Effect, r *core.Reply) {
	if e.Op.Kind != core.KReadRange || r.Outcome != core.OK && r.Outcome != core.Damaged && r.Outcome != core.OutOfRange && e.HarmedObject() == "" {
		return
	}
	passes := o.process(e.Proc).passes
	if passes[laneOf(e)].subject != e.Op.Key {
		return
	}
	if _, err := format.DecodeFooter(r.Val); err == nil {
		return
	}
	name, _ := keys.ParseSettled(e.Op.Key) // A reap-check reads no other key.
	blind := r.Outcome == core.Absent || o.anyRef(name.Stream, name.First, func(ref *format.Ref) bool {
		i, found := plan.FindEntry(ref, &name)
		return found && ref.Entries[i].LiveFrom < ref.Entries[i].End()
	})
	if blind && (!passes[laneOf(e)].dead || o.sim.Cite(sim.JobMetDamage, e.Met(sim.Damage))) {
		passes[laneOf(e)] = pass{blind: true}
	}
}

// endPass returns the pass that a transaction ends, if it began with a read of subject.
func (o *Oracle) endPass(e *sim.Effect, subject string) (pass, bool) {
	if e.Ended() || e.HasLanded() { // The pass of a write that lands late is over.
		return pass{}, false
	}
	passes := o.process(e.Proc).passes
	p := passes[laneOf(e)]
	delete(passes, laneOf(e))
	return p, p.subject == subject
}

// checkPass judges a pass that has ended without a failure.
func (o *Oracle) checkPass(e *sim.Effect, r *resolution) {
	why := ""
	switch due := &r.due; due.Queue {
	case keys.Settle:
		if p, ok := o.endPass(e, keys.ChainConst(due.Star, due.Epoch)); ok {
			why = p.leftOfSettle(due)
		}
	case keys.TrimCheck:
		if p, ok := o.endPass(e, keys.ChainConst(due.Star, due.Epoch)); ok {
			why = p.leftOfTrimCheck(r)
		}
	case keys.Teardown:
		p, ok := o.endPass(e, keys.Stream(due.Stream))
		if ok && r.comesBack && r.next.Final == due.Final && !p.gated && !o.isGated(due.Stream) {
			why = "it waits, and no batch marker closes the gate"
		}
	case keys.Reap:
		if p, ok := o.endPass(e, due.Object); ok && p.dead {
			why = p.leftOfReap(r)
		}
	case keys.Orphan:
		was, is := decoded(r.was, format.DecodeIntent), decoded(r.nextVal, format.DecodeIntent)
		appeared := was.Look == format.LookNothing && is.Look == format.LookDead
		if r.comesBack && was.Look != format.LookNone && !appeared && is.JudgedAt > was.JudgedAt && !clockJumped(e.Proc) {
			why = "it takes the first look again"
		}
	case keys.Retention: // For age policies, see checkVerdict.
		if id, onEmpty := due.Emptied(); onEmpty && o.row(keys.EmptyHint(id)).Rev != 0 && !writes(&e.Op, keys.EmptyHint(id)) {
			why = "it leaves the hint of an earlier pass"
		}
	default: // A rewrite ends only with its marker: see checkResolved.
	}
	if why != "" {
		o.sim.BreakLaw(law.Drains, "%s ends a pass for %s, and %s", e.Proc.Name, r.due.Key(), why)
	}
}

// leftOfSettle: only the newest epoch of a live star is left unswept.
func (p *pass) leftOfSettle(due *keys.Due) string {
	if state := p.head(due.Star, due.Epoch).State; state == 0 || state >= format.ChainSwept {
		return ""
	}
	isOpen := func(val string) bool { return decoded(val, format.DecodeChainHead).State == format.ChainOpen }
	isNewest := func(val string) bool { return number(val) <= due.Epoch }
	if p.ever(keys.ChainHead(due.Star, due.Epoch), isOpen) && p.ever(keys.Star(due.Star), isPresent) &&
		p.ever(keys.Mint(due.Star, p.chain(due.Star, due.Epoch).Class), isNewest) {
		return ""
	}
	if p.metHarm(keys.ChainPrefix(due.Star, due.Epoch)) { // It may wait for a lost slot.
		return ""
	}
	return "the chain is not swept, and was not the newest open epoch of a live star"
}

// leftOfTrimCheck: slots whose grace was over are deleted, and those that were rewritten are deleted
// or have begun their grace.
func (p *pass) leftOfTrimCheck(r *resolution) string {
	if p.row(keys.ChainConst(r.due.Star, r.due.Epoch)).Rev == 0 {
		return ""
	}
	was, is := &p.trim, p.cursors(r.due.Star, r.due.Epoch)
	redated := is.Rewritten == was.Rewritten && is.RewrittenAt != was.RewrittenAt && is.RewrittenAt != format.DeletionBegun
	switch {
	case !r.comesBack && is.Trimmed < p.owed:
		return "it leaves slots that were rewritten as it began, and no marker"
	case redated:
	case is.Trimmed < was.Rewritten && p.clock >= was.RewrittenAt+p.sim.Dials.ReadGrace && !clockJumped(p.proc):
		return "it leaves slots whose grace was over as it began"
	case r.raised && is.Rewritten < p.owed && !clockJumped(p.proc):
		return "it begins the grace of only some slots that were rewritten as it began"
	}
	return ""
}

// leftOfReap: an object that was dead as the probe began is confirmed, or deleted if it was confirmed.
func (p *pass) leftOfReap(r *resolution) string {
	was := decoded(r.was, format.DecodeReapMarker)
	switch object := (core.Obj{Store: p.sim.Stores.Home(was.Class), Key: r.due.Object}); {
	case p.object(object) == nil || !r.comesBack && p.sim.ExcusesKey(sim.StragglerReturns, object.Key):
	case was.Confirmed:
		return "the object was confirmed and dead, and still exists"
	case !r.comesBack || !decoded(r.nextVal, format.DecodeReapMarker).Confirmed:
		return "the object was dead, and is not confirmed"
	}
	return ""
}

func (o *Oracle) head(star string, epoch uint64) format.ChainHead {
	return decoded(o.row(keys.ChainHead(star, epoch)).Val, format.DecodeChainHead)
}

func (o *Oracle) cursors(star string, epoch uint64) format.ChainTrim {
	return decoded(o.row(keys.ChainTrim(star, epoch)).Val, format.DecodeChainTrim)
}

// firstBatch returns the slot of a chain's first batch marker, or the highest number.
func (o *Oracle) firstBatch(star string, epoch uint64) uint64 {
	slot := ^uint64(0)
	from, end := keys.ChainBatchesRange(keys.ShardOfChain(star, epoch, o.sim.Dials.Shards), star, epoch)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		due, _ := keys.ParseDue(r.Key)
		slot = due.Slot
		return false
	})
	return slot
}

// anyRef reports whether some ref of a stream, from a record on, meets a condition.
func (o *Oracle) anyRef(id, record uint64, holds func(ref *format.Ref) bool) (found bool) {
	from, end := keys.RefRange(id, record)
	o.sim.World.Meta.Range(from, end, func(r core.Row) bool {
		ref := decoded(r.Val, format.DecodeRef)
		found = holds(&ref)
		return !found
	})
	return found
}

// isGated reports whether a batch marker exists at or below a slot that a stream's refs name.
func (o *Oracle) isGated(id uint64) bool {
	return o.anyRef(id, 0, func(ref *format.Ref) bool {
		return len(ref.Spans) > 0 && o.firstBatch(ref.Star, ref.Epoch) <= ref.Spans[len(ref.Spans)-1].Slot
	})
}
