package duty

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// Teardown removes everything that a deleted stream has left, and at last the stream's id
// (specification, duties: Teardown).
//
// A deleted stream still has a descriptor, which says that the stream is deleted: the tombstone.
// The duty runs twice. The first walk removes every ref, and the rows that served the stream, and
// arms a final marker. The final walk comes after Dials.Quiesce. It removes refs that were written
// meanwhile, if any, and the tombstone. (No transaction of Nova writes such a ref, for each
// compares the descriptor. The specification asks for the second look.)
//
// A walk must not meet a settle rewrite at work on the same refs. So it waits while the gate is
// closed: while a batch marker stands for a slot that holds records of the stream, or for an
// earlier slot of the same chain.
//
// M is a marker of due/teardown. Both walks have the same steps:
//
//   - teardownReadStream reads the tombstone. If that is gone, teardownResolve ends the duty:
//     { M@ ; −M }.
//   - teardownFindSlots reads the refs, to find the stream's last slot in each chain. Without refs,
//     teardownPurge follows.
//   - teardownCheckRound, teardownReadMarkers, teardownRipenMarkers make the batch markers that close
//     the gate ripe, each by { marker@ ; +marker{ready=now}, −/+ sched }. On a chain that holds
//     SpreadSlots slots, deletions share rounds instead (roundCheck): teardownCheckRound ripens the
//     oldest marker, and only the walk that succeeds in that ripens the rest. Markers that are parked,
//     or wait for missing or damaged slots, are not ripened, and keep the gate closed.
//   - teardownComeBack ends the run if the gate is closed: { M@ ; −M, +M at now+GateRetry }. To wait
//     for a round, M comes back once the deletion is as old as plan.ErasureDelay, plan.BetweenRounds
//     or the age cap, whichever is least.
//   - teardownFindRetention only reads: it searches for the marker of the stream's age policy.
//   - teardownRetireRefs drops every ref, a few at a time:
//     { stream@, each ref@ ; −each ref, +due/reap for each of their settled objects }.
//   - teardownPurge ends the first walk:
//     { M@, stream@ ; −M, −trim, −producer, −writer, +M{final} at now+Quiesce }. It also deletes the
//     marker of the age policy, if that sleeps or was found; any other goes at its date. The final
//     walk sends only { M@, stream@ ; −M, −trim, −producer, −writer, −stream }. Other markers of
//     due/retention, empty/{id} and rows of damage/records are left to their own checks.
//
// A crash before the last transaction leaves M and the tombstone, and the next run starts from the
// beginning. Batch markers that were ripened stay ripe, which may be only some of a round. During or after
// teardownRetireRefs, each settled object is watched by its ref or by a reap-check, and the slots by their
// chain's trim-check. After the first teardownPurge the final marker watches the tombstone.
//
// Stars never write the row producer/{id}, which is for a producer handle (TD10).
type Teardown struct {
	task
	step   teardownStep
	stream row[format.Stream] // the tombstone; every transaction compares it

	// The search for batch markers, before any ref is removed.
	nextRecord   uint64     // the next page of refs begins with the ref that has this record
	lastSlots    []lastSlot // one for each chain that the refs name; immutable
	currentChain int        // index in lastSlots of the chain whose markers are read
	afterMarker  string     // the key of the last marker that was read, if the chain may have more; "": begin with the first
	markers      []core.Row // the last page of markers; immutable
	round        roundCheck
	ripening     core.Group[core.Call]
	gated        bool // a marker was found: this walk removes nothing, and comes back
	awaitsRound  bool

	retention markerSearch
	walk      protocol.Walk // removes the refs
}

// lastSlot is the last slot of one chain that holds records of the stream.
type lastSlot struct {
	star  string
	epoch uint64
	slot  uint64
}

type teardownStep uint8

const (
	teardownReadStream teardownStep = iota
	teardownFindSlots
	teardownReadMarkers
	teardownRipenMarkers
	teardownComeBack
	teardownRetireRefs
	teardownPurge
	teardownResolve
	teardownCheckRound
	teardownFindRetention
)

