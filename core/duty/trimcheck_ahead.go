package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// trimAhead ends a trim-check whose cursor rewritten is held by a batch with missing or damaged
// slots. It deletes the rewritten slots behind such batches by the same rules, one gap between batch
// markers at a time (format.ChainTrim.Ahead). The cursors pass these slots again once the batch has
// gone, which deletes nothing.
type trimAhead struct {
	step  aheadStep
	after string // the last batch marker that was read
	from  uint64 // no gap begins below this slot
	end   uint64 // of the gap that was found
}

type aheadStep uint8

const (
	aheadChoosePass aheadStep = iota
	aheadAskFloor
	aheadDeleteSlots
	aheadRaiseTrimmed
	aheadFindGap
	aheadBeginGrace
	aheadComeBack
	aheadResolve
	aheadGiveUp
)

// isHeld reports whether a batch marker may wait for missing or damaged slots.
func isHeld(marker core.Row) bool {
	m, err := format.DecodeBatchMarker(marker.Val)
	return err != nil || m.Missing != 0
}

// run goes on with a trim-check, and returns its verdict.
func (a *trimAhead) run(t core.Turn, e *core.Env, due *Due, d *TrimCheck) core.Verdict {
	for {
		c := &d.cursors.Val.Ahead
		switch core.AtStep(&t, a.step) {
		case aheadChoosePass:
			switch a.from = max(c.Rewritten, d.rewritten); {
			case c.Trimmed >= c.Rewritten:
				a.step = aheadFindGap
			case t.Now >= c.RewrittenAt+e.Dials.ReadGrace:
				a.step = aheadAskFloor
			case c.RewrittenAt > t.Now+e.Dials.ReadGrace: // A wrong clock wrote the time: a whole grace begins now.
				a.from, a.end, a.step = c.Trimmed, c.Rewritten, aheadBeginGrace
			default:
				a.step = aheadComeBack
			}
		case aheadAskFloor:
			if covered, v := d.rangeBackedUp(t, e, *c); !covered {
				return v
			}
			a.step = aheadDeleteSlots
		case aheadDeleteSlots:
			if deleted, v := d.deletePage(t, e, due, *c); !deleted {
				return v
			}
			a.step = aheadRaiseTrimmed
		case aheadRaiseTrimmed:
			next := d.cursors
			next.Val.Ahead = d.afterPage(e, *c)
			rev, v := d.commit(t, func() core.Op { return core.Txn(core.If(d.cursors.Version), core.Put(next.Key, next.Val.Encode())) })
			if v != core.Done {
				return v
			}
			next.Rev = rev
			if d.cursors, a.step = next, aheadFindGap; next.Val.Ahead.Trimmed < next.Val.Ahead.Rewritten {
				a.step = aheadDeleteSlots
			}
		case aheadFindGap: // From the chain's first marker on, for markers may overlap.
			page, v := d.scan(t, func() core.Op {
				from, end := keys.ChainBatchesRange(due.Shard, due.Star, due.Epoch)
				return core.Scan(max(from, a.after), end, e.Dials.ScanPage)
			})
			if v != core.Done {
				return v
			}
			a.step = a.findGap(page, d.checkpoint)
		case aheadBeginGrace:
			return d.do(t, func() core.Op {
				next := d.cursors.Val
				next.Ahead = format.TrimRange{Trimmed: a.from, Rewritten: a.end, RewrittenAt: t.Now}
				return due.Resolve(core.If(d.cursors.Version), core.Put(d.cursors.Key, next.Encode()), armTrimCheck(e.Dials.GraceEnd(t.Now), due))
			})
		case aheadComeBack:
			return d.do(t, func() core.Op { return due.Resolve(armTrimCheck(c.RewrittenAt+e.Dials.ReadGrace, due)) })
		case aheadGiveUp: // Nothing would arm another trim-check once the marker is restored.
			d.why = "a batch marker of the chain does not decode: nova verify names it"
			return core.Broken
		case aheadResolve:
			return d.do(t, func() core.Op { return due.Resolve() })
		}
	}
}

// findGap looks through a page of batch markers for slots that none of them names, and returns the next
// step. A batch that is not held arms a trim-check when it is rewritten.
func (a *trimAhead) findGap(page *core.Reply, checkpoint uint64) aheadStep {
	a.end = checkpoint
	more := page.More
	for _, row := range page.Rows {
		marker, err := format.DecodeBatchMarker(row.Val)
		if err != nil {
			return aheadGiveUp
		}
		if first := marker.Slots[0].Slot; first > a.from || marker.Missing == 0 && marker.End() > a.from {
			a.end, more = min(a.end, first), false
			break
		}
		a.from, a.after = max(a.from, marker.End()), row.Key+"\x00"
	}
	switch {
	case more:
		return aheadFindGap
	case a.from < a.end:
		return aheadBeginGrace
	}
	return aheadResolve
}
