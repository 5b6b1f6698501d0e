package status

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// absorbedWithin is how long after a slot its batch marker is written, at most.
const absorbedWithin = core.Ms(60_000)

// remainsInSlots notes the end of the slots that may have dead records. It returns the time by which those
// slots are rewritten, or 0 if they all are.
func (o *Overview) remainsInSlots(ctx context.Context, f *forecast, dead deadRecords) (rewritten core.Ms, err error) {
	order, chains, err := o.chains(ctx, rangeFrom(keys.ChainsRange()), rangeEnd(keys.ChainsRange()))
	if err != nil {
		return 0, err
	}
	var failed failures
	for _, id := range order {
		c := chains[id]
		if c.consts.Birth > dead.writtenBy {
			continue
		}
		if c.head.State == format.ChainSwept && f.Now > c.head.SweptAt+2*o.Dials.RequestLife {
			f.deletes(keys.Settle, c.head.SweptAt+o.Dials.InProduction().KeepDropped)
			f.delay("server %s has left shared objects past the end of its write-ahead log, and those are kept longer: see %s", id.star, o.Spell.Command("nova lost ls --dropped"))
		}
		s := newSlotSearch(ctx, o, id, c, dead, f.Now)
		if !s.mayHaveFrom(ctx, c.trim.Trimmed) {
			continue
		}
		if err := o.failuresAtChain(ctx, &failed, keys.TrimCheck, id); err != nil {
			return 0, err
		}
		by, err := s.forecast(ctx, f, &failed)
		if err != nil {
			return 0, err
		}
		if s.unreadable {
			f.delay("shared objects of server %s cannot be read, so they count as having those bytes: see %s", id.star, o.Spell.Command("nova status"))
		}
		rewritten = max(rewritten, by)
	}
	f.Stalls = append(f.Stalls, failed.lines()...)
	return rewritten, nil
}

// forecast notes when the chain's trim-check has deleted the slots, which it does in order and in rounds. It returns
// what rewrittenBy does.
func (s *slotSearch) forecast(ctx context.Context, f *forecast, failed *failures) (core.Ms, error) {
	trim := s.chain.trim
	begun := trim.RewrittenAt == format.DeletionBegun
	endOfRound := func() core.Ms {
		if !begun {
			return f.round(trim.RewrittenAt)
		}
		f.overdue(keys.TrimCheck)
		return f.note(f.Begun())
	}
	if !s.mayHaveFrom(ctx, trim.Rewritten) {
		endOfRound()
		return 0, nil
	}
	rewritten, err := s.rewrittenBy(ctx, f, failed)
	switch {
	case err != nil:
		return 0, err
	case rewritten != 0: // A round for earlier slots may begin just before the rewrite.
		f.round(f.round(rewritten))
	case trim.Trimmed < trim.Rewritten:
		f.round(endOfRound())
	default:
		due, err := s.nextTrimCheck(ctx)
		f.round(f.finishes(keys.TrimCheck, due))
		return 0, err
	}
	return rewritten, nil
}

// rewrittenBy returns the time by which the slots with the records, and those before them, are rewritten, or 0 if they are.
func (s *slotSearch) rewrittenBy(ctx context.Context, f *forecast, failed *failures) (core.Ms, error) {
	var ready core.Ms
	absorbedBy := s.arrivedBy + absorbedWithin
	if s.mayHaveFrom(ctx, s.chain.head.Checkpoint) {
		ready = max(absorbedBy, f.Now) + f.dials.AgeCap[s.chain.consts.Class]
	}
	from, end := keys.ChainBatchesRange(s.shard(), s.id.star, s.id.epoch)
	_, err := s.Rows(ctx, 0, from, end, func(r core.Row) error {
		// nova verify reports a damaged marker.
		m, _ := format.DecodeBatchMarker(r.Val)
		due, _ := keys.ParseDue(r.Key)
		if (s.exact || m.Birth > absorbedBy) && !s.mayHaveFrom(ctx, due.Slot) {
			return errEnough
		}
		if m.Parked || m.Missing != 0 {
			f.Stalls = slices.Compact(append(f.Stalls, "shared objects of that time cannot be compacted: see "+
				s.Spell.Command("nova lost ls")+" and "+s.Spell.Command("nova parked ls")))
		} else {
			failed.note(due, r)
		}
		ready = max(ready, m.Ready)
		return nil
	})
	if unlessEnough(err) != nil || ready == 0 {
		return 0, unlessEnough(err)
	}
	if ready > f.Now {
		f.delay("shared objects that may have those bytes, or earlier ones, wait for compaction. It can come sooner, and --denorm-age-cap limits the wait")
	}
	return f.finishes(keys.Denorm, ready), nil
}

// nextTrimCheck returns the date of the chain's first trim-check marker, or 0 if it has none.
func (s *slotSearch) nextTrimCheck(ctx context.Context) (at core.Ms, err error) {
	from, end := keys.MarkersRange(keys.TrimCheck, s.shard())
	_, err = s.Rows(ctx, 0, from, end, func(r core.Row) error {
		due, err := keys.ParseDue(r.Key)
		if err != nil || s.id != (chainID{due.Star, due.Epoch}) {
			return nil
		}
		at = due.At
		return errEnough
	})
	return at, unlessEnough(err)
}
