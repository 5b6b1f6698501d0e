package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// noLease is for a commit that no chain's lease guards: a GC rewrite needs none.
var noLease core.Version

// GCRewrite moves what is alive out of a settled object that is partly dead, so that a
// reap-check can delete the object (specification, duties: GC rewrite). The live chunks
// become the next revision of the same key.
//
// M is a marker of due/gc. It names the old object, and watches it until the last step.
//
//   - gcReadStream, gcFindEntry, gcReadWatermark only read. If the stream is deleted, or no entry
//     names the old object, nothing is copied: gcArmReap follows.
//   - gcPublish writes an intent with its schedule row, and then the new object, with the chunks that
//     end above the watermark. If that object is damaged, it condemns the intent.
//   - gcSwapEntry replaces the entry: { stream@, intent@, ref@ ; +ref, +due/reap for the old object }.
//     If the ref has changed, the duty ends Again. If an adopted object begins with a dead chunk, it
//     gets a reap-check too.
//   - gcArmReap ends the duty: { M@ ; −M, +due/reap for the old object }.
//
// The duty never resolves the intent. The orphan duty does that once it finds the new entry.
//
// The other ways to end are:
//
//   - gcEmptyEntry, if no chunk ends above the watermark:
//     { M@, stream@, ref@ ; −M, +ref{LiveFrom=End}, +due/reap }.
//   - gcCheckDamage records that the old object is missing or damaged (decision 0160), and gcResolve
//     sends { M@, damage@ ; −M, +the marker of dailyGC }. The entry still watches the object. Before format 3 nothing is
//     recorded: the duty ends Broken, and M stays.
//   - gcArmTrimCheck, if M names a slot: { M@ ; −M, +due/trimcheck }.
//
// If gcCheckDamage finds the records intact or no longer live, it deletes any row about their damage.
// For an intact object, that transaction also arms a reap-check.
//
// A crash before the last transaction leaves M, and the next run starts from the beginning.
//
//   - Once gcPublish has written the intent, that watches the new object or its unfinished
//     upload. The entry still names the old object. The next run adopts the intent and a finished
//     object, unless the intent was condemned for its age or a damaged output. If no run commits that
//     object, the orphan duty deletes it.
//   - After gcSwapEntry the entry and the intent watch the new object, and M and a reap-check the old
//     one. The next run finds no entry for the old object, and goes to gcArmReap.
type GCRewrite struct {
	task
	step    gcStep
	stream  row[format.Stream] // the stream's descriptor; whatever changes a ref compares it
	ref     plan.RefRow        // has the entry that names the object
	entry   int                // that entry of ref
	output  plan.Output        // the plan of the new object: what it will hold, and which entry it replaces
	publish protocol.Publish
	durable plan.DurableObject // what stands once publish is done
	swap    protocol.Commit
	damage  RecordCheck
}

type gcStep uint8

const (
	gcReadStream gcStep = iota
	gcFindEntry
	gcReadWatermark
	gcPublish
	gcSwapEntry
	gcEmptyEntry
	gcArmReap
	gcArmTrimCheck // the only step of a marker that names a slot
	gcCheckDamage
	gcResolve
)

