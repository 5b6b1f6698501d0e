package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// streamJob is what an era wants of one stream.
type streamJob struct {
	star       string // with epoch: the chain whose slots are replaced
	epoch      uint64
	id         uint64       // of the stream
	batchFirst uint64       // the stream's first record in the batch
	batchEnd   uint64       // the sequence number after the stream's last record in the batch
	lease      core.Version // the chain's; every commit compares it
	// stopAfter is when the rewrite stops, once it has reached batchEnd. Before this time it goes
	// on with records of later batches.
	stopAfter core.Ms
	// skipUntil is when the rewrite stops looking behind unreadable refs of the batch. Each costs a
	// failed output, and the marker must be closed before the lease counts as abandoned.
	skipUntil core.Ms
	windowLimits
}

// windowLimits bound the windows of all streams of a batch.
type windowLimits struct {
	// sizeTrigger is the least number of bytes that are worth an object now. Fewer are left until
	// the batch's age cap. 0: every record is taken.
	sizeTrigger int64
	// horizon is the slot at which the rewrite stops, once it has leastWindow chunks; 0: none.
	horizon uint64
	reach   uint64 // see plan.Candidates.Reach
}

// leastWindow is how many chunks a window takes whatever the horizon: an output costs about as
// much as so many reads. Dials.ScanPage bounds it.
const leastWindow = 16

// rewriteStream moves the records of one stream from the slots of one chain into settled objects
// (specification, duties: Settle rewrite, step 3). It begins with the stream's first ref to the
// chain, and goes on beyond the batch.
//
// Invariant: after Done with leftNothing, the stream is deleted or has no ref to the batch.
//
// A window is neighbouring refs that one new object replaces. For each window:
//
//  1. Read the descriptor, the watermark and the refs again, and choose the window.
//  2. Retire its refs if they are trimmed. Otherwise replace them (protocol.Rewrite).
//  3. If a source is missing or damaged, go on without that source (findDamage, skipMissing).
type rewriteStream struct {
	task
	streamProgress
	step       streamStep
	nextRecord uint64 // the next page of refs begins with the ref that has this record

	// The refs that were read for the next window, and their size. The window is chosen from them.
	candidates      plan.Candidates
	candidateBytes  int64
	candidateChunks int
	reachedLastRef  bool // the stream has no refs after the candidates

	window  plan.Window
	bySpans bool // see plan.Output.TrustSpans
	rewrite protocol.Rewrite
	damage  findDamage
}

// streamProgress is what a stream's rewrite remembers from one window to the next.
type streamProgress struct {
	covered      uint64 // the records below this sequence number have no refs to the chain any more
	hasCommitted bool   // an object is committed; so the rest goes too, however small
	lostRaces    uint8

	// chainEnd is where the stream's refs to the chain ended when they were first read to the end;
	// 0: not yet. The rewrite stops there: a live star adds refs all the time.
	chainEnd uint64
	// mergeFrom is the end of a settled object that no output may replace: it is missing or damaged, or
	// another rewrite has the key of its next revision.
	mergeFrom uint64
	noCopy    bool // see plan.Output.NoCopy
	// needsFooters means that a rewrite by the spans alone has failed. Only the slots' footers say why.
	needsFooters bool
	// slotMissing means that a slot is missing or damaged. The ref that names it has the records
	// [missingFrom, missingEnd): the refs before are replaced first.
	slotMissing             bool
	missingFrom, missingEnd uint64
	skipped                 uint64 // refs that end at or below this record stay, whatever covered says
	left                    leftover
}

type streamStep uint8

const (
	streamReadDescriptor streamStep = iota
	streamReadWatermark
	streamReadRefs
	streamChooseWindow
	streamRetireWindow
	streamRewriteWindow
	streamFindDamage
)

// maxLostRaces is after how many lost races the rewrite of a stream gives up, for a later job.
const maxLostRaces = 2

