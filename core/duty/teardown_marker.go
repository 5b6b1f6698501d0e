package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// markerSearch finds the date of a deleted stream's retention marker, which no row holds.
//
// The marker is usually due as the stream's first ref expires. A rewrite merges that ref with later ones,
// and leaves the marker as it is. Then the search reads the queue, from the expiry of the stream's
// first record. It misses a marker that a pass has dated by a page of span rows, since the refs do not
// say where that page ended. A marker that it misses goes at its date, at most one policy later.
type markerSearch struct {
	task
	date      core.Ms // the best guess so far; 0: the stream has no ref, or no policy
	from, end string  // the keys that are still to be read
	pagesLeft int
}

// markerSearchPages bounds the search for a marker that is elsewhere, as after a change of policy.
const markerSearchPages = 8

func newMarkerSearch(d *core.Dials, due *Due, first *format.Ref, maxAge, now core.Ms) markerSearch {
	if maxAge == 0 {
		return markerSearch{}
	}
	s := markerSearch{date: plan.NextExpiry(first, d.RetentionWait(maxAge))}
	if len(first.Entries) == 0 {
		return s
	}
	if earliest := first.Entries[0].Oldest + d.RetentionWait(maxAge); now < earliest && earliest < s.date {
		s.from = keys.DueRetention(due.Shard, earliest, 0)
		s.end = keys.DueRetention(due.Shard, min(s.date, earliest+d.RequestLife), 0)
		s.pagesLeft = markerSearchPages
	}
	return s
}

func (s *markerSearch) run(t core.Turn, e *core.Env, stream uint64) core.Verdict {
	for ; s.pagesLeft > 0; s.pagesLeft-- {
		page, v := s.scan(t, func() core.Op { return core.Scan(s.from, s.end, e.Dials.ScanPage) })
		if v != core.Done {
			return v
		}
		for _, row := range page.Rows {
			if marker, err := keys.ParseDue(row.Key); err == nil && marker.Stream == stream {
				s.date = marker.At
				return core.Done
			}
			s.from = row.Key + "\x00"
		}
		if !page.More {
			break
		}
	}
	return core.Done
}
