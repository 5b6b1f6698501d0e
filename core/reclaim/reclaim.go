// Package reclaim hands a settled object that nothing watches to the orphan duty
// (decision 0240).
package reclaim

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
	"nova/core/restore"
)

// Object judges one key at which a listing has shown an object or an upload, and puts a condemned
// intent for it: { intent∅, condemned∅ ; +condemned{look=none}, +sched }. It deletes nothing. The orphan
// duty does that by its own rules: after two looks, a read grace and the floor.
//
// That duty takes an object without a ref for garbage. But nobody knows how this one has lost its
// watcher, so Object first establishes that
//
//   - it is in the home, and the metastore is not older than its key;
//   - no intent exists under which it could still be committed;
//   - each of its live records is intact in another settled object (protocol.Duplicate);
//   - if a restore keeps it for good, that holds for all its records: the restore may have lost the
//     stream, or given the sequence numbers out again.
//
// Done: the key is taken, or needs no intent. Again: it stays for now. Broken: it stays.
type Object struct {
	Taken bool   // the intent is put; in a dry run, it would be
	Why   string // after Again and Broken

	step      reclaimStep
	calls     fanout.Calls
	probe     protocol.Probe
	duplicate protocol.Duplicate
}

type reclaimStep uint8

const (
	reclaimReadRevision reclaimStep = iota
	reclaimReadIntents
	reclaimProbe
	reclaimListUploads
	reclaimFindCopy
	reclaimReadRestores
	reclaimReadStream
	reclaimPutIntent
)

const (
	whyFailed = "a request has failed: try again"
	whyHeld   = "a restore may have lost records that only it has: save it, then delete it yourself"
)

// Step judges the key. A dry run changes nothing.
func (m *Object) Step(t core.Turn, e *core.Env, object core.Obj, dryRun bool) core.Verdict {
	name, err := keys.ParseSettled(object.Key)
	switch {
	case err != nil || !name.HasInc:
		return m.stay(core.Broken, "its key is not that of a compacted object")
	case object.Store != e.Stores.Home(core.Standard):
		return m.stay(core.Broken, "it is outside the primary bucket: nova bucket repair moves objects there")
	}
	shard := keys.ShardOfObject(object.Key, e.Dials.Shards)
	intents := [2]string{keys.DueOrphan(shard, name.Derived().Key()), keys.DueOrphan(shard, object.Key)}
	for {
		switch core.AtStep(&t, m.step) {
		case reclaimReadRevision:
			now, v := m.calls.One(t, core.ReadRevision)
			if v != core.Done {
				return m.stay(v, whyFailed)
			}
			if inc := name.Inc; inc.Generation > e.Generation || inc.Generation == e.Generation && inc.CreatedRev > now.Rev {
				return m.stay(core.Broken, "it is newer than the metastore: was that set back, or is this another copy of it?")
			}
			m.step = reclaimReadIntents
		case reclaimReadIntents: // Before the refs: without its intent, an object never gets one.
			rows, v := m.calls.All(t, len(intents), func(i int) core.Op { return core.Get(intents[i]) })
			switch {
			case v != core.Done:
				return m.stay(v, whyFailed)
			case rows[1].Outcome == core.OK:
				return core.Done
			case rows[0].Outcome == core.OK:
				return m.stay(core.Again, "a compaction may be about to index it: try again later")
			}
			m.step = reclaimProbe
		case reclaimProbe:
			if !m.probe.Step(t, e, object, &name, format.FooterWindow{}) {
				return core.Working
			}
			switch m.step = reclaimListUploads; {
			case m.probe.Found == plan.Failed:
				return m.stay(core.Again, whyFailed)
			case m.probe.Found == plan.Corrupted:
				return m.stay(core.Broken, "the index may name it, and its footer or a row does not decode: nova verify says which")
			case m.isDead():
				m.step = reclaimFindCopy
			}
		case reclaimListUploads: // The object is absent or in use. The duty would only abort the uploads.
			uploads, v := m.calls.One(t, func() core.Op { return core.ListUploads(object) })
			if v != core.Done {
				return m.stay(v, whyFailed)
			}
			if len(uploads.Items) == 0 {
				return core.Done
			}
			m.step = reclaimReadRestores
		case reclaimFindCopy:
			switch v := m.duplicate.Step(t, e, object, &name); v {
			case core.Done:
				m.step = reclaimReadRestores
			case core.Broken:
				return m.stay(v, m.duplicate.Why)
			default:
				return m.stay(v, "no other compacted object was found with its records: try again once they are compacted")
			}
		case reclaimReadRestores:
			from, end := keys.RestoredRange()
			page, v := m.calls.One(t, func() core.Op { return core.Scan(from, end, math.MaxInt32) })
			switch {
			case v != core.Done:
				return m.stay(v, whyFailed)
			case !isHeld(page.Rows, name.Inc):
				m.step = reclaimPutIntent
			case m.isDead():
				m.step = reclaimReadStream
			default:
				return m.stay(core.Broken, whyHeld)
			}
		case reclaimReadStream: // After the search for copies, which passes over deleted and trimmed records.
			ofStream := [2]string{keys.Stream(name.Stream), keys.Trim(name.Stream)}
			rows, v := m.calls.All(t, len(ofStream), func(i int) core.Op { return core.Get(ofStream[i]) })
			if v != core.Done {
				return m.stay(v, whyFailed)
			}
			if !isLive(&rows[0]) || isTrimmed(&rows[1], name.First) {
				return m.stay(core.Broken, whyHeld)
			}
			m.step = reclaimPutIntent
		case reclaimPutIntent:
			if !dryRun {
				if _, v := m.calls.One(t, func() core.Op { return condemn(e, &name, intents[0], t.Now) }); v != core.Done {
					return m.stay(v, whyFailed)
				}
			}
			m.Taken = true
			return core.Done
		}
	}
}

