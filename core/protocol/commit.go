package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Commit makes the object of a publish visible, in one transaction: step 5 of the rewrite
// commit protocol. If the object replaces another, the reap-check of that one is armed in the
// same transaction. That also records the object's sources, and asks for its check.
//
// Done: a catalog entry names the object, whoever wrote the entry. Again: what the output was
// derived from has changed, or nothing definite came back; the object stays under its intent.
// Broken: a row does not decode.
type Commit struct {
	Shared bool // another attempt has adopted the intent meanwhile

	step    commitStep
	call    core.Call
	intent  core.Version // as the transaction compares it; zero: as the publish left it
	unknown bool         // the answer to the transaction was lost
}

type commitStep uint8

const (
	commitWriteEntry commitStep = iota
	commitFindEntry
	commitReadIntent
)

// Step commits du for o. Lease is the chain's lease; its key is empty for a rewrite without one.
func (c *Commit) Step(t core.Turn, e *core.Env, o *plan.Output, du *plan.DurableObject, lease core.Version) core.Verdict {
	for {
		switch core.AtStep(&t, c.step) {
		case commitWriteEntry: // 5. Commit visibility by compare and swap.
			r, answered := c.call.AwaitFunc(t, func() core.Op {
				if c.intent.Key == "" {
					c.intent = du.Intent
				}
				writes := plan.CommitWrites(&e.Dials, o, du, c.intent, lease, t.Now)
				return core.Txn(slices.Concat(writes, plan.SourceWrites(&e.Dials, o, du), o.Also)...)
			})
			switch {
			case !answered:
				return core.Working
			case r.Outcome == core.OK:
				return committed(t, o)
			case r.Outcome != core.Conflict && r.Outcome.Definite():
				return core.Again
			}
			c.unknown, c.step = r.Outcome == core.Unknown, commitFindEntry
		case commitFindEntry: // The transaction may have landed: its answer was lost, or it was sent twice and the second one refused. Does an entry name the object?
			r, answered := c.call.AwaitFunc(t, func() core.Op {
				from, end := keys.RefRange(o.Key.Stream, du.Footer.Chunk(du.Footer.Len()-1).First)
				return core.Scan(from, end, 1)
			})
			if !answered {
				return core.Working
			}
			switch entry, v := entryOf(r, &du.Key); {
			case v != core.Done:
				return v
			case entry != nil:
				return committed(t, o)
			}
			t.Note(core.NoteCommitConflict, 1)
			if c.unknown { // The transaction may still land. The intent watches the object until then.
				return core.Again
			}
			c.step = commitReadIntent
		case commitReadIntent: // Perhaps a compare failed only because another attempt has adopted the intent: then once more.
			r, answered := c.call.Await(t, core.Get(du.Intent.Key))
			if !answered {
				return core.Working
			}
			if c.Shared || r.Outcome != core.OK || r.Rev == c.intent.Rev || !sharedSince(r.Val, du.Key.Inc) {
				return core.Again
			}
			c.Shared, c.intent.Rev, c.step = true, r.Rev, commitWriteEntry
		}
	}
}

// sharedSince reports whether an intent is that of an incarnation, and was shared.
func sharedSince(val string, inc keys.Incarnation) bool {
	intent, err := format.DecodeIntent(val)
	return err == nil && intent.Shared && !intent.Condemned && intent.CreatedRev == inc.CreatedRev && intent.Generation == inc.Generation
}

func committed(t core.Turn, o *plan.Output) core.Verdict {
	t.Note(core.NoteCommit, 1)
	if o.Revise && len(o.Rows) > 0 {
		t.Note(core.NoteTailFill, 1)
	}
	return core.Done
}

// entryOf returns the entry of an object in the first ref of a scan, or nil.
func entryOf(scan *core.Reply, object *keys.Settled) (*format.Entry, core.Verdict) {
	switch {
	case scan.Outcome != core.OK:
		return nil, core.Again
	case len(scan.Rows) == 0:
		return nil, core.Done
	}
	ref, err := format.DecodeRef(scan.Rows[0].Val)
	if err != nil {
		return nil, core.Broken
	}
	if i, found := plan.FindEntry(&ref, object); found {
		return &ref.Entries[i], core.Done
	}
	return nil, core.Done
}

// Resolve takes away the intent of an output that is visible: step 7. Only an attempt that
// owns its intent may (Publish.Owned, and not Commit.Shared). Every other leaves the intent to
// the orphan duty, which finds the ref after its grace.
type Resolve struct{ call core.Call }

// Step reports whether it is finished.
func (s *Resolve) Step(t core.Turn, e *core.Env, du *plan.DurableObject, owned bool) bool {
	note := core.NoteIntentLeft
	if owned {
		r, answered := s.call.AwaitFunc(t, func() core.Op {
			derived := du.Key.Derived().Key()
			shard := keys.ShardOfObject(derived, e.Dials.Shards)
			// The schedule row came with the intent. If the orphan duty has moved the row since, the
			// intent is left to that duty: the moved row would stay behind.
			sched := core.Version{Key: keys.SchedOrphan(shard, du.Birth, derived), Rev: du.Intent.Rev}
			return core.Txn(core.If(du.Intent), core.If(sched), core.Del(du.Intent.Key), core.Del(sched.Key))
		})
		if !answered {
			return false
		}
		if r.Outcome == core.OK {
			note = core.NoteIntentResolved
		}
	}
	t.Note(note, 1)
	return true
}
