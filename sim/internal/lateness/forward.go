package lateness

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// debt is a marker that has to be brought forward.
type debt struct {
	finding
	state int64 // differs once a row has changed from which that follows
}

// debts has since when a loop could have known of each debt, by its own clock. It is never ranged over.
type debts map[debt]core.Ms

// renew is called at the end of each pass, with the debts that exist then. It returns those that had existed
// for some time when the pass began.
func (known *debts) renew(l *loop, current []debt, patience core.Ms) (missed []finding) {
	next := debts{}
	for _, d := range current {
		since, old := (*known)[d]
		if !old {
			since = l.proc.Clock()
		}
		next[d] = since
		if l.began >= since+patience {
			missed = append(missed, d.finding)
		}
	}
	*known = next
	return missed
}

// survey has the rules for the loop that ripens the batches of costly backlogs.
type survey struct {
	*loop
	debts   debts
	ripened map[uint64]int // in this round, by the epoch of each chain that has had a turn; never ranged over
	most    int            // of those
}

func (s *survey) begin() { s.ripened, s.most = map[uint64]int{}, 0 }

func (s *survey) replied(*sim.Effect, *core.Reply) {}

// sent requires that each chain of a round has its first turn before another has its second. The drain takes
// markers in the order in which they were ripened.
func (s *survey) sent(e *sim.Effect) {
	if e.Op.Kind == core.KTxn {
		due, _ := keys.ParseDue(e.Op.Txn[0].Version.Key) // The loop writes only batch markers.
		s.ripened[due.Epoch]++
		s.most = max(s.most, s.ripened[due.Epoch])
	}
	// Only a chain's first turn scans from the very key of a marker.
	if _, err := keys.ParseDue(e.Op.Key); err == nil && s.most > s.Dials.ScanPage {
		s.BreakLaw(law.Drains, "%s turns to %s only after it has ripened %d markers of another chain, and a turn has %d", s.proc.Name, e.Op.Key, s.most, s.Dials.ScanPage)
	}
}

// end allows a linger between two surveys.
func (s *survey) end() []finding {
	var current []debt
	for shard := range s.Dials.Shards {
		for markers := s.rows(keys.MarkersRange(keys.Denorm, shard)); len(markers) > 0; {
			due, _ := keys.ParseDue(markers[0].Key) // A foreign key has no chain.
			chain := s.rows(keys.ChainBatchesRange(shard, due.Star, due.Epoch))
			if d := s.debtOf(&due, chain); d.why != "" {
				current = append(current, d)
			}
			markers = markers[min(max(len(chain), 1), len(markers)):]
		}
	}
	return s.debts.renew(s.loop, current, s.Dials.Linger[core.Standard])
}