// stay passes a verdict on, with its reason if it is final.
func (m *Object) stay(v core.Verdict, why string) core.Verdict {
	if v != core.Working {
		m.Why = why
	}
	return v
}

// isDead reports whether the probe has found an object that no ref names.
func (m *Object) isDead() bool { return m.probe.Found == plan.Reapable || m.probe.Found == plan.Torn }

// isHeld reports whether a restore that is never swept has lost the intent of an incarnation.
func isHeld(restores []core.Row, inc keys.Incarnation) bool {
	return slices.ContainsFunc(restores[:restore.Held(restores)], func(row core.Row) bool {
		generation, badKey := keys.ParseRestored(row.Key)
		restored, badValue := format.DecodeRestored(row.Val)
		return badKey != nil || badValue != nil || restore.Orphaned(generation, restored, inc)
	})
}

func isLive(descriptor *core.Reply) bool {
	stream, err := format.DecodeStream(descriptor.Val)
	return descriptor.Outcome == core.OK && err == nil && !stream.Deleted
}

// isTrimmed reports whether a record may be below the watermark.
func isTrimmed(watermark *core.Reply, record uint64) bool {
	below, err := format.DecodeNumber(watermark.Val)
	return watermark.Outcome == core.OK && (err != nil || record < below)
}

// condemn puts the intent as the orphan duty has it before its first look.
func condemn(e *core.Env, name *keys.Settled, announced string, now core.Ms) core.Op {
	intent := format.Intent{
		Class: core.Standard, Store: e.Stores.Home(core.Standard),
		Generation: name.Inc.Generation, CreatedRev: name.Inc.CreatedRev, Condemned: true, JudgedAt: now,
	}
	object := name.Key()
	shard := keys.ShardOfObject(object, e.Dials.Shards)
	return core.Txn(
		core.IfMissing(announced),
		core.IfMissing(keys.DueOrphan(shard, object)),
		core.Put(keys.DueOrphan(shard, object), intent.Encode()),
		core.Put(keys.SchedOrphan(shard, plan.OrphanAt(&e.Dials, &intent), object), ""),
	)
}
