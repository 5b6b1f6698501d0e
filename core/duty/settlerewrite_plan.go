package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// memberPlan rewrites some streams of a batch.
// Invariant: only a stream with records to move is a member, so a plan with members makes progress.
//
//  1. Judge each stream by its descriptor and its refs (streamLook).
//  2. Rewrite the members (rewriteStream).
type memberPlan struct {
	streams  []streamRange           // immutable
	ends     core.Results[streamEnd] // of streams
	looks    core.Group[streamLook]
	members  []int // indexes of streams; immutable
	rewrites core.Group[rewriteStream]
	quiet    int // so many of the first members are quiet
	finished int // 0, or quiet once those have ended
}

// wideAbreast times Dials.MemberWidth quiet members run at a time: they mostly wait for replies.
const wideAbreast = 8

// streamEnd is how the work on one stream has ended.
type streamEnd struct {
	verdict core.Verdict // Working: the stream is a member, and not rewritten yet
	why     string       // of Broken
	left    leftover
	covered uint64 // with leftNothing: no ref to the chain lies between the batch and this record
}

// allRecords is how far a deleted stream is covered: its teardown removes the refs.
const allRecords = ^uint64(0)

// judge finds the members, and reports whether it has finished.
func (p *memberPlan) judge(t core.Turn, e *core.Env, era *SettleRewrite, missing slotSet) bool {
	if !p.looks.Run(t, len(p.streams), e.Dials.ProbeWidth, func(i int, look *streamLook, t core.Turn) bool {
		return look.judge(t, e, era, &p.streams[i], missing, p.ends.At(i))
	}) {
		return false
	}
	var covered int64
	for i, end := range p.ends.All() {
		switch {
		case end.verdict == core.Working:
			p.members = append(p.members, i)
		case end.covered == allRecords:
			t.Note(core.NoteMemberTombstoned, 1)
		case end.verdict == core.Done && end.left == leftNothing:
			covered++
		}
	}
	t.Note(core.NoteMemberCovered, covered)
	if len(p.members) == 0 {
		t.Note(core.NoteEmptyPlan, 1)
	}
	return true
}

// putQuietFirst moves the members with one of these ids before the others.
func (p *memberPlan) putQuietFirst(ids []uint64) {
	var quiet, busy []int
	for _, i := range p.members {
		if _, found := slices.BinarySearch(ids, p.streams[i].id); found {
			quiet = append(quiet, i)
		} else {
			busy = append(busy, i)
		}
	}
	p.members, p.quiet = append(quiet, busy...), len(quiet)
}

// rewrite steps the quiet members and then the others, and reports whether all have ended.
func (p *memberPlan) rewrite(t core.Turn, e *core.Env, era *SettleRewrite, limitsOf func(id uint64) windowLimits, warm *warmSet) bool {
	step := func(i int, m *rewriteStream, t core.Turn) bool {
		i += p.finished
		stream := p.streams[p.members[i]]
		job := streamJob{
			star: era.chain.Star, epoch: era.chain.Epoch, lease: era.lease, stopAfter: era.stopAfter(e), skipUntil: era.leaseEnding(e),
			id: stream.id, batchFirst: stream.first, batchEnd: stream.end, windowLimits: limitsOf(stream.id),
		}
		end := p.ends.At(p.members[i])
		end.verdict = m.Step(t, e, &job, warm)
		end.left, end.covered = m.left, m.covered
		if end.verdict == core.Broken {
			end.why = keys.Stream(stream.id) + ": " + m.why
		}
		return end.verdict != core.Working
	}
	width := e.Dials.MemberWidth
	if p.finished < p.quiet {
		if !p.rewrites.Run(t, p.quiet, wideAbreast*width, step) {
			return false
		}
		p.finished, p.rewrites = p.quiet, core.Group[rewriteStream]{}
	}
	return p.rewrites.Run(t, len(p.members)-p.quiet, width, step)
}

// judgeRows is the most refs that a page has when a stream is judged: a batch leaves few.
const judgeRows = 8

// streamLook finds out whether a stream is a member: it is live, and has a ref to the batch that
// names no missing slot. A ref's key is its last record, and a ref names slots of one batch only. So
// the keys of all refs to the batch lie between the stream's first and last record in the batch.
type streamLook struct {
	live bool // the descriptor was read, and the stream is not deleted
	call core.Call
}

// judge reads the descriptor, and then refs, page by page. It reports whether end is complete.
func (l *streamLook) judge(t core.Turn, e *core.Env, era *SettleRewrite, stream *streamRange, missing slotSet, end *streamEnd) bool {
	if !l.live {
		reply, answered := l.call.Await(t, core.Get(keys.Stream(stream.id)))
		if !answered {
			return false
		}
		switch present, definite := reply.Found(); {
		case !definite:
			end.verdict = core.Again
			return true
		case !present || tombstone(reply.Val):
			end.verdict, end.covered = core.Done, allRecords
			return true
		}
		l.live = true
	}
	for {
		reply, answered := l.call.AwaitFunc(t, func() core.Op {
			from, to := keys.RefRange(stream.id, max(stream.first, end.covered))
			if !era.dense {
				to = keys.Ref(stream.id, stream.end-1) + "\x00"
			}
			return core.Scan(from, to, min(judgeRows, e.Dials.ScanPage))
		})
		if !answered {
			return false
		}
		end.verdict = end.judgeRefs(reply, era, stream, missing)
		if end.verdict != core.Done || !reply.More || end.covered >= stream.end {
			return true
		}
	}
}

// judgeRefs returns the verdict by one page of refs. In a dense era the page goes beyond the batch,
// and so may covered.
func (end *streamEnd) judgeRefs(page *core.Reply, era *SettleRewrite, stream *streamRange, missing slotSet) core.Verdict {
	if page.Outcome != core.OK {
		return core.Again
	}
	v, lastKey := core.Done, keys.Ref(stream.id, stream.end-1)
	for _, row := range page.Rows {
		ref, err := plan.DecodeRefRow(row)
		ofChain := namesChain(&ref.Ref, era.chain.Star, era.chain.Epoch)
		switch {
		case row.Key > lastKey && (err != nil || ofChain && ref.First >= stream.end):
			end.covered = max(end.covered, stream.end, ref.First)
			return v
		case err != nil:
			end.why = "a row of " + keys.Stream(stream.id) + " does not decode"
			return core.Broken
		case ofChain && missing.namedBy(&ref.Ref):
			end.left = leftUnreadable
		case ofChain:
			v = core.Working
		}
		end.covered = ref.End
	}
	return v
}

// namesChain reports whether a ref names slots of a chain.
func namesChain(ref *format.Ref, star string, epoch uint64) bool {
	return ref.Kind == format.SpanRow && ref.Star == star && ref.Epoch == epoch
}

// tombstone reports whether a descriptor says that its stream is deleted. A descriptor that
// does not decode does not say so.
func tombstone(val string) bool {
	s, err := format.DecodeStream(val)
	return err == nil && s.Deleted
}
