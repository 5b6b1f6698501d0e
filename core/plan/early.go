package plan

import (
	"cmp"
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
	// chunkWeight is what a star holds in memory for a chunk that is not absorbed, beside its bytes.
	chunkWeight = 256
	// leastReach is a distance in slots that is cheap to fetch whatever the cache holds.
	leastReach = 256
	// StagedOverhead is what an object takes in the fetch cache beside its bytes.
	StagedOverhead = 384
	// leastPinned times Dials.SizeTrigger bytes of slots are not worth a round, however few streams wait.
	leastPinned = 32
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

// NeedsRowCount reports whether the metastore is large enough for Space.SpanRows to reach RowBudget.
func NeedsRowCount(s core.Space) bool { return s.MostRows > 0 && s.InUse/spanBytes >= RowBudget(s) }

// SlotWeight is what a slot counts towards Dials.BacklogBytes. It bounds the memory of the star, and
// the bytes that the rewrite of one batch stages.
func SlotWeight(d *core.Dials, footer format.Footer) (weight int64) {
	for i := range footer.Len() {
		if weight += chunkWeight; footer.Chunk(i).Len < SmallChunk(d) {
			weight += footer.Chunk(i).Len
		}
	}
	return weight
}

// WaitsForAgeCap reports whether records of a batch stay in their slots until the age cap,
// unless somebody ripens the marker. A marker that failed, or waits for a missing slot, has a
// date of its own.
func WaitsForAgeCap(d *core.Dials, b *format.BatchMarker, now core.Ms) bool {
	switch {
	case b.Parked || b.Missing != 0 || b.Attempts != 0:
		return false
	case b.Ready == Ready(d, b.Class, b.Birth, false):
		return b.Ready > now
	}
	return RipeByLinger(d, b, now) || b.Ready > now+d.GateRetry
}

// Backlog sums the batches of one chain that wait for their age cap.
type Backlog struct {
	From, Last string // keys of the first and the last marker
	Spans      int64  // in rows of one span; often too many, since a rewrite also takes the records of later batches
	MostSpans  int64  // the same, if each span has a row of its own
	Rows       int64  // span rows, of any number of spans; as often too many
	Epoch      uint64 // of the chain
	Staged     int64  // bytes that the slots of small chunks take in the fetch cache; see SlotsToSample
	Lingered   bool   // a batch is older than its linger
	Ended      bool   // the chain gets no further batch; see NeedsCheckpoint
	Cause      Cause  // ChooseEarly sets it

	sample slotSample // of the slots in Staged

	// Slots are deleted in order, so the first batch pins all later ones, even those that are rewritten.
	old         bool   // a batch is older than mayPinFor
	pinned      int64  // bytes of the slots from the first batch up to end
	end         uint64 // the slot after those that are counted
	smallChunks int64  // of the batches, at least
}

// Add counts the chain's next batch.
func (l *Backlog) Add(d *core.Dials, key string, b *format.BatchMarker, now core.Ms) {
	l.From, l.Last = cmp.Or(l.From, key), key
	l.Lingered = l.Lingered || now >= Ready(d, b.Class, b.Birth, true)
	l.old = l.old || now >= b.Birth+mayPinFor(d)
	var spans int64
	for i := range b.Slots {
		footer := b.Slots[i].Footer
		chunks := int64(chunkCount(footer))
		spans += chunks
		l.PinUpTo(d, b.Slots[i].Slot)
		l.pinned, l.end = l.pinned+footer.Off, b.Slots[i].Slot+1
		l.smallChunks += max(chunks-footer.Off/max(SmallChunk(d), 1), 0)
		if chunks > 1 && footer.Off < chunks*SmallChunk(d) {
			l.Staged += footer.Off + footer.Len + StagedOverhead
			if footer.Off >= LargeChunk(d) {
				l.sample.add(b.Slots[i])
			}
		}
	}
	// A marker does not say how many streams its batch has. If they are more than a star's rate
	// allows, the metastore's growth shows it: see Correct.
	rows := min(spans, int64(d.AbsorbRate)*int64(d.AbsorbAtMost)/1000)
	l.Spans += rows + (spans-rows)/spansPerRowCost
	l.MostSpans += spans
	l.Rows += rows
}

// NeedsCheckpoint reports whether the chain's head could get the backlog chosen. The caller then gives the
// chain's checkpoint to PinUpTo, and sets Ended.
func (l *Backlog) NeedsCheckpoint(d *core.Dials) bool { return l.old && !l.pinsBulk(d) }

// PinUpTo counts the slots between the last batch and a later slot. No marker has their sizes any more,
// so each counts as one chunk that is just large.
func (l *Backlog) PinUpTo(d *core.Dials, slot uint64) {
	if l.end > 0 && slot > l.end {
		l.pinned, l.end = l.pinned+int64(slot-l.end)*SmallChunk(d), slot
	}
}

// pinsBulk reports whether keeping the pinned slots costs more than a round that frees them. Each small
// chunk may need a rewrite of its own, which costs about as much as storing Dials.SizeTrigger bytes for a day.
func (l *Backlog) pinsBulk(d *core.Dials) bool {
	return l.old && l.pinned >= (int64(d.Limit(leastPinned))+l.smallChunks)*d.SizeTrigger
}

// fillsCache reports whether the backlog would soon outgrow the fetch cache.
func (l *Backlog) fillsCache(d *core.Dials) bool { return l.Lingered && l.Staged >= d.StagedBytes/4*3 }

// Correct takes each span for a row, if the metastore has grown by a quarter of its quota since the
// last round of rewrites.
func (l *Backlog) Correct(s core.Space, growth int64) {
	if growth >= s.Quota/4 {
		l.Spans = l.MostSpans
	}
}

// ChooseEarly returns the backlogs to rewrite before their age cap: the largest, until the rest
// is within the span budget, those that would soon outgrow the fetch cache, those that pin many bytes
// for few small chunks, those of chains that have ended, and those of chooseForMemory. No object has new
// records of two chains, so an ended chain would save no rewrite by waiting.
func ChooseEarly(d *core.Dials, s core.Space, backlogs []Backlog) (chosen []Backlog) {
	var spans int64
	for i := range backlogs {
		spans += backlogs[i].Spans
	}
	var rest []Backlog
	largestFirst := func(a, b Backlog) int { return cmp.Compare(b.Spans, a.Spans) }
	for _, l := range slices.SortedStableFunc(slices.Values(backlogs), largestFirst) {
		switch {
		case spans >= SpanBudget(s):
			l.Cause = CauseQuota
		case l.fillsCache(d):
			l.Cause = CauseStaging
		case l.pinsBulk(d):
			l.Cause = CauseBulk
		case l.old && l.Ended:
			l.Cause = CauseRestart
		default:
			rest = append(rest, l)
			continue
		}
		chosen, spans = append(chosen, l), spans-l.Spans
		s.SpanRows -= l.MostSpans
	}
	return append(chosen, chooseForMemory(s, rest)...)
}

// chooseForMemory returns the oldest backlogs, until the rest is within the row budget. After a restart
// a stream has rows in two chains, and its new records can join its last object only after the old ones.
//
// The markers give too few rows if a batch has more streams than Dials.AbsorbRate allows. The metastore's count shows
// those, but it includes the rows of a running round, and so counts only up to the spans that wait.
func chooseForMemory(s core.Space, backlogs []Backlog) (chosen []Backlog) {
	if s.MostRows == 0 {
		return nil
	}
	var rows, spans int64
	for i := range backlogs {
		rows, spans = rows+backlogs[i].Rows, spans+backlogs[i].MostSpans
	}
	counted := min(s.SpanRows, spans)
	rows = min(rows, s.InUse/spanBytes) // The spans of busy streams share rows, which no marker shows.
	for _, l := range slices.SortedStableFunc(slices.Values(backlogs), func(a, b Backlog) int { return cmp.Compare(a.Epoch, b.Epoch) }) {
		if max(rows, counted) >= RowBudget(s) && l.Lingered {
			l.Cause = CauseMemory
			chosen, rows, counted = append(chosen, l), rows-l.Rows, counted-l.MostSpans
		}
	}
	return chosen
}

// ChecksSpread reports whether a chunk is one of those at which a rewrite checks over how many
// slots the stream is spread: one chunk in Dials.SpreadSlots. The sequence numbers decide, so
// that the absorb and the rewrite agree without a stored counter.
func ChecksSpread(d *core.Dials, c *format.Chunk) bool {
	every := uint64(d.SpreadSlots) * uint64(c.Count)
	return every > 0 && c.First/every != c.End()/every
}

// LeastToCross is how many bytes a stream needs in a batch of many streams to be taken for one that has crossed the
// size trigger: 8 KiB. A stream with less in each batch is spread long before it has enough for an object.
func LeastToCross(d *core.Dials) int64 { return d.SizeTrigger / int64(2*d.SpreadSlots) }

// MayRipenForReader reports whether a batch of so many chunks is small enough to be ripened because a client
// reads one of its streams. That rewrites all its streams. The limit is 7,500, or 15 seconds of Dials.AbsorbRate.
func MayRipenForReader(d *core.Dials, chunks int64) bool {
	const seconds = 15
	return chunks <= seconds*int64(d.AbsorbRate)
}

// isSpread reports whether span rows name so many slots that they are slow to read, and lie
// within Candidates.Reach.
func isSpread(d *core.Dials, rows []RefRow, reach uint64) bool {
	slots, last := 0, uint64(0)
	for i := range rows {
		for k := range rows[i].Spans {
			if slot := rows[i].Spans[k].Slot; slots == 0 || slot != last {
				slots, last = slots+1, slot
			}
		}
	}
	return slots >= d.SpreadSlots && (reach == 0 || last-rows[0].Spans[0].Slot < max(reach, leastReach))
}
