package scrub

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Summary is what the rows of all parts say of the scrub.
type Summary struct {
	// Ended is when the last whole pass ended, by the part whose pass is oldest. It is 0 until each has made one.
	Ended core.Ms
	// Since is Ended, or before that when the first pass began. It is 0 if none has.
	Since core.Ms
	// RunningSince is when the oldest pass began that has not ended, or 0.
	RunningSince core.Ms

	Objects int64 // that the last whole pass has checked
	Bytes   int64 // that it has read

	Findings []format.Finding
	Unlisted int64
}

// Summarize sums up the rows of keys.ScrubRange.
func Summarize(rows []core.Row) (s Summary) {
	earliest := func(a, b core.Ms) core.Ms { return min(cmp.Or(a, b), cmp.Or(b, a)) }
	ended := 0
	for _, row := range rows {
		name, badKey := keys.ParseScrub(row.Key)
		p, badValue := format.DecodeScrubProgress(row.Val)
		if badKey != nil || badValue != nil {
			continue
		}
		s.Since = earliest(s.Since, cmp.Or(p.Last.Ended, p.Current.Began))
		if p.Last.Ended != 0 {
			ended++
		}
		if p.Running() {
			s.RunningSince = earliest(s.RunningSince, p.Current.Began)
		}
		if name != keys.ScrubBytes && name != keys.ScrubWatchers { // These meet the same objects as ScrubRefs.
			s.Objects += p.Last.Objects
		}
		s.Bytes, s.Unlisted = s.Bytes+p.Last.Bytes, s.Unlisted+p.Unlisted
		for _, f := range p.Findings {
			if !slices.ContainsFunc(s.Findings, func(known format.Finding) bool { return known.Object == f.Object }) {
				s.Findings = append(s.Findings, f)
			}
		}
	}
	if ended == keys.ScrubParts {
		s.Ended = s.Since
	}
	return s
}

// IsOverdue reports whether the next whole pass is late by a third of the interval: two days in production.
func (s *Summary) IsOverdue(d *core.Dials, now core.Ms) bool {
	return s.Since != 0 && now-s.Since > d.ScrubEvery*4/3
}

// IsStalled reports whether the scrub is overdue although a pass has run for a whole interval.
func (s *Summary) IsStalled(d *core.Dials, now core.Ms) bool {
	return s.IsOverdue(d, now) && s.RunningSince != 0 && now-s.RunningSince > d.ScrubEvery
}
