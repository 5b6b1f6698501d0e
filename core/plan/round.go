package plan

import (
	"cmp"
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
)

const (
	// spanBytes is what a span row with one span takes in etcd.
	spanBytes = 200
	// spansPerRowCost is how many further spans of a row fill etcd as much as the row. They have a
	// quarter of its bytes, and need neither a writer record's history nor a tombstone.
	spansPerRowCost = 8
	// slotsPerRewrite is how many slots pay for the rewrite of one stream. Each takes one PUT.
	slotsPerRewrite = 10
)

// SpanBudget is how many spans may wait for their age cap in the whole cluster. The budget
// shrinks as other rows and history fill the metastore, but never to nothing: every rewrite
// writes rows too.
func SpanBudget(s core.Space) int64 {
	share := int64(4)
	switch {
	case s.Reaches(core.RefuseAppends):
		share = 64
	case s.Reaches(core.RefuseAppends - 8):
		share = 16
	case s.Reaches(core.RefuseAppends - 15):
		share = 8
	case s.Reaches(core.RewriteSooner):
		share = 6
	}
	return max(s.Quota/share/spanBytes, 1)
}

// RowBudget is how many span rows may wait for their age cap in a metastore with Space.MostRows: a third
// of those. It is more if that would be a small part of the metastore. Each rewrite leaves a reap-check for two undo
// windows, so with a long window, more frequent rounds would add more rows than they free.
func RowBudget(s core.Space) int64 { return max(s.MostRows/3, s.InUse/4/spanBytes) }

// Backlog sums the batches of one chain that wait for their age cap. The sums are often too high, since a
// rewrite also takes the records of later batches.
type Backlog struct {
	From, Last string // keys of the first and the last marker that a round takes
	Cause      Cause  // ChooseRounds sets it

	beforeLast string // key of that marker, or ""
	end        uint64 // the slot after the last batch

	chunks   int64
	rows     int64
	staged   int64  // bytes in the fetch cache
	streams  int64  // the most that the star has had in memory
	first    uint64 // slot
	slots    int64  // that the chain has written from the first on, even if they are rewritten
	lingered bool   // a batch is older than its linger
	old      bool   // a batch is older than leastRoundAge
	young    bool   // the last batch may be half absorbed
	ended    bool   // the chain gets no further batch
}

// Add counts the chain's next batch.
func (l *Backlog) Add(d *core.Dials, key string, b *format.BatchMarker, now core.Ms) {
	if l.From == "" {
		l.From, l.first = key, b.Slots[0].Slot
	}
	l.beforeLast, l.Last, l.end, l.young = l.Last, key, b.End(), now < b.Birth+d.AbsorbAtMost
	l.lingered = l.lingered || now >= Ready(d, b.Class, b.Birth, true)
	l.old = l.old || now >= b.Birth+leastRoundAge(d)
	var most format.BatchLoad // for a batch that was not counted
	for _, slot := range b.Slots {
		chunks := int64(chunkCount(slot.Footer))
		most.Rows += chunks
		if chunks > 1 && slot.Footer.Off < chunks*LargeChunk(d) {
			most.Staged += slot.Footer.Off + slot.Footer.Len + StagedOverhead
		}
	}
	load := cmp.Or(b.Load, most)
	l.chunks, l.rows, l.staged = l.chunks+most.Rows, l.rows+load.Rows, l.staged+QuietSize(d, load.Staged, load.Busy)
	l.streams = max(l.streams, cmp.Or(load.Streams, math.MaxInt64))
}

// NeedsHead reports whether the chain's head could get the backlog chosen, or change its round. The caller then gives it to AddHead.
func (l *Backlog) NeedsHead() bool { return l.old || (l.young && l.beforeLast != "") }

// AddHead takes from the chain's head how many slots it has written, and whether it has ended. A round leaves out
// a last batch that is half absorbed, since its other streams would be rewritten a second time.
func (l *Backlog) AddHead(head *format.ChainHead) {
	if head.State == format.ChainOpen && head.Checkpoint < l.end {
		l.Last = cmp.Or(l.beforeLast, l.Last)
	}
	l.slots, l.ended = int64(max(head.Checkpoint, l.first)-l.first), head.State >= format.ChainSwept
}

// spans is how much of the metastore the backlog fills, in rows of one span.
func (l *Backlog) spans() int64 { return l.rows + max(l.chunks-l.rows, 0)/spansPerRowCost }

// isPaidFor reports whether a round would add at most a tenth to the PUTs of the slots that it frees. It rewrites each
// stream once, and each of those has a row and was in the star's memory.
func (l *Backlog) isPaidFor(d *core.Dials) bool {
	return l.slots >= int64(d.Limit(slotsPerRewrite))*max(min(l.streams, l.rows), 1)
}

// ChooseRounds returns the backlogs to rewrite before their age cap.
//
// A round begins once the oldest batch is leastRoundAge old, and the round is paid for or the chain has ended. No
// object has new records of two chains, so an ended chain would save no rewrite by waiting.
//
// A round also begins when the room is full. Each chain has the fetch cache to itself. All share the metastore, in which
// the largest backlogs make room until the rest is within the budgets.
func ChooseRounds(d *core.Dials, s core.Space, backlogs []Backlog) (chosen []Backlog) {
	var spans, rows int64
	for i := range backlogs {
		spans, rows = spans+backlogs[i].spans(), rows+backlogs[i].rows
	}
	largestFirst := func(a, b Backlog) int { return cmp.Compare(b.spans(), a.spans()) }
	for _, l := range slices.SortedStableFunc(slices.Values(backlogs), largestFirst) {
		switch {
		case l.old && l.ended:
			l.Cause = CauseRestart
		case l.old && l.isPaidFor(d):
			l.Cause = CauseSlots
		case spans >= SpanBudget(s):
			l.Cause = CauseQuota
		case l.lingered && s.MostRows > 0 && rows >= RowBudget(s):
			l.Cause = CauseMemory
		case l.lingered && l.staged >= d.StagedBytes/4*3:
			l.Cause = CauseStaging
		default:
			continue
		}
		chosen, spans, rows = append(chosen, l), spans-l.spans(), rows-l.rows
	}
	return chosen
}
