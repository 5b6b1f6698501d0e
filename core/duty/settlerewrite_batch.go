package duty

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// rewriteBatch is the work of an era on one batch marker. The footers of the batch's slots name its
// streams. Those that still have refs to the chain become members of the plan, and the members are
// rewritten.
//
// Three things can leave records over: slots are missing (mustStand), the plan was full (planFull),
// or a member is small and waits for the age cap (waitsForAgeCap).
type rewriteBatch struct {
	step   batchStep
	marker format.BatchMarker
	// ripeByLinger means that the batch has waited only for Dials.Linger, because it has a large
	// stream. Then members with fewer bytes than Dials.SizeTrigger are left until the age cap.
	ripeByLinger bool
	early        bool   // the batch is younger than its age cap
	dense        bool   // see SettleRewrite.dense
	horizon      uint64 // see stagingHorizon

	reads    core.Group[protocol.ReadSlot]
	footers  core.Results[slotFooter] // of marker.Slots
	missing  []uint64                 // slots that every store calls absent, ascending; immutable
	accepted []uint64                 // the same, of slots whose loss a person has accepted
	writeOff writeOff                 // of the accepted slots
	torn     []uint64                 // slots whose footer is damaged in every replica, ascending; immutable

	streams []streamRange // named by the footers, and not rewritten by this era yet; ascending; immutable
	judged  int           // streams[:judged] are judged
	judging core.Group[streamLook]
	page    core.Results[judgement] // of the streams that are being judged: streams[judged:]
	covered core.Results[uint64]    // of streams, in a dense era: the lookup found no ref to the chain below this record

	members  []streamRange // the plan: streams with refs to the chain, ascending; immutable
	planFull bool          // more streams have refs to the chain than the plan has places
	rewrites core.Group[rewriteStream]
	ends     core.Results[memberEnd] // of the members
	warm     warmSet                 // the slots that the members read

	refDamaged bool // a ref of some stream does not decode
	// waitsForSlot means that some stream, in the plan or not, has records in a slot that is
	// missing: they cannot be rewritten now.
	waitsForSlot   bool
	waitsForAgeCap bool // records of a member wait for the age cap
	holdsDamage    bool // a ref to this batch was passed over: the marker has Missing set, even without a missing slot
}

// slotFooter is what came of reading the footer of one slot.
type slotFooter struct {
	verdict core.Verdict
	gone    bool // every store calls the slot absent
	footer  format.Footer
}

// memberEnd is how the rewrite of one member ended: see rewriteStream.
type memberEnd struct {
	verdict        core.Verdict
	covered        uint64
	waitsForAgeCap bool
	waitsForSlot   bool
	why            string
}

type batchStep uint8

const (
	batchBegin batchStep = iota
	batchReadFooters
	batchWriteOffSlots
	batchNameStreams
	batchJudgeStreams
	batchRewriteMembers
	batchFindSpans
)

// judgePage is how many streams are judged at a time. Once the plan is full, no more are judged.
const judgePage = 4096

// Step works on the marker. After Done every member is rewritten as far as it can be.
func (b *rewriteBatch) Step(t core.Turn, e *core.Env, era *SettleRewrite) core.Verdict {
	for {
		switch core.AtStep(&t, b.step) {
		case batchBegin:
			b.ripeByLinger = plan.RipeByLinger(&e.Dials, &b.marker, t.Now)
			b.early = t.Now < plan.Ready(&e.Dials, b.marker.Class, b.marker.Birth, false)
			b.footers.Make(len(b.marker.Slots))
			b.step = batchReadFooters
		case batchReadFooters: // 1. Judge, before any slot is fetched whole. A footer comes from any replica.
			if !b.readFooters(t, e, &era.chain) {
				return core.Working
			}
			if v := b.judgeFooters(t, e, era); v != core.Done {
				return v
			}
			if b.step = batchNameStreams; len(b.accepted) > 0 {
				b.step = batchWriteOffSlots
			}
		case batchWriteOffSlots:
			v := b.writeOff.Step(t, e, era, b.accepted)
			if v != core.Done {
				era.why = b.writeOff.why
				return v
			}
			b.writeOff, b.step = writeOff{}, batchNameStreams
		case batchFindSpans: // Only the refs still say which streams have records in a torn slot.
			b.writeOff.onlyFinds = true
			if v := b.writeOff.Step(t, e, era, b.torn); v != core.Done {
				era.why = b.writeOff.why
				return v
			}
			first := slices.IndexFunc(b.marker.Slots, func(s format.BatchSlot) bool { return s.Slot == b.torn[0] })
			b.footers.At(first).footer = format.EncodeFooter(b.writeOff.found)
			b.writeOff, b.torn, b.step = writeOff{}, nil, batchNameStreams
		case batchNameStreams:
			if len(b.torn) > 0 {
				b.step = batchFindSpans
				continue
			}
			b.nameStreams(t, e, era)
			b.footers, b.step = core.Results[slotFooter]{}, batchJudgeStreams
		case batchJudgeStreams:
			n := min(len(b.streams)-b.judged, e.Dials.Limit(judgePage))
			if b.isLong(e) { // One stream more than the plan holds shows that it is full.
				n = min(n, e.Dials.MemberPlan+1)
			}
			if b.page.Len() != n {
				b.page.Make(n)
			}
			if !b.judging.Run(t, n, e.Dials.ProbeWidth, func(i int, look *streamLook, t core.Turn) bool {
				v, answered := b.judgeStream(t, e, look, &b.streams[b.judged+i], &era.chain)
				if answered {
					b.page.Set(i, v)
				}
				if answered && b.dense && (v == judgedCovered || v == judgedDeleted) {
					b.covered.Set(b.judged+i, look.from)
				}
				return answered
			}) {
				return core.Working
			}
			if !b.planMembers(t, e, era) {
				return core.Again
			}
			b.judging, b.judged, b.page = core.Group[streamLook]{}, b.judged+n, core.Results[judgement]{}
			if b.judged < len(b.streams) && !b.planFull {
				continue
			}
			if len(b.members) == 0 {
				t.Note(core.NoteEmptyPlan, 1)
			}
			b.ends.Make(len(b.members))
			b.step = batchRewriteMembers
		case batchRewriteMembers:
			// 2. Warm. 3. Settle the members. Both at the same time, in branches of their own.
			rewritten := b.rewrites.Run(t.Branch(1), len(b.members), e.Dials.MemberWidth, func(i int, m *rewriteStream, t core.Turn) bool {
				job := b.streamJob(i, e, era)
				v := m.Step(t, e, &job, &b.warm)
				if v != core.Working {
					b.ends.Set(i, memberEnd{v, m.covered, m.waitsForAgeCap, m.waitsForSlot, m.why})
				}
				return v != core.Working
			})
			if staged := b.warm.Step(t.Branch(0), e); !rewritten || !staged {
				return core.Working
			}
			v := b.membersVerdict(era)
			b.holdsDamage = b.waitsForSlot
			if v != core.Done || !b.planFull || !b.isLong(e) || t.Now-era.beganAt >= e.Dials.JobDeadline/2 {
				return v
			}
			b.nextPlan(era)
		}
	}
}

