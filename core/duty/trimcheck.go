package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// TrimCheck deletes the slots of one chain whose records were all rewritten at least one
// read grace ago (specification, duties: Trim-check).
//
// No slot is ever probed. The batch marker of a slot stands for as long as the slot's
// rewrite is owed, so that three numbers of the chain say what may go:
//
//	trimmed ≤ rewritten ≤ checkpoint
//
// One pass raises rewritten to the first slot that is still owed, and writes down the time.
// A pass that runs a read grace later deletes the slots from trimmed up to rewritten, and
// raises trimmed. Only then does rewritten rise again: if every pass raised it, a busy
// chain would renew the grace of its slots for ever (finding F9).
//
// M is due/trimcheck/{at}~{star}~{epoch}. The row trim holds trimmed, rewritten and rewrittenAt.
//
//   - trimReadChain, trimReadCheckpoint, trimReadCursors only read. If the chain is gone, trimResolve
//     follows.
//   - trimChoosePass goes to trimFindOwed if trimmed = rewritten, and otherwise to trimComeBack if the
//     grace is not over. A rewrittenAt more than one grace ahead came from a wrong clock:
//     trimRaiseRewritten resets it to now.
//   - trimAskFloor ends the run, and leaves M as it is, unless the backups cover the row trim. Only a
//     range's first page waits for them (see afterPage).
//   - trimDeleteSlots deletes one page of [trimmed, rewritten) from every store of the chain. First it
//     checks the objects that have the slots' records, and ends the run if a rebuild needs a slot of the
//     page (rewrittenSlots). After the last page it deletes the slots' rows of source/ (deletedSlots).
//   - trimRaiseTrimmed follows if every delete has succeeded:
//     { trim@ ; +trim{trimmed = end of page} }. These two steps repeat until trimmed = rewritten.
//     While pages remain it also sets rewrittenAt=DeletionBegun, so that the next run waits for neither
//     the grace nor the backups.
//   - trimFindOwed reads the chain's first batch marker. The target is its first slot or the
//     checkpoint, whichever is lower. The head is not compared: it was read before the markers, and
//     the checkpoint never falls (decision 0007).
//
// One of these steps ends the duty:
//
//   - trimRaiseRewritten, if the target is above rewritten:
//     { M@, trim@ ; −M, +trim{rewritten=target, rewrittenAt=now}, +M at GraceEnd(now) }.
//   - trimComeBack: { M@ ; −M, +M at rewrittenAt+ReadGrace }.
//   - trimPassHeld, if that batch waits for missing or damaged slots. It deletes the rewritten slots
//     beyond the batch by the same steps, with a second pair of cursors, which trimAhead
//     reads and writes.
//   - trimResolve otherwise: { M@ ; −M }. Any absorbed slots that remain are watched by the first
//     batch marker, whose rewrite arms another trim-check.
//
// A crash before the last transaction leaves M, which watches the rewritten slots. During or after
// trimDeleteSlots, some slots from trimmed on are already gone: the next run deletes that page again,
// and deleting an absent slot succeeds. After trimRaiseTrimmed it continues with the next page.
type TrimCheck struct {
	task
	step       trimStep
	stores     []core.Store // each holds a replica of every slot; immutable
	checkpoint uint64
	cursors    row[format.ChainTrim] // trimmed and rewritten, as this pass read or wrote them
	rewritten  uint64                // the new value that this pass writes
	deletes    core.Group[core.Call]
	undeleted  bool // a slot of the page may still stand, or should
	ahead      trimAhead
	pageStep   pageStep
	sources    rewrittenSlots
	dropped    deletedSlots
}

// pageStep is how far the deletion of one page of slots has come.
type pageStep uint8

const (
	pageAsksSources pageStep = iota
	pageDeletes
	pageDropsSources
)

type trimStep uint8

const (
	trimReadChain trimStep = iota
	trimReadCheckpoint
	trimReadCursors
	trimChoosePass
	trimAskFloor
	trimDeleteSlots
	trimRaiseTrimmed
	trimFindOwed
	trimRaiseRewritten
	trimComeBack
	trimResolve
	trimPassHeld
)

