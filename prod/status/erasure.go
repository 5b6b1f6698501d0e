package status

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/auditor"
	"nova/prod/pressure/erasure"
	"nova/prod/restore"
)

// outlook is what deletion depends on, with the holds by name.
type outlook struct {
	erasure.Outlook
	dials core.Dials // of the auditors
	holds []restore.Held
}

// with returns the outlook for bytes that need some duties.
func (o outlook) with(pauses []auditor.Pause, duties ...string) *outlook {
	for _, p := range pauses {
		if slices.Contains(duties, p.Duty) {
			o.PausedUntil = max(o.PausedUntil, p.Until)
		}
	}
	return &o
}

// estimateGarbage turns the dates of the garbage's markers into the times at which it is gone.
func (s *Status) estimateGarbage(all outlook) {
	for i := range s.Space.Garbage {
		g, rounds := &s.Space.Garbage[i], 0
		if g.Duty == keys.TrimCheck.String() && g.Last-g.First >= all.Window {
			g.Last, rounds = g.Last-all.Window, 1
		}
		own := all.with(s.Pauses, g.Duty)
		e := own.Gone(g.Last, rounds)
		g.First, g.Last = max(g.First, own.HeldUntil, own.PausedUntil), e.At
		for _, delay := range e.Delays {
			if !slices.Contains(s.Delays, delay) {
				s.Delays = append(s.Delays, delay)
			}
		}
	}
	if disk := s.Usage.Disk; disk.Lacks(disk.ReserveBytes, disk.ReserveInodes) {
		s.Reasons = append(s.Reasons, "the disk is full. "+all.with(s.Pauses, keys.Denorm.String(), keys.TrimCheck.String()).ForFullDisk())
	}
}

// readOutlook returns the outlook for any dead bytes.
func (o *Overview) readOutlook(ctx context.Context) (*outlook, error) {
	_, all, err := o.backups(ctx)
	if err != nil {
		return nil, err
	}
	_, auditors, err := o.nodes(ctx)
	if err != nil {
		return nil, err
	}
	if len(auditors) == 0 {
		all.Stalls = append(all.Stalls, "no auditor runs, so nothing is deleted")
	}
	pauses, err := auditor.Pauses(ctx, o.Metadata)
	return all.with(pauses, keys.Teardown.String(), keys.Denorm.String(), keys.TrimCheck.String(), keys.Reap.String()), err
}

func (o *Overview) tellDelays(e *Explanation, all *outlook, gone erasure.Estimate) {
	lines := slices.Clone(gone.Delays)
	if !gone.Begun {
		for _, h := range all.holds {
			lines = append(lines, o.holdLine(h))
		}
	}
	for _, line := range lines {
		if !slices.Contains(e.Facts, Fact{Text: line}) {
			e.tell(0, "%s", line)
		}
	}
}

// tellDelayed corrects the time at which an object goes by its markers.
func (o *Overview) tellDelayed(ctx context.Context, e *Explanation) error {
	if e.Life == nil || e.Life.Lives[0].To <= 0 || e.Life.Object != e.Name {
		return nil
	}
	all, err := o.readOutlook(ctx)
	if err != nil {
		return err
	}
	due := core.Ms(e.Life.Lives[0].To)
	gone := all.Gone(due, 0)
	if gone.Stalled || max(all.HeldUntil, all.PausedUntil) > due {
		e.State += ", but it is delayed " + gone.Until()
		e.goes(gone.At)
	}
	o.tellDelays(e, all, gone)
	return nil
}

// deadRecords says where the bytes of some dead records may be.
type deadRecords struct {
	writtenBy core.Ms                  // no later slot has them
	isIn      func(*keys.Settled) bool // an object may have them
	refsUntil core.Ms                  // 0: no ref names them any more
}

// tellRemains says until when bytes of dead records may remain. It returns that in words, or "" if no row
// watches an object that may have them, and no bucket keeps old versions.
func (o *Overview) tellRemains(ctx context.Context, e *Explanation, dead deadRecords) (string, error) {
	all, err := o.readOutlook(ctx)
	if err != nil {
		return "", err
	}
	var last erasure.Estimate
	stalled := false
	note := func(gone erasure.Estimate) {
		stalled = stalled || gone.Stalled
		if gone.At > last.At {
			last = gone
		}
	}
	if dead.refsUntil != 0 {
		note(all.Gone(max(dead.refsUntil, all.Now)+2*all.Window, 0))
	}
	if err := o.remainsInSlots(ctx, all, dead.writtenBy, note); err != nil {
		return "", err
	}
	if err := o.remainsInObjects(ctx, all, dead.isIn, note); err != nil {
		return "", err
	}
	versions, err := o.oldVersions(ctx)
	switch {
	case err != nil, last.At == 0 && versions == "":
		return "", err
	case last.At == 0:
		e.tell(0, "none of the cluster's objects has those bytes. Nova deletes no version: the bucket's lifecycle rule must expire them")
		return "bytes may remain " + versions, nil
	case versions != "":
		versions = ", and then " + versions
	}
	last.Stalled, last.Delays = stalled || len(all.Stalls) > 0, slices.Concat(last.Delays, all.Stalls)
	e.tell(last.At, "the last slot or object that may have those bytes is deleted")
	o.tellDelays(e, all, last)
	return "bytes may remain " + last.Until() + versions, nil
}