// Step runs the duty. The marker is one of the queue due/teardown: of a first walk, or of a final
// one (Due.Final).
func (d *Teardown) Step(t core.Turn, e *core.Env, due *Due) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case teardownReadStream: // Without a tombstone, a final walk has done everything.
			stream, v := lookup(&d.task, t, keys.Stream(due.Stream), format.DecodeStream)
			switch {
			case v != core.Done:
				return v
			case stream.Rev == 0:
				d.step = teardownResolve
			case !stream.Val.Deleted:
				d.why = "the stream is not deleted: it is not taken apart"
				return core.Broken
			default:
				d.stream, d.step = stream, teardownFindSlots
			}
		case teardownFindSlots:
			// 1. Look at the gate. First read the refs: what is the last slot of the stream in
			// each chain?
			page, v := d.scan(t, func() core.Op {
				from, end := keys.RefRange(due.Stream, d.nextRecord)
				return core.Scan(from, end, e.Dials.ScanPage)
			})
			if v != core.Done {
				return v
			}
			if !d.findSlots(t.Now, e, due, page.Rows) {
				return core.Broken
			}
			if !page.More {
				d.step = teardownCheckRound
			}
			if d.nextRecord == 0 { // There is no ref.
				d.step = teardownPurge
			}
		case teardownCheckRound: // Then take chain after chain.
			if d.currentChain == len(d.lastSlots) {
				d.step = teardownFindRetention
				if d.gated {
					d.step = teardownComeBack
				}
				continue
			}
			if v := d.round.Step(t, e, &d.lastSlots[d.currentChain]); v != core.Done {
				d.why = d.round.why
				return v
			}
			d.step = d.stepForChain()
		case teardownReadMarkers: // Read its batch markers, up to that slot.
			page, v := d.scan(t, func() core.Op { return d.scanMarkers(e) })
			if v != core.Done {
				return v
			}
			noteMissing(t, due, page.Rows)
			d.markers, d.afterMarker, d.step = page.Rows, "", teardownRipenMarkers
			if page.More {
				d.afterMarker = page.Rows[len(page.Rows)-1].Key
			}
		case teardownRipenMarkers: // Make those ripe whose rewrite can run: so their slots are rewritten now, and not at the age cap.
			if !d.ripening.Run(t, len(d.markers), e.Dials.DrainWidth, func(i int, c *core.Call, t core.Turn) bool {
				return ripen(c, t, d.markers[i])
			}) {
				return core.Working
			}
			d.gated = d.gated || len(d.markers) > 0
			d.ripening, d.markers, d.step = core.Group[core.Call]{}, nil, teardownReadMarkers
			if d.afterMarker == "" {
				d.currentChain, d.step = d.currentChain+1, teardownCheckRound
			}
		case teardownComeBack: // The gate is closed: the marker is replaced by a later one.
			v := d.do(t, func() core.Op {
				return due.Resolve(core.Put(keys.DueTeardown(due.Shard, d.nextLook(t.Now, e), due.Stream, due.Final), nextTeardownMarker(due)))
			})
			if v == core.Done {
				t.Note(core.NoteTeardownGated, 1)
			}
			return v
		case teardownFindRetention:
			if v := d.retention.run(t, e, due.Stream); v != core.Done {
				return v
			}
			d.step = teardownRetireRefs
		case teardownRetireRefs:
			// 2. Remove every ref. Each transaction arms the reap-checks of the objects that lose
			// one.
			refs := protocol.Retire{Bucket: d.stream.Val.Bucket, ID: due.Stream, Stream: d.stream.Version, Below: math.MaxUint64}
			v := d.walk.Step(t, e, &refs)
			if v == core.Working {
				return v
			}
			t.Note(core.NoteTeardownWalked, int64(d.walk.Retired))
			d.why, d.walk = d.walk.Why, protocol.Walk{}
			if v != core.Done {
				return v
			}
			d.step = teardownPurge
		case teardownPurge:
			// 3. Remove the rows that served the stream. 4. Arm the final marker; or, in the final
			// walk, remove the tombstone.
			if due.Final && d.startedEarly(t, due.At) {
				// The tombstone must stand for the whole quiesce. The refs may go earlier.
				t.Explain("its clock check has refused: the quiesce is not over")
				return core.Again
			}
			v := d.do(t, func() core.Op { return d.purge(t.Now, e, due) })
			if v == core.Done && due.Final {
				t.Note(core.NoteTeardownFinal, 1)
			}
			return v
		case teardownResolve:
			// If another auditor has run the same marker and was first, the marker is gone, and
			// this is refused.
			return d.do(t, func() core.Op { return due.Resolve() })
		}
	}
}

// findSlots looks through a page of refs for the last slot of each chain. It reports whether every
// ref decodes.
func (d *Teardown) findSlots(now core.Ms, e *core.Env, due *Due, refs []core.Row) bool {
	for i := range refs {
		ref, ok := d.decodeRef(refs[i])
		if !ok {
			return false
		}
		if d.nextRecord == 0 {
			d.retention = newMarkerSearch(&e.Dials, due, &ref.Ref, d.stream.Val.MaxAge, now)
		}
		d.nextRecord = ref.End
		if ref.Kind == format.SpanRow {
			d.lastSlots = withSlot(d.lastSlots, lastSlot{ref.Star, ref.Epoch, ref.Spans[len(ref.Spans)-1].Slot})
		}
	}
	return true
}