// readFooters reads the footer of every slot. It reports whether all answers are there.
func (b *rewriteBatch) readFooters(t core.Turn, e *core.Env, chain *protocol.Chain) bool {
	if !b.reads.Run(t, len(b.marker.Slots), e.Dials.FootersAbreast, func(i int, read *protocol.ReadSlot, t core.Turn) bool {
		slot := &b.marker.Slots[i]
		if slot.State == format.SlotWrittenOff { // No ref names the slot any more: an empty footer will do.
			b.footers.Set(i, slotFooter{verdict: core.Done})
			return true
		}
		v := read.Step(t, e, chain.Const.Stores, keys.Slot(chain.Star, chain.Epoch, slot.Slot), slot.Footer)
		if v != core.Working {
			b.footers.Set(i, slotFooter{v, read.Gone, read.Footer})
		}
		return v != core.Working
	}) {
		return false
	}
	b.reads = core.Group[protocol.ReadSlot]{}
	return true
}

// judgeFooters finds the slots that are missing, and those whose loss a person has accepted. A
// missing slot is never given up without a person, however often every store calls it absent: the
// process may be asking the wrong stores.
func (b *rewriteBatch) judgeFooters(t core.Turn, e *core.Env, era *SettleRewrite) core.Verdict {
	for i := range b.marker.Slots {
		read, slot := b.footers.At(i), &b.marker.Slots[i]
		switch {
		case read.verdict == core.Again:
			return core.Again
		case read.verdict == core.Broken:
			b.torn = append(slices.Clip(b.torn), slot.Slot)
		case read.gone && slot.State == format.SlotAccepted:
			b.accepted = append(slices.Clip(b.accepted), slot.Slot)
		case read.gone:
			b.missing = append(slices.Clip(b.missing), slot.Slot)
		}
	}
	if n := len(b.missing); n > 0 {
		t.NoteOf(core.NoteMissing, int64(n), keys.Slot(era.chain.Star, era.chain.Epoch, b.missing[0]))
	}
	return core.Done
}

// planMembers adds the streams of the judged page that have refs to the chain to the plan. A plan
// has at most Dials.MemberPlan members. It returns false if some stream has no definite answer.
func (b *rewriteBatch) planMembers(t core.Turn, e *core.Env, era *SettleRewrite) bool {
	members, covered := slices.Clip(b.members), int64(0)
	for i, v := range b.page.All() {
		stream := b.streams[b.judged+i]
		switch v {
		case judgedUnknown:
			return false
		case judgedCovered:
			covered++
		case judgedDeleted:
			t.Note(core.NoteMemberTombstoned, 1)
		case judgedWaiting: // Nothing of the stream can be rewritten now: it gets no place in the plan.
			b.waitsForSlot = true
		case judgedDamaged:
			era.why = "a row of " + keys.Stream(stream.id) + " does not decode"
			b.refDamaged = true
		case judgedMember:
			if len(members) == e.Dials.MemberPlan {
				b.planFull = true
				continue
			}
			members = append(members, stream)
		}
	}
	t.Note(core.NoteMemberCovered, covered)
	b.members = members
	return true
}