// debtOf says why a chain must be ripened, if all its batches wait for their age cap.
func (s *survey) debtOf(first *keys.Due, markers []core.Row) debt {
	d, now := &s.Dials, s.proc.Clock()
	head, _ := s.World.Meta.Lookup(keys.ChainHead(first.Star, first.Epoch))
	cursors, err := format.DecodeChainHead(head.Val)
	if err != nil {
		return debt{}
	}
	var rows, cached, cachedIfSmall, kept, smallChunks int64
	var lingered, old, mixed bool
	state, unmarked := head.Rev, int64(cursors.Checkpoint)-int64(first.Slot)
	for _, row := range markers {
		m, err := format.DecodeBatchMarker(row.Val)
		if err != nil || m.Parked || m.Missing != 0 || m.Attempts != 0 || m.Ready != m.Birth+d.AgeCap[m.Class] || m.Ready <= now {
			return debt{}
		}
		var spans int64
		for _, slot := range m.Slots {
			bytes, chunks := slot.Footer.Off, (slot.Footer.Len-format.FooterSize(0))/(format.FooterSize(1)-format.FooterSize(0))
			switch {
			case chunks <= 1 || bytes/chunks >= largeChunk(d):
			case bytes < readByRange(d):
				cached += bytes + slot.Footer.Len + cacheOverhead
			default:
				cached, cachedIfSmall = cached+slot.Footer.Len+cacheOverhead, cachedIfSmall+bytes
				mixed = mixed || s.hasLargeChunk(keys.Slot(first.Star, first.Epoch, slot.Slot), slot.Footer)
			}
			smallChunks += max(chunks-bytes/max(largeChunk(d), 1), 0)
			spans, kept, unmarked = spans+chunks, kept+bytes, unmarked-1
		}
		rows += (spans + 7) / 8 // At least: eight spans take as much as a row.
		lingered = lingered || now-m.Birth >= d.Linger[m.Class]
		old = old || now-m.Birth >= 6*d.GateRetry
		state += row.Rev
	}
	kept += max(unmarked, 0) * largeChunk(d)
	if !mixed { // Otherwise it depends on the auditor's sample how much of those slots counts.
		cached += cachedIfSmall
	}
	why := ""
	switch {
	case 200*rows >= s.Space().Quota/4:
		why = "the span rows of its chain fill a quarter of the quota, and no auditor ripens it"
	case lingered && 4*cached >= 3*d.StagedBytes:
		why = "the slots of its chain outgrow the cache, and no auditor ripens it"
	case old && kept >= (int64(d.Limit(32))+smallChunks)*d.SizeTrigger:
		why = "it keeps slots that cost more than their rewrite, and no auditor ripens it"
	case old && cursors.State >= format.ChainSwept:
		why = "its chain has ended, and no auditor ripens it"
	default:
		return debt{}
	}
	return debt{finding{markers[0].Version, why}, state}
}

// hasLargeChunk reports whether a copy of a slot has a chunk that the fetch cache would not hold.
func (s *survey) hasLargeChunk(key string, window format.FooterWindow) bool {
	for _, bucket := range s.World.Buckets() {
		slot := bucket.Lookup(key)
		if slot == nil || slot.Size() < window.Off+window.Len {
			continue
		}
		footer, _ := format.DecodeFooter(slot.Body.Read(window.Off, window.Len)) // A damaged one has no chunks.
		if slices.ContainsFunc(footer.Chunks(), func(c format.Chunk) bool { return c.Len >= readByRange(&s.Dials) }) {
			return true
		}
	}
	return false
}

// deadStars has the rule for the loop that ripens the settle markers of stars that are not registered.
type deadStars struct {
	*loop
	debts   debts
	atBegin []debt
}

func (w *deadStars) begin()                           { w.atBegin = w.current() }
func (w *deadStars) sent(*sim.Effect)                 {}
func (w *deadStars) replied(*sim.Effect, *core.Reply) {}

// end gives a star two polls, from the first pass that must have missed its registration.
func (w *deadStars) end() []finding {
	throughout := slices.DeleteFunc(w.current(), func(d debt) bool { return !slices.Contains(w.atBegin, d) })
	return w.debts.renew(w.loop, throughout, 2*w.Dials.PollEvery)
}

// current returns the settle markers of unswept chains without a star, unless they have failed or are due within a poll.
func (w *deadStars) current() (current []debt) {
	for shard := range w.Dials.Shards {
		for _, row := range w.rows(keys.MarkersRange(keys.Settle, shard)) {
			due, _ := keys.ParseDue(row.Key) // A foreign key has no chain.
			m, err := format.DecodeSettleMarker(row.Val)
			if err != nil || m.Attempts != 0 || due.At <= w.proc.Clock()+w.Dials.PollEvery || w.exists(keys.Star(due.Star)) {
				continue
			}
			head, _ := w.World.Meta.Lookup(keys.ChainHead(due.Star, due.Epoch))
			if chain, err := format.DecodeChainHead(head.Val); err == nil && chain.State < format.ChainSwept {
				why := "its star has not been registered for two polls, and no auditor ripens it"
				current = append(current, debt{finding{row.Version, why}, head.Rev + w.registrations[keys.Star(due.Star)]})
			}
		}
	}
	return current
}
