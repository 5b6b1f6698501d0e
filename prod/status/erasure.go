package status

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/pressure/erasure"
	"nova/prod/restore"
)

// outlook is what deletion depends on, with the holds by name.
type outlook struct {
	erasure.Outlook
	dials  core.Dials // of the auditors
	holds  []restore.Held
	pauses []auditor.Pause // of all duties, also those that only some bytes need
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
	all.pauses, err = auditor.Pauses(ctx, o.Metadata)
	return all.with(all.pauses, keys.Teardown.String(), keys.Denorm.String(), keys.TrimCheck.String(), keys.Reap.String()), err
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
	dropsRefs keys.Queue               // the duty that is due then
	landsBy   core.Ms                  // until then a slot that has them may still be written; 0: none may
}

// tellRemains says until when bytes of dead records may remain. It returns that in words, or "" if no row
// watches an object that may have them, and no bucket keeps old versions.
func (o *Overview) tellRemains(ctx context.Context, e *Explanation, dead deadRecords) (string, error) {
	all, err := o.readOutlook(ctx)
	if err != nil {
		return "", err
	}
	f := newForecast(all)
	rewritten, err := o.remainsInSlots(ctx, f, dead)
	if err != nil {
		return "", err
	}
	if dead.landsBy > all.Now {
		f.note(erasure.Estimate{At: dead.landsBy})
	}
	if dead.refsUntil != 0 {
		due := dead.refsUntil
		if rewritten != 0 { // The duty that drops the refs waits for the rewrite, and sleeps meanwhile.
			due = max(due, rewritten+max(o.Dials.GateRetry, plan.BetweenRounds(&o.Dials)))
		}
		if dead.dropsRefs == keys.Retention { // If live records share the object, the duty gc replaces it.
			due = f.begins(keys.GC, due)
		}
		f.losesRef(f.finishes(dead.dropsRefs, due))
	}
	if err := o.remainsInObjects(ctx, f, dead.isIn); err != nil {
		return "", err
	}
	last := f.last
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
	last.Stalled, last.Delays = last.Stalled || len(all.Stalls) > 0, slices.Concat(last.Delays, all.Stalls)
	e.tell(last.At, "the last object that may have those bytes is deleted")
	o.tellDelays(e, all, last)
	return "bytes may remain " + last.Until() + versions, nil
}

// remainsInObjects estimates the end of each such settled object that a marker watches.
func (o *Overview) remainsInObjects(ctx context.Context, f *forecast, isIn func(*keys.Settled) bool) error {
	all := f.outlook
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
			all.Stalls = append(all.Stalls, "the background job "+due.Queue.String()+" has failed at one of its objects: see "+
				o.Spell.Command("nova status"))
			all.Stalls = slices.Compact(all.Stalls)
		}
		if due.Queue == keys.Orphan {
			f.delay("an auditor was compacting those records, and its new object waits for the background job orphan")
		}
		switch m, _ := format.DecodeReapMarker(r.Val); {
		case due.Queue == keys.GC:
			f.losesRef(f.finishes(keys.GC, at))
		case !m.Confirmed:
			f.deletes(due.Queue, f.finishes(due.Queue, at)+f.Window)
		default:
			f.deletes(due.Queue, at)
		}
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

// nextTrim returns the date of the marker that drops the refs of a stream's trimmed records. That is the oldest ripe
// one, if the duty has left any.
func (o *Overview) nextTrim(ctx context.Context, stream uint64) (core.Ms, error) {
	now, bucket, of := cluster.WallClock(), o.Dials.TrimBucket, keys.TrimOf(stream)
	at := (now/bucket + 1) * bucket
	from, end := keys.RipeMarkersRange(keys.Retention, keys.ShardOfStream(of, o.Dials.Shards), now)
	_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
		due, err := keys.ParseDue(r.Key)
		if err != nil || due.Stream != of {
			return nil
		}
		at = due.At
		return errEnough
	})
	return at, unlessEnough(err)
}
