package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// ReapCheck judges one settled object by a probe, and acts on what the probe found
// (specification, duties: Reap-check).
//
// An object is deleted only if two probes, one read grace apart, find every chunk dead. The first of
// them writes a confirmed marker, which is ripe when the grace is over.
//
// M is due/reap/{graceEnd}~{objectKey}. The transaction that drops a ref writes it: a marker armed
// earlier could find the object live and resolve while the process is paused (F4). Dials.EntriesPerRow
// is bounded so that a row and its markers always fit in one transaction.
//
// If M is confirmed and the backups do not cover it yet, reapAskFloor ends the run and leaves M as it
// is. Otherwise reapProbe reads the footer from the class's home store, and then the refs of its
// chunks. Any indefinite answer means Again. By the result, reapChoose selects what follows:
//
//   - Some chunk is live, and too little is dead for GC: reapResolve, { M@ ; −M }. The ref watches the
//     object.
//   - Some chunk is live, and enough is dead: reapArmGC, { M@ ; −M, +due/gc }.
//   - All are dead, and M is unconfirmed: reapConfirm, { M@ ; −M, +M{confirmed} at GraceEnd(now) }.
//   - All are dead, and M is confirmed: reapDelete deletes the object. Only if that succeeds,
//     reapResolve follows.
//   - The object is absent: reapCheckDamage, then reapResolve. If a ref names live records in the
//     object, the ref watches the key, and the first step records the damage (decision 0160). Before
//     format 3 the duty then ends Broken instead, and M stays. M also stays if the object is back.
//   - The footer does not decode: the same, if an entry with live records names the object. Otherwise
//     all chunks count as dead.
//
// A dead object may be the source of the one that has replaced it (replacedObject). So reapCheckOutput
// comes before reapConfirm, and before an absent object is resolved. reapFindHold comes before reapDelete,
// and ends the run if a rebuild needs the object. Once the object is gone, reapResolve deletes its row
// of source/ too.
//
// If reapCheckDamage finds the records intact or no longer live, it deletes any row about their damage.
// For an intact object, that transaction also arms a reap-check.
//
// A metastore without space refuses reapConfirm. The duty then keeps the time in memory, waits for the
// backups (reapReadRevision, reapAskFloorAgain, reapAwaitFloor) and for the grace (reapWaitGrace), and
// probes again. What follows only deletes, and so needs no space.
//
// A crash before the last transaction leaves M, which watches the object, and the next run probes
// again. After reapDelete that run finds the object absent, and resolves M. A crash during the waits
// for a metastore without space leaves M unconfirmed, so the grace begins again.
type ReapCheck struct {
	task
	step        reapStep
	probe       protocol.Probe
	confirmSent core.Ms      // when the confirmed marker was sent
	foundDead   core.Ms      // first probe that found every chunk dead, kept here because the metastore is full; 0: none
	deadBy      core.Version // with foundDead: a revision at which every chunk was dead
	damage      RecordCheck
	replaced    replacedObject
}

type reapStep uint8

const (
	reapAskFloor reapStep = iota
	reapProbe
	reapChoose
	reapConfirm
	reapWaitGrace
	reapReadRevision
	reapAskFloorAgain
	reapAwaitFloor
	reapArmGC
	reapDelete
	reapResolve
	reapCheckDamage
	reapCheckOutput
	reapFindHold
)