// Step runs the duty for a marker of due/gc.
func (d *GCRewrite) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	if star, epoch, _, err := keys.ParseSlot(due.Object); err == nil {
		// Nothing of ours arms such a marker. The specification gives it to the trim-check of the
		// slot's chain, which deletes the slot when its batch has been rewritten.
		core.AtStep(&t, gcArmTrimCheck)
		chain := Due{Due: keys.Due{Shard: keys.ShardOfChain(star, epoch, e.Dials.Shards), Star: star, Epoch: epoch}}
		return d.do(t, func() core.Op { return due.Resolve(armTrimCheck(e.Dials.GraceEnd(t.Now), &chain)) })
	}
	object, err := keys.ParseSettled(due.Object)
	if err != nil || !object.HasInc {
		d.why = "the marker names no settled object"
		return core.Broken
	}
	for {
		switch core.AtStep(&t, d.step) {
		case gcReadStream: // 1. Find the entry that names the object. What a deleted stream leaves is for the reap-check.
			stream, v := lookup(&d.task, t, keys.Stream(object.Stream), format.DecodeStream)
			if v != core.Done {
				return v
			}
			d.stream, d.step = stream, gcFindEntry
			if stream.Rev == 0 || stream.Val.Deleted {
				d.step = gcArmReap
			}
		case gcFindEntry: // One lookup: the ref that covers the object's first record.
			page, v := d.scan(t, func() core.Op {
				from, end := keys.RefRange(object.Stream, object.First)
				return core.Scan(from, end, 1)
			})
			if v != core.Done {
				return v
			}
			found, v := d.findEntry(page.Rows, &object)
			if v != core.Done {
				return v
			}
			d.step = gcArmReap
			if found {
				d.step = gcReadWatermark
			}
		case gcReadWatermark: // 2. Only what lies above the watermark is moved.
			watermark, v := lookup(&d.task, t, keys.Trim(object.Stream), format.DecodeNumber)
			if v != core.Done {
				return v
			}
			d.output = plan.GCOutput(&e.Stores, d.stream.Val.Bucket, object.Stream, d.stream.Version, watermark.Val, d.ref, d.entry)
			failed, _ := Failures(due) // Perhaps the store damaged a copy.
			d.output.NoCopy, d.step = failed > 0, gcPublish
		case gcPublish: // 3. Write the next revision, under an intent.
			v := d.publish.Step(t, e, &d.output)
			if v == core.Working {
				return v
			}
			fault := d.publish.Fault
			d.durable, d.publish = d.publish.Durable, protocol.Publish{}
			switch {
			case v == core.Done:
				d.step = gcSwapEntry
			case v == core.Broken && (fault == protocol.NothingLives || d.output.Floor >= d.output.Base().End()):
				d.step = gcEmptyEntry
			case v == core.Broken && suspectsSources(fault):
				d.step = gcCheckDamage
			default:
				d.why = fault.String()
				return v
			}
		case gcSwapEntry: // The entry names the new object from now on. If the ref has changed, the new object stays under its intent. The next run adopts both if the entry still names the old object; if not, the orphan duty deletes the new one.
			v := d.swap.Step(t, e, &d.output, &d.durable, noLease)
			if v == core.Working {
				return v
			}
			d.swap = protocol.Commit{}
			if v != core.Done {
				t.Note(core.NoteGCAbandoned, 1)
				return v
			}
			t.Note(core.NoteGCMoved, d.durable.Window.Off) // the footer begins where the chunks end
			t.Note(core.NoteIntentLeft, 1)
			d.step = gcArmReap
		case gcEmptyEntry: // Nothing lies above the watermark: the entry is marked so, and the object is for the reap-check.
			return d.do(t, func() core.Op { return d.emptyEntry(t.Now, e, due) })
		case gcCheckDamage:
			v := d.damage.Step(t, e, Suspect{Stream: object.Stream, Record: object.First})
			switch d.why = d.damage.why; {
			case v != core.Done:
				return v
			case d.damage.Found.Object != due.Object:
				t.Explain("the rewrite has met damage, but a check finds none in the object")
				return core.Again
			case !d.damage.Recorded:
				d.why = "the object is missing or damaged: put it back, or run nova upgrade and see nova lost ls"
				return core.Broken
			}
			d.step = gcResolve
		case gcResolve: // The object gets a reap-check when it is back, or when its loss is accepted. Its dead chunks may be too small for that to bring a GC.
			return d.do(t, func() core.Op {
				return due.Resolve(core.If(d.damage.row.Version), plan.ArmDailyGC(&e.Dials, object.Stream, t.Now))
			})
		case gcArmReap: // 4. Arm the reap-check of the old object (the swap has armed one too; a second one does no harm), and resolve.
			return d.do(t, func() core.Op { return due.Resolve(armReap(t.Now, e, due)) })
		}
	}
}

// findEntry looks in a ref for the entry that names the object. If there is none, the object
// is for the reap-check.
func (d *GCRewrite) findEntry(refs []core.Row, object *keys.Settled) (found bool, v core.Verdict) {
	if len(refs) == 0 {
		return false, core.Done
	}
	ref, ok := d.decodeRef(refs[0])
	if !ok {
		return false, core.Broken
	}
	d.ref = ref
	d.entry, found = plan.FindEntry(&ref.Ref, object)
	return found, core.Done
}

// emptyEntry raises the entry's first live record to its end: to a probe, the object is dead
// then, though the entry still names it. Without the entry there would be a hole in the
// middle of its ref.
func (d *GCRewrite) emptyEntry(now core.Ms, e *core.Env, due *Due) core.Op {
	ref := d.ref.Ref
	ref.Entries = append([]format.Entry(nil), ref.Entries...)
	entry := &ref.Entries[d.entry]
	entry.LiveFrom = entry.End()
	return due.Resolve(core.If(d.stream.Version), core.If(d.ref.Version), core.Put(d.ref.Key, ref.Encode()), armReap(now, e, due))
}

// armReap writes the reap-check of the object that a GC marker names.
func armReap(now core.Ms, e *core.Env, due *Due) core.Write {
	m, _ := format.DecodeReapMarker(due.Row.Val)
	return plan.ArmReap(&e.Dials, due.Object, &format.Entry{Class: m.Class, Footer: m.Footer}, now)
}
