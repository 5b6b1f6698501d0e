package lateness

import (
	"cmp"
	"math"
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
	var chunks, rows, cached, held int64
	var lingered, old bool
	state := head.Rev
	for _, row := range markers {
		m, err := format.DecodeBatchMarker(row.Val)
		if err != nil || m.Parked || m.Missing != 0 || m.Attempts != 0 || m.Ready != m.Birth+d.AgeCap[m.Class] || m.Ready <= now {
			return debt{}
		}
		batch, readable := s.contentsOf(first, &m)
		if !readable {
			return debt{}
		}
		chunks, rows, cached = chunks+batch.chunks, rows+batch.rows, cached+batch.cached
		held = max(held, cmp.Or(m.Load.Streams, math.MaxInt64))
		lingered = lingered || now-m.Birth >= d.Linger[m.Class]
		old = old || now-m.Birth >= 6*d.GateRetry
		state += row.Rev
	}
	slots := int64(cursors.Checkpoint) - int64(first.Slot)
	why := ""
	switch {
	case 200*(rows+(chunks-rows)/8) >= s.Space().Quota/4: // Eight further spans take as much as a row.
		why = "the span rows of its chain fill a quarter of the quota, and no auditor ripens it"
	case lingered && 4*cached >= 3*d.StagedBytes:
		why = "the slots of its chain outgrow the cache, and no auditor ripens it"
	case old && slots >= int64(d.Limit(10))*max(min(rows, held), 1):
		why = "the slots of its chain have paid for a round of rewrites, and no auditor ripens it"
	case old && cursors.State >= format.ChainSwept:
		why = "its chain has ended, and no auditor ripens it"
	default:
		return debt{}
	}
	return debt{finding{markers[0].Version, why}, state}
}

// batchContents is what the slots of a batch hold, by their own footers.
type batchContents struct{ chunks, rows, cached int64 }

// contentsOf reports false if a footer is damaged or missing.
func (s *survey) contentsOf(chain *keys.Due, m *format.BatchMarker) (all batchContents, readable bool) {
	var busy int64
	byStream := map[uint64]int{} // chunks; never ranged over
	isCounted := m.Load.Rows > 0 // Otherwise the auditor takes each chunk for a row, and knows only their mean length.
	for _, slot := range m.Slots {
		footer := s.footerOf(keys.Slot(chain.Star, chain.Epoch, slot.Slot), slot.Footer)
		chunks := footer.Chunks()
		if len(chunks) == 0 && slot.Footer.Off > 0 {
			return all, false
		}
		small := slot.Footer.Off
		for _, c := range chunks {
			if !isCounted || byStream[c.Stream]%s.Dials.SpansPerRow == 0 {
				all.rows++
			}
			byStream[c.Stream]++
			if c.Len >= readByRange(&s.Dials) {
				small = slot.Footer.Off - c.Off - c.Len
			}
		}
		all.chunks += int64(len(chunks))
		looksSmall := slot.Footer.Off < int64(len(chunks))*readByRange(&s.Dials)
		if len(chunks) > 1 && small > 0 && (isCounted || looksSmall) {
			all.cached += small + slot.Footer.Len + cacheOverhead
			busy += bytesOf(busyChunksOf(&s.Dials, footer))
		}
	}
	if isCounted {
		all.cached -= min(busy, s.Dials.BusyBytes)
	}
	return all, true
}

// footerOf returns the first intact footer among the copies of a slot.
func (s *survey) footerOf(key string, window format.FooterWindow) format.Footer {
	for _, bucket := range s.World.Buckets() {
		if slot := bucket.Lookup(key); slot != nil && slot.Size() >= window.Off+window.Len {
			if footer, err := format.DecodeFooter(slot.Body.Read(window.Off, window.Len)); err == nil {
				return footer
			}
		}
	}
	return ""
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
