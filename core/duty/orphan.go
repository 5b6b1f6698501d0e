package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Orphan judges an intent that is old: it deletes what was written under the intent and
// never became visible, unfinished uploads included (specification, duties: Orphan).
//
// The duty takes two looks, at least one read grace apart, and each is a run of its own. The first
// deletes no object: what no ref names may have been visible until a moment ago, and a reader may hold
// a plan (F2). The grace also outlasts the writes in flight (ReadGrace > 2L).
//
// M is the intent, due/orphan/{shard}/{objectKey}. Its schedule row makes it ripe OrphanGrace after
// its birth. By its value, orphanChooseLook finds which look is due. The first has these steps:
//
//   - orphanCondemn moves M to a key with the object's incarnation, ripe one read grace later:
//     { M@, sched@ ; −M, −sched, +M{condemned, look=none}, +sched }. From here on no commit under the
//     intent can succeed.
//   - orphanProbe reads the object's footer, and then the refs of its chunks. If a ref names live records
//     in the object and its footer is damaged, orphanCheckDamage records that, from format 3 on.
//   - orphanListUploads, orphanAbortUploads abort the key's uploads, until a listing is empty.
//   - orphanRecordLook ends the run, and makes M ripe one read grace later:
//     { M@, sched@ ; +M{look = nothing | dead | visible, judgedAt=now}, −/+ sched }.
//
// The second look begins with orphanAskFloor, which ends the run and leaves M as it is, unless the
// backups cover M or look = visible. It probes and aborts like the first. Then orphanDecide takes the
// first case that applies:
//
//   - The probe finds a live chunk, or a damaged footer under an entry with live records, or look =
//     visible: resolve. The ref watches the object, or the reap-check that was armed when the ref was dropped.
//   - There is no object: resolve.
//   - look = nothing: orphanRecordLook again, with look = dead. The store may have lost the object
//     while a ref named it, and got it back.
//   - look = dead: orphanDelete deletes the object; if that succeeds, resolve. A restore may have
//     undone the commit of an intent that is older than it, so for such an intent orphanFindCopy must
//     first find the live records in other objects. orphanFindHold comes last before the delete, and
//     ends the run if a rebuild needs the object (replacedObject).
//
// If orphanCheckDamage finds the records intact or no longer live, it deletes any row about their damage.
// For an intact object, that transaction also arms a reap-check.
//
// To resolve is orphanResolve: { M@, sched@ ; −M, −sched, +late/{object} }. The
// row of late/, which needs Dials.LateSweep, watches the key for stragglers. If the late
// sweep finds a dead object or an upload there, it sends { M∅ ; +M{condemned, look=none}, +sched }.
// Otherwise it drops a row beyond the newest LateRows: { late@ ; −late } (decision 0120).
//
// A crash or an indefinite answer before orphanResolve leaves M, which watches the object and its
// uploads. Between orphanCondemn and orphanRecordLook, M stays condemned with look = none, and the
// next run takes the first look from orphanProbe on. An interrupted second look is repeated: after
// orphanDelete it finds no object, and resolves M.
type Orphan struct {
	task
	step      orphanStep
	condemned core.Row // the intent as this run condemned it; Rev 0: this run has not
	lookAnew  bool     // this run takes the first look again, as when a wrong clock dated it
	probe     protocol.Probe
	duplicate protocol.Duplicate
	damage    RecordCheck
	replaced  replacedObject
	uploads   []core.Item // one listing of them; immutable
	listings  uint8       // how many listings had uploads
	aborts    core.Group[core.Call]
	unaborted bool // an upload of the listing may still stand
}

type orphanStep uint8

const (
	orphanChooseLook orphanStep = iota
	orphanCondemn
	orphanAskFloor
	orphanProbe
	orphanListUploads
	orphanAbortUploads
	orphanRecordLook
	orphanDecide
	orphanDelete
	orphanResolve
	orphanFindCopy
	orphanCheckDamage
	orphanFindHold
)

// abortRounds is how often one run lists and aborts the uploads of a key.
const abortRounds = 3

// judgedIntent is an intent that is being judged: as the drain read it, or as this run has
// condemned it.
type judgedIntent struct {
	due        Due
	intent     format.Intent
	object     keys.Settled
	secondLook bool // what the first look saw is in the intent
}

// stored is where the object stands. Only a condemned intent has the object's whole key.
func (j *judgedIntent) stored() core.Obj { return core.Obj{Store: j.intent.Store, Key: j.due.Object} }

// early reports whether the grace after the first look is not over: a clock that was ahead
// took the intent for ripe, and is right again.
func (j *judgedIntent) early(t core.Turn, e *core.Env) bool {
	return j.secondLook && t.Now < j.intent.JudgedAt+e.Dials.ReadGrace
}