// Step runs the duty for a marker of due/trimcheck.
func (d *TrimCheck) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case trimReadChain: // 1. Without a record the epoch has been reaped, and no slot is left.
			chain, v := lookup(&d.task, t, keys.ChainConst(due.Star, due.Epoch), format.DecodeChainConst)
			if v != core.Done {
				return v
			}
			d.stores, d.step = chain.Val.Stores, trimReadCheckpoint
			if chain.Rev == 0 {
				d.step = trimResolve
			}
		case trimReadCheckpoint: // The markers are read later: every slot below the checkpoint has had its marker by now.
			head, v := read(&d.task, t, keys.ChainHead(due.Star, due.Epoch), format.DecodeChainHead)
			if v != core.Done {
				return v
			}
			d.checkpoint, d.step = head.Val.Checkpoint, trimReadCursors
		case trimReadCursors:
			cursors, v := read(&d.task, t, keys.ChainTrim(due.Star, due.Epoch), format.DecodeChainTrim)
			if v != core.Done {
				return v
			}
			d.cursors, d.step = cursors, trimChoosePass
		case trimChoosePass:
			if d.step = d.choosePass(t.Now, e.Dials.ReadGrace); d.step == trimDeleteSlots {
				d.step = trimAskFloor
			}
		case trimAskFloor:
			if covered, v := d.rangeBackedUp(t, e, d.cursors.Val.Range()); !covered {
				return v
			}
			d.step = trimDeleteSlots
		case trimDeleteSlots: // 3. Delete one page of slots from every store of the set.
			if deleted, v := d.deletePage(t, e, due, d.cursors.Val.Range()); !deleted {
				return v
			}
			d.step = trimRaiseTrimmed
		case trimRaiseTrimmed: // If this write is lost, the page is deleted once more, which harms nobody.
			n, next := d.pageSize(e, d.cursors.Val.Range()), d.cursors
			left := d.afterPage(e, next.Val.Range())
			next.Val.Trimmed, next.Val.RewrittenAt = left.Trimmed, left.RewrittenAt
			rev, v := d.commit(t, func() core.Op { return core.Txn(core.If(d.cursors.Version), core.Put(next.Key, next.Val.Encode())) })
			if v != core.Done {
				return v
			}
			t.Note(core.NoteSlotsTrimmed, int64(n*len(d.stores)))
			next.Rev = rev
			d.cursors, d.step = next, trimFindOwed
			if next.Val.Trimmed < next.Val.Rewritten {
				d.step = trimDeleteSlots
			}
		case trimFindOwed: // 2. The chain's first batch marker, parked or not, names the first slot that is owed.
			reply, answered := d.call.AwaitFunc(t, func() core.Op {
				from, end := keys.ChainBatchesRange(due.Shard, due.Star, due.Epoch)
				return core.Scan(from, end, 1)
			})
			if !answered {
				return core.Working
			}
			if v := d.findOwed(reply); v != core.Done {
				return v
			}
			d.step = trimResolve
			if d.rewritten > d.cursors.Val.Rewritten {
				d.step = trimRaiseRewritten
			} else if len(reply.Rows) > 0 && isHeld(reply.Rows[0]) {
				d.step = trimPassHeld
			}
		case trimPassHeld:
			return d.ahead.run(t, e, due, d)
		case trimRaiseRewritten: // These slots go one grace from now, and so the marker comes back then.
			v := d.do(t, func() core.Op {
				next := d.cursors.Val
				next.Rewritten, next.RewrittenAt = d.rewritten, t.Now
				return due.Resolve(core.If(d.cursors.Version), core.Put(d.cursors.Key, next.Encode()), armTrimCheck(e.Dials.GraceEnd(t.Now), due))
			})
			if v == core.Done {
				t.Note(core.NoteTrimAdvanced, 1)
			}
			return v
		case trimComeBack: // The grace is not over: the marker comes back when it is.
			return d.do(t, func() core.Op {
				return due.Resolve(armTrimCheck(d.cursors.Val.RewrittenAt+e.Dials.ReadGrace, due))
			})
		case trimResolve: // 4. Resolve.
			return d.do(t, func() core.Op { return due.Resolve() })
		}
	}
}

// choosePass is the first step of the pass that the cursors ask for.
func (d *TrimCheck) choosePass(now, grace core.Ms) trimStep {
	c := &d.cursors.Val
	switch {
	case c.Trimmed >= c.Rewritten:
		return trimFindOwed
	case now >= c.RewrittenAt+grace:
		return trimDeleteSlots
	case c.RewrittenAt > now+grace: // A wrong clock wrote the time: a whole grace begins now.
		d.rewritten = c.Rewritten
		return trimRaiseRewritten
	}
	return trimComeBack
}