// remainsInObjects estimates the end of each such settled object that a marker watches.
func (o *Overview) remainsInObjects(ctx context.Context, all *outlook, isIn func(*keys.Settled) bool, note func(erasure.Estimate)) error {
	var failed failures
	if err := o.failuresAtObjects(ctx, &failed, isIn); err != nil {
		return err
	}
	all.Stalls = append(all.Stalls, failed.lines()...)
	visit := func(r core.Row) error {
		_, marker, notParked := keys.ParsePark(r.Key)
		if notParked != nil {
			marker = r.Key
		}
		due, _ := keys.ParseDue(marker) // nova verify reports damaged rows.
		if object, err := keys.ParseSettled(due.Object); err != nil || !isIn(&object) {
			return nil
		}
		at, _ := o.ripe(&due, r)
		if notParked == nil {
			all.Stalls = append(all.Stalls, "the duty "+due.Queue.String()+" has failed at one of its objects: see "+
				o.Spell.Command("nova status"))
			all.Stalls = slices.Compact(all.Stalls)
		}
		if m, _ := format.DecodeReapMarker(r.Val); due.Queue == keys.GC {
			at = max(at, all.Now) + 2*all.Window
		} else if !m.Confirmed {
			at = max(at, all.Now) + all.Window
		}
		note(all.Gone(at, 0))
		return nil
	}
	for _, q := range []keys.Queue{keys.Orphan, keys.GC, keys.Reap} { // in the order in which they pass an object on
		for shard := range o.Dials.Shards {
			from, end := keys.MarkersRange(q, shard)
			if _, err := o.Rows(ctx, 0, from, end, visit); err != nil {
				return err
			}
		}
	}
	from, end := keys.ParkRange()
	_, err := o.Rows(ctx, 0, from, end, visit)
	return err
}

// absorbedWithin is how long after a slot its batch marker is written, at most.
const absorbedWithin = core.Ms(60_000)

// remainsInSlots estimates the end of each chain's slots from before a time. No row says whose records a rewritten slot has.
func (o *Overview) remainsInSlots(ctx context.Context, all *outlook, writtenBy core.Ms, note func(erasure.Estimate)) error {
	order, chains, err := o.chains(ctx, rangeFrom(keys.ChainsRange()), rangeEnd(keys.ChainsRange()))
	if err != nil {
		return err
	}
	var failed failures
	for _, id := range order {
		c := chains[id]
		isOld := func(slot uint64) bool { return o.mayPrecede(ctx, id, c, slot, writtenBy) }
		if c.consts.Birth > writtenBy {
			continue
		}
		if c.head.State == format.ChainSwept && all.Now > c.head.SweptAt+2*o.Dials.RequestLife { // It keeps slots behind its cut.
			note(all.Gone(c.head.SweptAt+o.Dials.InProduction().KeepDropped, 0))
		}
		if !isOld(c.trim.Trimmed) {
			continue
		}
		if err := o.failuresAtChain(ctx, &failed, keys.TrimCheck, id); err != nil {
			return err
		}
		begun := c.trim.RewrittenAt == format.DeletionBegun
		switch {
		case c.trim.Trimmed == c.trim.Rewritten:
			note(all.Slots(all.Now))
		case !isOld(c.trim.Rewritten) && begun:
			note(all.Begun())
			continue
		case !isOld(c.trim.Rewritten):
			note(all.Gone(c.trim.RewrittenAt+all.Window, 0))
			continue
		case begun: // The next round follows at once.
			note(all.Gone(max(all.Now, all.PausedUntil)+all.Window, 0))
		default:
			note(all.Gone(c.trim.RewrittenAt+all.Window, 1))
		}
		from, end := keys.ChainBatchesRange(keys.ShardOfChain(id.star, id.epoch, o.Dials.Shards), id.star, id.epoch)
		_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
			m, _ := format.DecodeBatchMarker(r.Val) // nova verify reports a damaged one.
			if m.Birth > writtenBy+absorbedWithin {
				return errEnough
			}
			if m.Parked || m.Missing != 0 {
				all.Stalls = slices.Compact(append(all.Stalls, "slots of that time cannot be rewritten: see "+
					o.Spell.Command("nova lost ls")+" and "+o.Spell.Command("nova parked ls")))
			} else if due, err := keys.ParseDue(r.Key); err == nil {
				failed.note(due, r)
			}
			note(all.Slots(m.Ready))
			return nil
		})
		if unlessEnough(err) != nil {
			return err
		}
	}
	all.Stalls = append(all.Stalls, failed.lines()...)
	return nil
}

// mayPrecede reports whether a slot that is not deleted may exist, and be from before a time.
func (o *Overview) mayPrecede(ctx context.Context, id chainID, c *chain, slot uint64, at core.Ms) bool {
	if c.head.State != format.ChainOpen {
		return slot < c.head.Cut // A copy of the bucket has later dates, and its restore has cut every chain.
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	for _, name := range c.consts.Stores {
		if store := o.stores[name]; store != nil {
			if written, err := store.Written(ctx, keys.Slot(id.star, id.epoch, slot)); err == nil {
				return written <= at+o.Dials.RequestLife
			}
		}
	}
	return slot < c.head.Checkpoint
}