// Step runs the duty for an intent of due/orphan.
func (d *Orphan) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	for {
		j, ok := d.decode(due)
		if !ok {
			d.why = "the intent names no settled object, or does not decode"
			return core.Broken
		}
		switch core.AtStep(&t, d.step) {
		case orphanChooseLook: // 1. The schedule row only leads here: the intent says when it is ripe.
			if !plan.OrphanRipe(&e.Dials, &j.intent, t.Now) {
				t.Explain("the intent's grace is not over")
				return core.Again
			}
			d.step = orphanCondemn
			if j.intent.Condemned {
				d.lookAnew, d.step = plan.LookedAhead(&e.Dials, &j.intent, t.Now), orphanAskFloor
			}
		case orphanCondemn: // 2. From here on no commit under the intent can succeed.
			rev, v := d.commit(t, func() core.Op { return d.condemn(t, e, &j) })
			if v != core.Done {
				return v
			}
			t.Note(core.NoteOrphanCondemned, 1)
			d.condemned.Rev, d.step = rev, orphanProbe
		case orphanAskFloor: // Only the second look deletes, and never what the first found in use.
			if j.secondLook && j.intent.Look != format.LookVisible {
				if covered, v := d.backedUp(t, e, j.due.Row.Version, j.intent.JudgedAt); !covered {
					return v
				}
			}
			d.step = orphanProbe
		case orphanProbe: // 3. Look at the object by its tail, then at the refs: they must be read after the condemning.
			if !d.probe.Step(t, e, j.stored(), &j.object, format.FooterWindow{}) {
				return core.Working
			}
			if d.probe.Unreadable { // A ref names it, and watches it.
				d.probe.Found, d.step = plan.Stand, orphanCheckDamage
				continue
			}
			switch d.step = orphanListUploads; d.probe.Found {
			case plan.Failed:
				return core.Again
			case plan.Corrupted:
				d.why = "a row that may name the object does not decode, or names it and its footer does not: it is not touched"
				return core.Broken
			}
		case orphanCheckDamage:
			if v := d.damage.Step(t, e, Suspect{Stream: j.object.Stream, Record: j.object.First}); v != core.Done {
				d.why = d.damage.why
				return v
			}
			d.damage, d.step = RecordCheck{}, orphanListUploads
		case orphanListUploads: // 4. Abort the key's unfinished uploads, until a listing is empty.
			listing, v := d.scan(t, func() core.Op { return core.ListUploads(j.stored()) })
			if v != core.Done {
				return v
			}
			switch {
			case len(listing.Items) > 0:
				if d.listings++; d.listings > abortRounds {
					t.Explain("the store still lists uploads after several rounds of aborts")
					return core.Again
				}
				d.uploads, d.step = listing.Items, orphanAbortUploads
			case j.secondLook:
				d.step = orphanDecide
			default:
				d.step = orphanRecordLook
			}
		case orphanAbortUploads:
			if !d.abortUploads(t, e, &j) {
				return core.Working
			}
			if d.unaborted {
				return core.Again
			}
			t.NoteOf(core.NoteOrphanUploadAborted, int64(len(d.uploads)), j.due.Object)
			d.aborts, d.uploads, d.step = core.Group[core.Call]{}, nil, orphanListUploads
		case orphanRecordLook: // 5. Write down the first look, and when. Nothing is deleted yet: what is dead now may have been visible a moment ago.
			return d.do(t, func() core.Op { return d.recordLook(t, e, &j) })
		case orphanDecide: // 6. The second look decides.
			d.step = orphanResolve
			switch found := d.probe.Found; {
			case found == plan.Stand || found == plan.GCWorthy || j.intent.Look == format.LookVisible:
				t.Note(core.NoteOrphanVisible, 1) // Whoever has retired its last ref since has armed a reap-check.
			case found == plan.Gone:
				t.Note(core.NoteOrphanNothing, 1)
			case j.intent.Look == format.LookNothing:
				// A store may have lost the object while a ref named it, and it was put back. Only this look proves it dead.
				d.lookAnew, d.step = true, orphanRecordLook
			case j.intent.Generation < e.Generation: // A restore may have undone its commit.
				d.step = orphanFindCopy
			default:
				d.step = orphanFindHold
			}
		case orphanFindCopy:
			if v := d.duplicate.Step(t, e, j.stored(), &j.object); v != core.Done {
				d.why = d.duplicate.Why
				return v
			}
			d.duplicate, d.step = protocol.Duplicate{}, orphanFindHold
		case orphanFindHold:
			if free, v := d.replaced.mayDelete(t, e, j.object); !free {
				d.why = d.replaced.why
				return v
			}
			d.replaced, d.step = replacedObject{}, orphanDelete
		case orphanDelete:
			if !d.call.Sent() && j.early(t, e) {
				t.Explain("its clock check has refused: the grace since the first look is not over")
				return core.Again
			}
			if v := d.do(t, func() core.Op { return core.Delete(j.stored()) }); v != core.Done {
				return v
			}
			t.NoteOf(core.NoteOrphanReclaimed, 1, j.due.Object)
			d.step = orphanResolve
		case orphanResolve: // 7. A ref names the object, or it is gone; no upload is left.
			if !d.call.Sent() && j.early(t, e) {
				t.Explain("its clock check has refused: the grace since the first look is not over")
				return core.Again
			}
			return d.do(t, func() core.Op {
				if e.Dials.LateSweep > 0 {
					return j.due.Resolve(core.Put(keys.Late(j.object), j.due.Row.Val))
				}
				return j.due.Resolve()
			})
		}
	}
}