// streamJob returns what the era wants of member i.
func (b *rewriteBatch) streamJob(i int, e *core.Env, era *SettleRewrite) streamJob {
	job := streamJob{
		star: era.chain.Star, epoch: era.chain.Epoch, id: b.members[i].id, batchFirst: b.members[i].first, batchEnd: b.members[i].end,
		stopAfter: era.beganAt + e.Dials.JobDeadline/2, lease: era.lease, early: b.early, horizon: b.horizon,
	}
	if b.ripeByLinger {
		job.sizeTrigger = e.Dials.SizeTrigger
		job.horizon, job.reach = 0, b.horizon-min(b.horizon, b.marker.Slots[0].Slot)
	}
	return job
}

// membersVerdict returns the worst verdict of the members, and notes why records are left over.
func (b *rewriteBatch) membersVerdict(era *SettleRewrite) core.Verdict {
	v := core.Done
	for i := range b.ends.Len() {
		end := b.ends.At(i)
		b.waitsForAgeCap, b.waitsForSlot, v = b.waitsForAgeCap || end.waitsForAgeCap, b.waitsForSlot || end.waitsForSlot, max(v, end.verdict)
		if end.verdict == core.Broken {
			era.why = keys.Stream(b.members[i].id) + ": " + end.why
		}
	}
	if b.refDamaged {
		return core.Broken
	}
	return v
}

// isLong reports whether the batch is one of a star that absorbs less often: see Dials.AbsorbRate.
func (b *rewriteBatch) isLong(e *core.Env) bool {
	return e.Dials.AbsorbRate > 0 && len(b.marker.Slots) > e.Dials.SettleBatch
}

// nextPlan goes on with the streams behind a full plan. A long batch has many plans of streams, and a
// later job would look all of them up again.
func (b *rewriteBatch) nextPlan(era *SettleRewrite) {
	era.progress = b.addProgress(era.progress)
	b.judged = 1 + slices.Index(b.streams, b.members[len(b.members)-1])
	b.members, b.planFull, b.rewrites, b.step = nil, false, core.Group[rewriteStream]{}, batchJudgeStreams
}

// staysRipe reports whether the marker stays ripe because the plan was full: the next plan goes on
// with the other streams. A marker that is ripe by its linger waits for its age cap instead.
func (b *rewriteBatch) staysRipe() bool { return b.planFull && !b.ripeByLinger }

// mustStand reports whether the marker must stand until the missing slots are back, or a person
// accepts their loss. This holds even if no stream was found to wait: the footer of a missing slot
// cannot be read, and may name streams that no other footer names.
func (b *rewriteBatch) mustStand() bool { return b.waitsForSlot || len(b.missing) > 0 }

// updatedMarker returns the marker with what this era has seen of its slots.
func (b *rewriteBatch) updatedMarker(now core.Ms) format.BatchMarker {
	next := b.marker
	next.Attempts = 0
	next.Slots = slices.Clone(next.Slots)
	for i := range next.Slots {
		switch s := &next.Slots[i]; {
		case slices.Contains(b.missing, s.Slot):
			s.State = format.SlotMissing
		case slices.Contains(b.accepted, s.Slot):
			s.State = format.SlotWrittenOff
		case s.State != format.SlotWrittenOff:
			s.State = format.SlotStands
		}
	}
	switch {
	case len(b.missing) == 0 && !b.holdsDamage:
		next.Missing = 0
	case next.Missing == 0:
		next.Missing = now
	}
	return next
}

// addProgress returns the era's progress with the members added.
func (b *rewriteBatch) addProgress(before []streamRange) []streamRange {
	if len(b.streams) == 0 {
		return before
	}
	before = b.addCovered(before)
	progress, k := make([]streamRange, 0, len(before)+len(b.members)), 0
	for i, member := range b.members {
		for k < len(before) && before[k].id < member.id {
			progress, k = append(progress, before[k]), k+1
		}
		if k < len(before) && before[k].id == member.id {
			k++
		}
		switch end := b.ends.At(i); {
		case end.waitsForSlot: // Counted as rewritten: so the next plan of this era leaves the stream out.
			progress = append(progress, streamRange{id: member.id, end: member.end})
		case !end.waitsForAgeCap:
			progress = append(progress, streamRange{id: member.id, end: end.covered})
		}
	}
	return append(progress, before[k:]...)
}

// addCovered returns the era's progress with what the lookups of covered streams have shown.
func (b *rewriteBatch) addCovered(before []streamRange) []streamRange {
	progress := slices.Clip(before)
	for i, end := range b.covered.All() {
		if end > b.streams[i].end {
			progress = append(progress, streamRange{id: b.streams[i].id, end: end})
		}
	}
	if len(progress) == len(before) {
		return before
	}
	return uniteRanges(progress)
}

// progressOf returns the sequence number up to which the era has rewritten a stream, or 0.
func progressOf(progress []streamRange, id uint64) uint64 {
	i, found := slices.BinarySearchFunc(progress, id, func(s streamRange, id uint64) int { return cmp.Compare(s.id, id) })
	if !found {
		return 0
	}
	return progress[i].end
}