// Step runs the duty for a marker of due/reap.
func (d *ReapCheck) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	marker, err := format.DecodeReapMarker(due.Row.Val)
	if err != nil {
		return d.refuseMarker()
	}
	name, err := keys.ParseSettled(due.Object)
	if err != nil || !name.HasInc {
		return d.refuseMarker()
	}
	object := core.Obj{Store: e.Stores.Home(marker.Class), Key: due.Object}
	for {
		switch core.AtStep(&t, d.step) {
		case reapAskFloor: // Before the probe, so that waiting for a backup costs no read.
			if marker.Confirmed {
				if covered, v := d.backedUp(t, e, due.Row.Version, due.At); !covered { // Not a grace earlier: the grace may have been raised since.
					return v
				}
			}
			d.step = reapProbe
		case reapProbe: // 1. The probe: one ranged read of the footer, then the refs of its chunks.
			if !d.probe.Step(t, e, object, &name, marker.Footer) {
				return core.Working
			}
			d.step = reapChoose
		case reapChoose: // 2. Act on what the probe found.
			if d.probe.Found == plan.Gone || d.probe.Unreadable {
				d.step = reapCheckDamage
				continue
			}
			next, v := d.choose(t, e.Dials.ReadGrace, marker.Confirmed, due.At)
			if v != core.Done {
				return v
			}
			d.step = next
		case reapCheckDamage: // A ref that names the object watches it, and whoever drops the ref arms another marker.
			v := d.damage.Step(t, e, Suspect{Stream: name.Stream, Record: name.First, Object: due.Object})
			switch d.why = d.damage.why; {
			case v != core.Done:
				return v
			case !d.damage.names(due.Object) || d.damage.Recorded:
			case d.damage.Found.Ranges == nil:
				t.Explain("the object was missing or damaged, and is back")
				return core.Again
			default:
				d.why = "the object is missing or its footer is damaged, and a ref names it: put it back, or run nova upgrade and see nova lost ls"
				return core.Broken
			}
			d.step = reapResolve
			if d.probe.Found == plan.Gone && !d.damage.names(due.Object) {
				d.step = reapCheckOutput
			}
		case reapCheckOutput:
			if v := d.replaced.Step(t, e, name, false); v != core.Done {
				d.why = d.replaced.why
				return v
			}
			d.step = reapResolve
			if d.probe.Found != plan.Gone {
				d.replaced, d.step = replacedObject{}, reapConfirm
			}
		case reapFindHold:
			if free, v := d.replaced.mayDelete(t, e, name); !free {
				d.why = d.replaced.why
				return v
			}
			// The clock may have gone back during those reads, so the turn that sends the delete checks it again.
			next, v := d.choose(t, e.Dials.ReadGrace, marker.Confirmed, due.At)
			if v != core.Done {
				return v
			}
			d.step = reapDelete
			if next != reapFindHold {
				d.replaced, d.step = replacedObject{}, next
			}
		case reapConfirm: // 3. Everything is dead for the first time: a confirmed marker, one read grace from now.
			reply, answered := d.call.AwaitFunc(t, func() core.Op {
				d.confirmSent = t.Now
				confirmed := format.ReapMarker{Class: marker.Class, Footer: marker.Footer, Confirmed: true}
				return due.Resolve(core.Put(keys.DueReap(due.Shard, e.Dials.GraceEnd(t.Now), due.Object), confirmed.Encode()))
			})
			if !answered {
				return core.Working
			}
			switch reply.Outcome {
			case core.OK:
				t.Note(core.NoteReapConfirmArmed, 1)
				return core.Done
			case core.NoSpace:
				// The grace counts from when the request was sent. The clock may have jumped back
				// since (finding F13).
				d.foundDead, d.step = d.confirmSent, reapWaitGrace
				if e.Dials.KeepsBackups() {
					d.step = reapReadRevision
				}
			default:
				return core.Again
			}
		case reapReadRevision: // The marker may be older than the death, so the backups must cover the present.
			rev, v := d.commit(t, core.ReadRevision)
			if v != core.Done {
				return v
			}
			d.deadBy, d.step = core.Version{Rev: rev}, reapAskFloorAgain
		case reapAskFloorAgain:
			covered, v := d.backedUp(t, e, d.deadBy, d.foundDead)
			if v != core.Done {
				return v
			}
			if d.step = reapAwaitFloor; covered {
				d.step = reapWaitGrace
			}
		case reapAwaitFloor:
			if v := d.do(t, func() core.Op { return core.Wait(t.Now + e.Dials.PollEvery) }); v != core.Done {
				return v
			}
			d.step = reapAskFloorAgain
		case reapWaitGrace: // 3. No space for the marker: wait here, and probe again when the grace is over.
			reply, answered := d.call.AwaitFunc(t, func() core.Op { return core.Wait(e.Dials.GraceEnd(d.foundDead)) })
			if !answered {
				return core.Working
			}
			if t.Now < d.foundDead {
				t.Explain("its clock went back, and so measures no grace")
			}
			if reply.Outcome != core.OK || t.Now < d.foundDead {
				return core.Again
			}
			if t.Now >= d.foundDead+e.Dials.ReadGrace {
				d.probe, d.step = protocol.Probe{}, reapProbe
			}
		case reapArmGC: // 4. Enough is dead: a GC rewrite should move out what is alive.
			v := d.do(t, func() core.Op {
				partlyDead := format.ReapMarker{Class: marker.Class, Footer: marker.Footer, Dead: d.probe.Dead}
				return due.Resolve(core.Put(keys.DueGC(due.Shard, d.probe.Dead, due.Object), partlyDead.Encode()))
			})
			if v == core.Done {
				t.Note(core.NoteReapGCArmed, 1)
			}
			return v
		case reapDelete: // 5. Delete the object.
			if v := d.do(t, func() core.Op { return core.Delete(object) }); v != core.Done {
				return v
			}
			t.NoteOf(core.NoteReapDeleted, 1, due.Object)
			d.step = reapResolve
		case reapResolve: // 6. The marker goes only after the delete has landed.
			return d.do(t, func() core.Op { return due.Resolve(d.replaced.dropRow()...) })
		}
	}
}

// choose is the step that follows from what the probe found. Every verdict but Done is the
// duty's own. Ripe is the time for which the marker was armed.
func (d *ReapCheck) choose(t core.Turn, grace core.Ms, confirmed bool, ripe core.Ms) (reapStep, core.Verdict) {
	now := t.Now
	switch d.probe.Found {
	case plan.Stand, plan.Gone:
		return reapResolve, core.Done
	case plan.GCWorthy:
		return reapArmGC, core.Done
	case plan.Reapable, plan.Torn:
	case plan.Corrupted:
		d.why = "the object's footer or a row that may name it does not decode: it is not touched"
		return 0, core.Broken
	default:
		return 0, core.Again
	}
	switch {
	case confirmed && now < ripe: // A clock that was ahead started the duty, and is right again.
		t.Explain("its clock check has refused: the read grace is not over")
		return 0, core.Again
	case confirmed:
		return reapFindHold, core.Done
	case d.foundDead == 0:
		return reapCheckOutput, core.Done
	case now < d.foundDead+grace:
		return reapWaitGrace, core.Done
	}
	return reapFindHold, core.Done
}

func (d *ReapCheck) refuseMarker() core.Verdict {
	d.why = "the marker names no settled object, or does not decode"
	return core.Broken
}