// decode decodes the intent, and checks it against its key.
func (d *Orphan) decode(due *Due) (j judgedIntent, ok bool) {
	j.due = *due
	if d.condemned.Rev != 0 {
		key, err := keys.ParseDue(d.condemned.Key)
		if err != nil {
			return j, false
		}
		j.due = Due{Due: key, Row: d.condemned}
	}
	intent, err := format.DecodeIntent(j.due.Row.Val)
	if err != nil {
		return j, false
	}
	object, err := keys.ParseSettled(j.due.Object)
	if err != nil || object.HasInc != intent.Condemned || intent.Shared && intent.CreatedRev == 0 {
		return j, false
	}
	if intent.Condemned && object.Inc != (keys.Incarnation{Generation: intent.Generation, CreatedRev: intent.CreatedRev}) {
		return j, false
	}
	j.intent, j.object, j.secondLook = intent, object, intent.Look != format.LookNone && !d.lookAnew
	return j, true
}

// condemn moves the intent to the key that names the object's incarnation.
func (d *Orphan) condemn(t core.Turn, e *core.Env, j *judgedIntent) core.Op {
	intent := j.intent
	if !intent.Shared {
		intent.CreatedRev = j.due.Row.Rev
	}
	intent.Attempts, intent.Condemned, intent.Look, intent.JudgedAt = 0, true, format.LookNone, t.Now
	object := j.object.WithIncarnation(keys.Incarnation{Generation: intent.Generation, CreatedRev: intent.CreatedRev}).Key()
	d.condemned = core.Row{Version: core.Version{Key: keys.DueOrphan(j.due.Shard, object)}, Val: intent.Encode()}
	return j.due.Resolve(
		core.Put(d.condemned.Key, d.condemned.Val),
		core.Put(keys.SchedOrphan(j.due.Shard, plan.OrphanAt(&e.Dials, &intent), object), ""),
	)
}

// abortUploads aborts the uploads of one listing, and reports whether every abort was answered.
func (d *Orphan) abortUploads(t core.Turn, e *core.Env, j *judgedIntent) bool {
	return d.aborts.Run(t, len(d.uploads), e.Dials.PartWidth, func(i int, c *core.Call, t core.Turn) bool {
		if !c.Sent() && j.early(t, e) {
			d.unaborted = true
			return true
		}
		reply, answered := c.AwaitFunc(t, func() core.Op { return core.Abort(j.stored(), d.uploads[i].Upload) })
		d.unaborted = d.unaborted || answered && reply.Outcome != core.OK
		return answered
	})
}

// recordLook writes what the first look saw into the intent, and moves the schedule row to
// the time of the second look.
func (d *Orphan) recordLook(t core.Turn, e *core.Env, j *judgedIntent) core.Op {
	intent := j.intent
	old := keys.SchedOrphan(j.due.Shard, plan.OrphanAt(&e.Dials, &intent), j.due.Object)
	switch d.probe.Found {
	case plan.Gone:
		intent.Look = format.LookNothing
	case plan.Stand, plan.GCWorthy:
		intent.Look = format.LookVisible
	default:
		intent.Look = format.LookDead
	}
	intent.JudgedAt = t.Now
	if j.due.Sched.Key == "" { // The transaction that condemned the intent put its schedule row too.
		j.due.Sched.Version = core.Version{Key: old, Rev: j.due.Row.Rev}
	}
	return j.due.Resolve(
		core.Put(j.due.Row.Key, intent.Encode()),
		core.Put(keys.SchedOrphan(j.due.Shard, plan.OrphanAt(&e.Dials, &intent), j.due.Object), ""),
	)
}
