package law

import (
	"fmt"
	"math"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// RowWrite is what one transaction made of one row. Rev 0 means that the row is absent.
type RowWrite struct{ Was, Is core.Row }

// JudgeMarkers judges law 8 on the markers that one transaction wrote. Sent is when the
// transaction was sent, by the clock of its sender: only a host that sees both can ask.
// The changes must have been applied before.
//
//   - A marker that is armed, or arms itself anew, is due at a real date.
//   - A batch marker that was made ripe is not put back to its age cap.
//   - A marker is parked only after Dials.ParkAfter definite failures.
//   - An intent is condemned only after its grace.
func (j *Judge) JudgeMarkers(sent core.Ms, writes []RowWrite) {
	for i := range writes {
		w := &writes[i]
		if w.Is.Rev == 0 {
			continue
		}
		if q, key, err := keys.ParsePark(w.Is.Key); err == nil {
			if w.Was.Rev == 0 {
				j.judgeParking(q, key, &w.Is, writes)
			}
			continue
		}
		due, err := keys.ParseDue(w.Is.Key)
		switch {
		case err != nil:
		case due.Sched:
			j.judgeIntentDate(sent, &due, w, writes)
		case due.Queue == keys.Denorm:
			j.judgeRipened(w)
			j.judgeBatchDate(sent, w)
		case due.Queue == keys.Orphan:
			j.judgeCondemned(sent, w)
		case due.Queue == keys.Reap || due.Queue == keys.GC:
			j.judgeReapDate(sent, &due, w, writes)
		case w.Was.Rev == 0:
			j.judgeDate(sent, &due, w, writes)
		}
	}
}

// dateRange is from when to when a marker may be due.
type dateRange struct{ earliest, latest core.Ms }

// judgeDate judges the date of a marker that stands anew. A marker that failed, or that an
// operator put back, keeps the date that it was armed for, or comes later.
func (j *Judge) judgeDate(sent core.Ms, due *keys.Due, w *RowWrite, writes []RowWrite) {
	before, putBack := predecessor(due, writes)
	if attempts, err := markerAttempts(due.Queue, w.Is.Val); putBack || err != nil || attempts > 0 {
		return
	}
	dates, known := j.datesOf(sent, due, before)
	if !known {
		return
	}
	j.evaluated(8)
	if due.At < dates.earliest || due.At > dates.latest {
		j.transient = append(j.transient, Breach{8, w.Is.Key, fmt.Sprintf("the marker was written at %d, and is due %d ms later: it must be between %d and %d ms", sent, due.At-sent, dates.earliest-sent, dates.latest-sent)})
	}
}

// datesOf is when a marker may be due that is armed at a time. Before is the marker that
// went in the same transaction, or nil.
func (j *Judge) datesOf(sent core.Ms, due, before *keys.Due) (dates dateRange, known bool) {
	d := j.dials
	exactly := func(wait core.Ms) dateRange { return dateRange{sent + wait, sent + wait} }
	switch due.Queue {
	case keys.Teardown:
		switch {
		case before == nil:
			dates = exactly(0)
		case due.Final == before.Final:
			dates = exactly(d.GateRetry)
			dates.latest = max(dates.latest, j.endOfWaitForRound(sent, due.Stream))
		default:
			dates = exactly(d.Quiesce)
		}
	case keys.Settle: // The second sweep counts from the first, whose time another clock may have written.
		dates = dateRange{sent, sent + max(d.LiveHeadProbe, d.RequestLife+d.Skew)}
	case keys.TrimCheck:
		dates = dateRange{sent + d.ReadGrace, sent + d.ReadGrace + max(d.ReapBucket, d.Skew)}
		if before != nil {
			dates.earliest = sent
		}
	case keys.Retention:
		if _, kind := due.Retention(); kind == keys.ForGC {
			dates = dateRange{sent, sent + d.GCEvery}
			break
		}
		s := j.streams[due.Stream]
		if s == nil || !s.live() || s.desc.v.MaxAge == 0 {
			return dates, false
		}
		dates = dateRange{math.MinInt64, sent + s.desc.v.MaxAge + 2*d.Skew} // a record may be dated by the skew ahead of a clock that is ahead by the skew
		if len(s.refs) == 0 && plan.MaySleep(d, &s.desc.v) {
			dates.latest += plan.IdlePeriod(d)
		}
		if before != nil {
			dates.earliest = sent + 1
		}
	}
	if before != nil && before.At > sent { // It was dated too far ahead, and is dated anew.
		dates = dateRange{min(dates.earliest, sent), max(dates.latest, sent+d.Quiesce)}
	}
	return dates, true
}

// endOfWaitForRound is until when a teardown may sleep while it waits for a round of rewrites. The erasure
// delay and the age cap both count from the deletion, and no single sleep exceeds plan.BetweenRounds.
func (j *Judge) endOfWaitForRound(sent core.Ms, stream uint64) core.Ms {
	d, deleted := j.dials, sent
	if s := j.streams[stream]; s != nil && s.desc.ok() && s.desc.v.Deleted {
		deleted = min(sent, s.desc.v.DeletedAt)
	}
	wait := min(plan.ErasureDelay(d), max(d.AgeCap[core.Standard], d.AgeCap[core.Express]))
	return min(deleted+wait, sent+plan.BetweenRounds(d))
}

// predecessor is the marker of the same thing that the transaction deleted, or nil. PutBack
// says that the transaction took the marker from where it was parked.
func predecessor(due *keys.Due, writes []RowWrite) (before *keys.Due, putBack bool) {
	for i := range writes {
		if writes[i].Is.Rev != 0 {
			continue
		}
		key := writes[i].Was.Key
		if _, parked, err := keys.ParsePark(key); err == nil {
			putBack = putBack || parked == due.Key()
			continue
		}
		x, err := keys.ParseDue(key)
		if err == nil && x.Queue == due.Queue && !x.Sched && x.Stream == due.Stream && x.Star == due.Star && x.Epoch == due.Epoch && x.Object == due.Object {
			before = &x
		}
	}
	return before, putBack
}

// markerAttempts is how often a teardown, retention, trim-check or settle marker has failed.
func markerAttempts(q keys.Queue, val string) (format.Attempts, error) {
	switch q {
	case keys.Teardown:
		m, err := format.DecodeTeardownMarker(val)
		return m.Attempts, err
	case keys.Retention:
		m, err := format.DecodeRetentionMarker(val)
		return m.Attempts, err
	case keys.TrimCheck:
		m, err := format.DecodeTrimCheckMarker(val)
		return m.Attempts, err
	}
	m, err := format.DecodeSettleMarker(val)
	return m.Attempts, err
}