// withSlot returns the last slots with one more slot taken into account. It does not change the
// list that it was given.
func withSlot(all []lastSlot, one lastSlot) []lastSlot {
	for i := range all {
		if old := &all[i]; old.star == one.star && old.epoch == one.epoch {
			if one.slot <= old.slot {
				return all
			}
			raised := append([]lastSlot(nil), all...)
			raised[i].slot = one.slot
			return raised
		}
	}
	return append(all[:len(all):len(all)], one)
}

// stepForChain returns the step that follows the roundCheck of the current chain.
func (d *Teardown) stepForChain() teardownStep {
	switch d.round.action {
	case ripenToLastSlot, ripenWholeChain:
		return teardownReadMarkers
	case awaitRetry:
		d.gated = true
	case awaitRound:
		d.gated, d.awaitsRound = true, true
	case passGate:
	}
	d.currentChain++
	return teardownCheckRound
}

// nextLook is when a gated walk comes back. The walks that share a round come back one by one, as
// their streams were deleted. None waits beyond the age cap, at which the gate opens without a round.
// A longer erasure delay than plan.BetweenRounds is waited in steps, of which the last ends with the delay.
func (d *Teardown) nextLook(now core.Ms, e *core.Env) core.Ms {
	retry := now + e.Dials.GateRetry
	if !d.awaitsRound {
		return retry
	}
	wait := min(plan.ErasureDelay(&e.Dials), slices.Max(e.Dials.AgeCap[:]))
	from, longest := min(now, d.stream.Val.DeletedAt), plan.BetweenRounds(&e.Dials)
	if left := from + wait - now; left > longest {
		from, wait = now, min(longest, left/2)
	}
	return max(retry, from+wait)
}

// scanMarkers returns the read of the next batch markers to ripen.
func (d *Teardown) scanMarkers(e *core.Env) core.Op {
	last := d.lastSlots[d.currentChain]
	if d.round.action == ripenWholeChain {
		last.slot = math.MaxUint64
	}
	return last.scanMarkers(e, d.afterMarker, e.Dials.ScanPage)
}

// scanMarkers returns the read of the chain's batch markers after a key, up to the slot.
func (l *lastSlot) scanMarkers(e *core.Env, after string, limit int) core.Op {
	shard := keys.ShardOfChain(l.star, l.epoch, e.Dials.Shards)
	from, _ := keys.ChainBatchesRange(shard, l.star, l.epoch)
	return core.Scan(max(from, after+"\x00"), keys.DueDenorm(shard, l.star, l.epoch, l.slot)+"\x00", limit)
}

// noteMissing tells the operator if a marker closes the gate because slots are missing: the
// teardown waits until they are back, or a person accepts their loss.
func noteMissing(t core.Turn, due *Due, markers []core.Row) {
	for i := range markers {
		if m, err := format.DecodeBatchMarker(markers[i].Val); err == nil && m.Missing != 0 {
			t.NoteOf(core.NoteHeld, 1, "the teardown of "+keys.Stream(due.Stream)+", by "+markers[i].Key)
			return
		}
	}
}

// nextTeardownMarker returns the value of the marker that replaces this one. It keeps the time at
// which the stream was deleted.
func nextTeardownMarker(due *Due) string {
	m, _ := format.DecodeTeardownMarker(due.Row.Val)
	m.Attempts = 0
	return m.Encode()
}

// purge returns the transaction that ends a walk. It removes the rows that served the stream: the
// watermark, the producer row and the writer record. A first walk arms the final marker. The final
// walk removes the tombstone.
func (d *Teardown) purge(now core.Ms, e *core.Env, due *Due) core.Op {
	ws := []core.Write{core.If(d.stream.Version), core.Del(keys.Trim(due.Stream)), core.Del(keys.Producer(due.Stream)), core.Del(keys.Writer(due.Stream))}
	if due.Final {
		return due.Resolve(append(ws, core.Del(d.stream.Key))...)
	}
	if marker := d.retentionMarker(now, e, due); marker != "" {
		ws = append(ws, core.Del(marker))
	}
	return due.Resolve(append(ws, core.Put(keys.DueTeardown(due.Shard, now+e.Dials.Quiesce, due.Stream, true), nextTeardownMarker(due)))...)
}

// retentionMarker returns the likely key of the marker of the stream's age policy, or "". A marker
// with another key goes at its date, which may be a whole policy away.
func (d *Teardown) retentionMarker(now core.Ms, e *core.Env, due *Due) string {
	switch s := &d.stream.Val; {
	case d.retention.date > 0:
		return keys.DueRetention(due.Shard, d.retention.date, due.Stream)
	case plan.MaySleep(&e.Dials, s):
		return plan.SleepingMarker(&e.Dials, due.Stream, s, now)
	}
	return ""
}
