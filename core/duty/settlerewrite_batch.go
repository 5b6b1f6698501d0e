package duty

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/plan"
)

// leftover says why records of a batch remain in its slots. Of several reasons the greatest counts.
type leftover uint8

const (
	leftNothing    leftover = iota
	leftUnplanned           // the era's time ended before the last plan
	leftSmall               // a stream is small, and waits for the age cap
	leftUnreadable          // a slot is missing, or a chunk is damaged
)

// rewriteBatch is the work of an era on one batch marker.
// Invariant: after Done with leftNothing, no ref of a live stream names a slot of the batch.
//
//  1. Read the slots' footers (batchSlots).
//  2. Give up the slots whose loss an operator has accepted (writeOff).
//  3. Find the chunks of slots without an intact footer (spanFinder).
//  4. List the streams that the chunks belong to.
//  5. Find how far their windows may reach without outgrowing the fetch cache (reachFinder).
//  6. Judge and rewrite them, Dials.MemberPlan at a time (memberPlan).
type rewriteBatch struct {
	batchSlots
	step     batchStep
	writeOff writeOff
	finder   spanFinder
	reach    reachFinder

	limits  windowLimits
	streams []streamRange // that no plan has had yet, ascending; immutable
	plan    memberPlan
	warm    warmSet
	quiet   []uint64 // see quietStreams; none without a horizon, which bounds the bytes of all together; immutable

	busy      []uint64 // see busyStreams; immutable
	busyReach uint64   // replaces limits.reach for those

	// Of all plans so far.
	left     leftover
	verdict  core.Verdict
	failures int // streams that did not end Done
}

type batchStep uint8

const (
	batchBegin batchStep = iota
	batchReadFooters
	batchWriteOffSlots
	batchFindSpans
	batchNameStreams
	batchNextPlan
	batchJudgeStreams
	batchRewriteMembers
)

// Step works on the marker. The verdict is the worst of its streams. The process runs so many eras now.
func (b *rewriteBatch) Step(t core.Turn, e *core.Env, era *SettleRewrite, eras int) core.Verdict {
	for {
		switch core.AtStep(&t, b.step) {
		case batchBegin:
			if plan.RipeByLinger(&e.Dials, &b.marker, t.Now) {
				b.limits.sizeTrigger = e.Dials.SizeTrigger
			}
			b.footers.Make(len(b.marker.Slots))
			b.verdict, b.step = core.Done, batchReadFooters
		case batchReadFooters:
			if !b.readFooters(t, e, &era.chain) {
				return core.Working
			}
			if !b.judgeFooters(t, &era.chain) {
				return core.Again
			}
			if len(b.missing) > 0 { // Their footers may name streams that no other footer names.
				b.left = leftUnreadable
			}
			b.step = batchWriteOffSlots
		case batchWriteOffSlots:
			if v := b.writeOff.Step(t, e, era, b.accepted); v != core.Done {
				era.why = b.writeOff.why
				return v
			}
			b.writeOff, b.step = writeOff{}, batchFindSpans
		case batchFindSpans:
			if v := b.finder.next(t, e, era, b.torn); v != core.Done {
				era.why = b.finder.why
				return v
			}
			b.addTornChunks(b.finder.refs)
			if len(b.finder.refs) == 0 {
				b.finder, b.step = spanFinder{}, batchNameStreams
			}
		case batchNameStreams:
			b.nameStreams(t, &e.Dials, era)
			b.footers, b.tornChunks, b.step = core.Results[slotFooter]{}, nil, batchNextPlan
		case batchNextPlan:
			if v := era.renewLease(t, e); v != core.Done {
				return v
			}
			n := min(len(b.streams), max(e.Dials.MemberPlan, 1), core.MaxGroup)
			b.plan = memberPlan{streams: b.streams[:n]}
			b.plan.ends.Make(n)
			b.streams, b.step = b.streams[n:], batchJudgeStreams
		case batchJudgeStreams:
			if !b.extendReach(t.Branch(0), e, era) || !b.plan.judge(t, e, era, b.missing) {
				return core.Working
			}
			b.plan.putQuietFirst(b.quiet)
			b.step = batchRewriteMembers
		case batchRewriteMembers: // The slots are staged meanwhile.
			rewritten := b.plan.rewrite(t.Branch(1), e, era, func(id uint64) windowLimits { return b.limitsOf(id, eras) }, &b.warm)
			if staged := b.warm.Step(t.Branch(0), e); !rewritten || !staged {
				return core.Working
			}
			b.addPlan(era)
			if len(b.streams) == 0 || b.failures >= len(b.plan.streams) {
				return b.verdict
			}
			// A later job begins with the first plan again. It gets further only if this one has
			// rewritten a stream, and has spent no time on streams that cannot be rewritten.
			if t.Now >= era.stopAfter(e) && len(b.plan.members) > 0 && b.left != leftUnreadable {
				b.left = max(b.left, leftUnplanned)
				return b.verdict
			}
			b.step = batchNextPlan
		}
	}
}