// pageSize is how many slots are deleted before trimmed is raised over them.
func (d *TrimCheck) pageSize(e *core.Env, r format.TrimRange) int {
	left := r.Rewritten - r.Trimmed
	return int(min(left, uint64(max(e.Dials.DeleteBatch/len(d.stores), 1))))
}

// afterPage returns a range without its first page. Writing that gives the cursors a revision that the
// backups cover only a whole undo window later, so it also records that the rest need not wait again.
func (d *TrimCheck) afterPage(e *core.Env, r format.TrimRange) format.TrimRange {
	r.Trimmed += uint64(d.pageSize(e, r))
	if r.Trimmed < r.Rewritten {
		r.RewrittenAt = format.DeletionBegun
	}
	return r
}

// rangeBackedUp reports whether all kept backups know that the slots of a range are rewritten.
func (d *TrimCheck) rangeBackedUp(t core.Turn, e *core.Env, r format.TrimRange) (bool, core.Verdict) {
	if r.RewrittenAt == format.DeletionBegun {
		return true, core.Done
	}
	return d.backedUp(t, e, d.cursors.Version, r.RewrittenAt)
}

// deletePage reports whether it has deleted the first page of a range. If not, the verdict is the duty's own.
func (d *TrimCheck) deletePage(t core.Turn, e *core.Env, due *Due, r format.TrimRange) (bool, core.Verdict) {
	n := d.pageSize(e, r)
	if d.pageStep == pageAsksSources {
		if free, v := d.sources.mayDelete(t, e, due, r, n); !free {
			d.why = d.sources.why
			return false, v
		}
		d.pageStep = pageDeletes
	}
	if d.pageStep == pageDeletes {
		if !d.deleteSlots(t, e, due, r) {
			return false, core.Working
		}
		if d.undeleted {
			return false, core.Again
		}
		d.pageStep = pageDropsSources
	}
	if r.Trimmed+uint64(n) == r.Rewritten {
		if v := d.dropped.Step(t, e, due, r.Rewritten); v != core.Done {
			return false, v
		}
		d.sources, d.dropped = rewrittenSlots{}, deletedSlots{}
	}
	d.pageStep = pageAsksSources
	return true, core.Done
}

// deleteSlots deletes one page of slots, and reports whether every delete was answered.
func (d *TrimCheck) deleteSlots(t core.Turn, e *core.Env, due *Due, r format.TrimRange) bool {
	replicas := len(d.stores)
	early := t.Now < r.RewrittenAt+e.Dials.ReadGrace // The clock went back: the grace is not over after all.
	d.undeleted = d.undeleted || early
	if early {
		t.Explain("its clock check has refused: the read grace is not over")
	}
	if !d.deletes.Run(t, d.pageSize(e, r)*replicas, e.Dials.DeleteBatch, func(i int, c *core.Call, t core.Turn) bool {
		if !c.Sent() && early {
			return true
		}
		reply, answered := c.AwaitFunc(t, func() core.Op {
			slot := r.Trimmed + uint64(i/replicas)
			return core.Delete(core.Obj{Store: d.stores[i%replicas], Key: keys.Slot(due.Star, due.Epoch, slot)})
		})
		d.undeleted = d.undeleted || answered && reply.Outcome != core.OK
		return answered
	}) {
		return false
	}
	d.deletes = core.Group[core.Call]{}
	return true
}

// findOwed takes the first batch marker of the chain from a scan. If no marker stands,
// everything below the checkpoint has been rewritten.
func (d *TrimCheck) findOwed(scan *core.Reply) core.Verdict {
	if scan.Outcome != core.OK {
		return core.Again
	}
	d.rewritten = d.checkpoint
	if len(scan.Rows) > 0 {
		marker, err := keys.ParseDue(scan.Rows[0].Key)
		if err != nil {
			d.why = err.Error()
			return core.Broken
		}
		d.rewritten = min(d.rewritten, marker.Slot)
	}
	return core.Done
}

// armTrimCheck writes the marker of the chain's next trim-check.
func armTrimCheck(at core.Ms, due *Due) core.Write {
	return core.Put(keys.DueTrimCheck(due.Shard, at, due.Star, due.Epoch), format.TrimCheckMarker{}.Encode())
}