// Step rewrites the stream. After Again and Broken, what was committed stays committed.
func (m *rewriteStream) Step(t core.Turn, e *core.Env, job *streamJob, warm *warmSet) core.Verdict {
	for {
		switch core.AtStep(&t, m.step) {
		case streamReadDescriptor: // Every commit compares the descriptor: so it is read before the refs.
			stream, v := lookup(&m.task, t, keys.Stream(job.id), format.DecodeStream)
			if v != core.Done {
				return v
			}
			if stream.Rev == 0 || stream.Val.Deleted {
				t.Note(core.NoteMemberTombstoned, 1)
				m.covered = allRecords
				return core.Done
			}
			m.candidates = plan.Candidates{Bucket: stream.Val.Bucket, ID: job.id, Descriptor: stream.Version, Trigger: job.sizeTrigger, Reach: job.reach}
			m.candidates.MaxAge, m.step = stream.Val.MaxAge, streamReadWatermark
		case streamReadWatermark:
			watermark, v := lookup(&m.task, t, keys.Trim(job.id), format.DecodeNumber)
			if v != core.Done {
				return v
			}
			m.candidates.Watermark, m.step = watermark.Val, streamReadRefs
		case streamReadRefs: // The refs to the chain, page by page, and the catalog rows right before them.
			reply, answered := m.call.AwaitFunc(t, func() core.Op { return m.scanRefs(e, job) })
			if !answered {
				return core.Working
			}
			if reply.Outcome != core.OK {
				return core.Again
			}
			ended, err := m.addCandidates(reply, e, job)
			if err != nil {
				m.why = err.Error()
				return core.Broken
			}
			if m.reachedLastRef = !ended && !reply.More; ended || m.reachedLastRef {
				m.step = streamChooseWindow
			}
		case streamChooseWindow:
			if err := m.chooseWindow(e); err != nil {
				m.why = err.Error()
				return core.Broken
			}
			switch m.window.Action {
			case plan.NoRows:
				if (m.left != leftUnreadable || t.Now < job.skipUntil) && m.skipMissing(job) {
					*m = m.nextWindow()
					continue
				}
				if m.slotMissing && m.covered < job.batchEnd {
					m.left = leftUnreadable
				}
				return core.Done
			case plan.LeaveRows:
				t.Note(core.NoteResidue, 1)
				m.left = max(m.left, leftSmall)
				return core.Done
			case plan.RetireRows:
				m.step = streamRetireWindow
			case plan.RewriteRows:
				m.window.Output.NoCopy, m.step = m.noCopy, streamRewriteWindow
				if m.bySpans = !m.needsFooters && m.window.Output.TrustSpans(&e.Dials); !m.bySpans {
					warm.addSources(e, &m.window.Output)
				}
			}
		case streamRetireWindow: // All records lie below the watermark: the refs go, and nothing is copied.
			rows := m.window.Rows
			reply, answered := m.call.AwaitFunc(t, func() core.Op {
				return core.Txn(plan.RetireWrites(m.candidates.Descriptor, job.lease, rows)...)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				t.Note(core.NoteMemberTrimmed, 1)
				m.covered = max(m.covered, rows[len(rows)-1].End)
			case reply.Outcome == core.Conflict && m.lostRaces < maxLostRaces:
				m.lostRaces++
			default:
				return core.Again
			}
			*m = m.nextWindow()
		case streamRewriteWindow: // Publish the new object, commit it, and resolve its intent.
			v := m.rewrite.Step(t, e, &m.window.Output, job.lease)
			switch {
			case v == core.Working:
				return v
			case m.rewrite.Fault == protocol.KeyTaken:
				m.mergeFrom = m.window.Output.Base().End()
			case v != core.Done && m.bySpans:
				m.needsFooters = true
			case v != core.Broken:
				if v = m.judgeOutput(t, v, job); v != core.Working {
					return v
				}
			case m.refOfMissingSlot() != nil: // The batch's marker records that slot.
				m.stopBefore(m.refOfMissingSlot())
			case suspectsSources(m.rewrite.Fault):
				m.damage, m.step = findDamage{places: m.window.Output.Places(m.rewrite.Source)}, streamFindDamage
				continue
			default:
				m.why = m.rewrite.Fault.String()
				return v
			}
			*m = m.nextWindow()
		case streamFindDamage:
			v := m.damage.Step(t, e, job.id)
			if v == core.Working {
				return v
			}
			if v = m.avoidDamage(t, v); v != core.Working {
				return v
			}
			*m = m.nextWindow()
		}
	}
}

// nextWindow returns the machine as it begins with the next window. Its first page of refs begins
// with the catalog row that the last commit has put.
func (m *rewriteStream) nextWindow() rewriteStream {
	return rewriteStream{streamProgress: m.streamProgress, nextRecord: max(max(m.covered, 1)-1, m.skipped)}
}

// scanRefs returns the read of the next page of refs.
func (m *rewriteStream) scanRefs(e *core.Env, job *streamJob) core.Op {
	from := m.nextRecord
	if n := len(m.candidates.Rows); n > 0 {
		from = m.candidates.Rows[n-1].End
	}
	first, end := keys.RefRange(job.id, from)
	return core.Scan(first, end, e.Dials.ScanPage)
}

// addCandidates adds the refs of a page to the candidates. It returns ended if the window is
// complete: the next ref is not to the chain, or names a missing slot, or lies beyond the horizon,
// or the candidates fill an object.
func (m *rewriteStream) addCandidates(page *core.Reply, e *core.Env, job *streamJob) (ended bool, err error) {
	c := &m.candidates
	c.Rows = slices.Grow(slices.Clip(c.Rows), len(page.Rows))
	for i := range page.Rows {
		ref, err := plan.DecodeRefRow(page.Rows[i])
		if err != nil {
			return false, err
		}
		switch ofChain := namesChain(&ref.Ref, job.star, job.epoch); {
		case ofChain && m.slotMissing && ref.First >= m.missingFrom:
			return true, nil
		case ofChain && c.Staged == 0 && m.meetsHorizon(&ref, e, job):
			m.chainEnd, c.Staged = ref.First, len(c.Rows)
			if m.hasCommitted || job.sizeTrigger == 0 {
				return true, nil
			}
			fallthrough // The stream may meet the size trigger only with the refs beyond.
		case ofChain:
			c.Rows = append(c.Rows, ref)
			m.candidateChunks += len(ref.Spans)
			for k := range ref.Spans {
				m.candidateBytes += ref.Spans[k].Chunk.Len
			}
			if m.candidateBytes > e.Dials.OutputCap || m.candidateChunks > e.Dials.OutputChunks {
				return true, nil
			}
		case len(c.Rows) > 0:
			return true, nil
		default:
			m.nextRecord = ref.End
			c.Pass(ref)
		}
	}
	return false, nil
}

// meetsHorizon reports whether the window ends before a ref to the chain.
func (m *rewriteStream) meetsHorizon(ref *plan.RefRow, e *core.Env, job *streamJob) bool {
	hasEnough := m.hasCommitted || m.candidateChunks >= min(leastWindow, e.Dials.ScanPage)
	horizon := job.horizon
	if m.candidateChunks > 0 && m.candidateBytes >= job.sizeTrigger && ref.First >= job.batchEnd {
		// The window may begin before the batch: one with a crossing comes first, also if earlier ones are ripe too.
		horizon = min(horizon, m.candidates.Rows[0].Spans[0].Slot+job.reach)
	}
	return hasEnough && horizon > 0 && ref.Spans[0].Slot >= horizon
}

// chooseWindow chooses the next window from the candidates, and says what to do with it.
func (m *rewriteStream) chooseWindow(e *core.Env) (err error) {
	c := &m.candidates
	if m.hasCommitted {
		c.Trigger = 0
	}
	c.MergeFrom = m.mergeFrom
	if n := len(c.Rows); m.reachedLastRef && m.chainEnd == 0 && n > 0 {
		m.chainEnd = c.Rows[n-1].End
	}
	m.window, err = plan.ChooseWindow(&e.Dials, &e.Stores, c)
	c.Rows = nil
	return err
}

// judgeOutput judges a window that has ended Done or Again. Working means that the stream goes on
// with its next window. Every other verdict is the stream's.
func (m *rewriteStream) judgeOutput(t core.Turn, v core.Verdict, job *streamJob) core.Verdict {
	switch {
	case v == core.Again && m.lostRaces < maxLostRaces:
		// Perhaps another process has changed a row: read all of them anew.
		m.lostRaces++
		m.noCopy = true // Or a store has refused a copy, and does not say why.
		return core.Working
	case v != core.Done:
		return v
	}
	// The window's object may be that of an earlier attempt, which had fewer refs. Then it replaces
	// only the first rows of the window.
	output, rows := &m.window.Output, m.rewrite.Durable.Rows
	noteOutput(t, output, rows)
	if rows > 0 {
		m.covered = max(m.covered, output.Rows[rows-1].End)
	} else if m.lostRaces++; m.lostRaces > maxLostRaces {
		// The object that stands has none of the rows: a GC rewrite of the stream's last object was
		// the first to publish under this key.
		t.Explain("an object without its records keeps taking the key of its output")
		return core.Again
	}
	m.hasCommitted = true
	if m.covered >= job.batchEnd && (m.chainEnd != 0 && m.covered >= m.chainEnd || t.Now >= job.stopAfter) {
		return core.Done
	}
	return core.Working
}

// noteOutput counts what a new object has moved: the chunks of the first rows of its plan.
func noteOutput(t core.Turn, output *plan.Output, rows int) {
	spans, bytes := 0, int64(0)
	for i := range output.Chunks {
		if c := &output.Chunks[i]; c.Row < rows {
			spans++
			if c.Source >= 0 {
				bytes += c.Chunk.Len
			}
		}
	}
	t.Note(core.NoteSettleOutput, 1)
	t.Note(core.NoteSettleSpans, int64(spans))
	t.Note(core.NoteSettleBytes, bytes)
}