// nameStreams lists the streams that are left to judge, and limits their windows.
func (b *rewriteBatch) nameStreams(t core.Turn, d *core.Dials, era *SettleRewrite) {
	all := b.namedStreams()
	dense := len(all) >= d.DenseStreams
	era.dense = era.dense || dense
	byLinger := b.limits.sizeTrigger > 0
	if len(all) > 1 && d.StagedBytes > 0 {
		b.limits.reach, b.busyReach = b.stagedSlots(d)
		b.quiet = b.quietStreams(d, all, min(b.limits.reach, b.reach.checkpoint-b.marker.Slots[0].Slot))
	}
	b.busy, b.streams = b.busyStreams(d), slices.DeleteFunc(all, era.hasRewritten)
	t.Note(core.NoteMemberCovered, int64(len(all)-len(b.streams)))
	switch {
	case !byLinger:
	case b.marker.Spread:
		b.keepTriggered(d, math.MaxInt64)
	case dense: // To ask each stream whether it has crossed would read the whole backlog.
		b.keepTriggered(d, plan.LeastToCross(d))
	}
}

// extendReach reports whether it has finished. It reads only before the first plan.
func (b *rewriteBatch) extendReach(t core.Turn, e *core.Env, era *SettleRewrite) bool {
	if first := b.marker.Slots[0].Slot; b.limits.reach > 0 && len(b.plan.streams) > 0 {
		if !b.reach.find(t, e, era, &b.marker, first+b.limits.reach) {
			return false
		}
		b.limits.reach = max(first+b.limits.reach, b.reach.end) - first
	}
	b.reach = reachFinder{}
	return true
}

// limitsOf returns the limits of a stream while several eras share the fetch cache. They always admit the batch.
func (b *rewriteBatch) limitsOf(id uint64, eras int) windowLimits {
	limits := b.limits
	if b.isBusy(id) {
		limits.sizeTrigger, limits.reach = 0, b.busyReach
	}
	if limits.reach > 0 {
		first := b.marker.Slots[0].Slot
		limits.reach = max(limits.reach/uint64(eras), b.marker.End()-first)
		limits.horizon = first + limits.reach
	}
	return limits
}

func (b *rewriteBatch) isBusy(id uint64) bool {
	_, found := slices.BinarySearch(b.busy, id)
	return found
}

// keepTriggered leaves all streams to the age cap but the busy ones, those whose spread is checked in this batch, and those
// that have at least so many bytes in it.
func (b *rewriteBatch) keepTriggered(d *core.Dials, leastBytes int64) {
	bytes, checked := make([]int64, len(b.streams)), make([]bool, len(b.streams))
	for c := range b.chunks {
		if i, found := slices.BinarySearchFunc(b.streams, streamRange{id: c.Stream}, byStream); found {
			bytes[i] += c.Len
			checked[i] = checked[i] || plan.ChecksSpread(d, &c)
		}
	}
	var kept []streamRange
	for i, s := range b.streams {
		if checked[i] || bytes[i] >= leastBytes || b.isBusy(s.id) {
			kept = append(kept, s)
		}
	}
	if len(kept) < len(b.streams) {
		b.left = max(b.left, leftSmall)
	}
	b.streams = kept
}

// addPlan adds the results of a finished plan to those of the batch, and to the era's progress.
func (b *rewriteBatch) addPlan(era *SettleRewrite) {
	var ahead []streamRange
	for i, end := range b.plan.ends.All() {
		b.left, b.verdict = max(b.left, end.left), max(b.verdict, end.verdict)
		if end.verdict == core.Broken {
			era.why = end.why
		}
		switch stream := b.plan.streams[i]; {
		case end.verdict != core.Done:
			b.failures++
		case end.left == leftNothing && end.covered > stream.end:
			ahead = append(ahead, streamRange{id: stream.id, end: end.covered})
		}
	}
	if len(ahead) > 0 {
		era.progress = uniteRanges(append(ahead, era.progress...))
	}
}
