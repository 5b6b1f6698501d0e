package witness

import (
	"errors"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// objectSearch finds a time such that no stream that was deleted before it has a settled object.
//
// Every such object has a watcher. While a ref names it, its stream has a tombstone, whose teardown marker says
// when the stream was deleted. Afterwards a marker names the object, but no row has that time any more. So a look
// chooses a candidate: a time before every tombstone. It notes which streams without a row still have watched
// objects. Once a later look finds no object of those streams, the candidate holds. Streams that are deleted
// meanwhile wait for the next candidate, so the time advances however often clients delete.
type objectSearch struct {
	goneBefore core.Ms // the last candidate that holds
	candidate  core.Ms
	awaited    []uint64 // the streams that the candidate waits for, ascending; immutable

	look objectLook
}

// objectLook is what one look has read.
type objectLook struct {
	step     objectStep
	rows     snapshot
	calls    fanout.Calls
	earliest core.Ms  // the next candidate
	watched  []uint64 // the streams of the watched objects that are left to look up; immutable
	absent   []uint64 // those that have no row; immutable
}

type objectStep uint8

const (
	objectsBegin objectStep = iota
	objectsReadWatchers
	objectsReadStreams
)

// run makes one look. Every deletion before latest must have happened by now.
func (s *objectSearch) run(t core.Turn, e *core.Env, latest core.Ms) core.Verdict {
	v := s.search(t, &e.Dials, latest)
	if v != core.Working {
		s.look = objectLook{}
	}
	return v
}

func (s *objectSearch) search(t core.Turn, d *core.Dials, latest core.Ms) core.Verdict {
	for l := &s.look; ; {
		switch core.AtStep(&t, l.step) {
		case objectsBegin:
			l.rows.ranges, l.earliest, l.step = watcherRanges(d), latest, objectsReadWatchers
		case objectsReadWatchers:
			rows, v := l.rows.next(t, d)
			if v != core.Done {
				return v
			}
			if !l.takeWatchers(rows) {
				return core.Broken
			}
			if !l.rows.ended() {
				continue
			}
			l.watched, l.step = slices.Compact(slices.Sorted(slices.Values(l.watched))), objectsReadStreams
			s.await(s.candidate, both(s.awaited, l.watched))
			if len(s.awaited) > 0 {
				return core.Done
			}
		case objectsReadStreams:
			if len(l.watched) == 0 {
				s.await(l.earliest, l.absent)
				return core.Done
			}
			ids := l.watched[:min(len(l.watched), d.Limit(pageRows))]
			replies, v := l.calls.All(t, len(ids), func(i int) core.Op { return core.Get(keys.Stream(ids[i])) })
			if v != core.Done {
				return v
			}
			absent := slices.Clip(l.absent)
			for i := range replies {
				if replies[i].Outcome == core.Absent {
					absent = append(absent, ids[i])
				}
			}
			l.watched, l.absent = l.watched[len(ids):], absent
		}
	}
}

// await lets a candidate wait for the objects of some streams. Without streams it holds.
func (s *objectSearch) await(candidate core.Ms, streams []uint64) {
	s.candidate, s.awaited = candidate, streams
	if len(streams) == 0 {
		s.goneBefore = max(s.goneBefore, candidate)
	}
}

// both returns the ids that two ascending lists share.
func both(a, b []uint64) (shared []uint64) {
	for _, id := range a {
		if _, found := slices.BinarySearch(b, id); found {
			shared = append(shared, id)
		}
	}
	return shared
}

// watcherRanges returns the ranges that have every teardown marker, every watcher of a settled object other than
// a ref, and the objects for which the scrub has found no watcher.
func watcherRanges(d *core.Dials) []rowRange {
	strays := keys.Scrub(keys.ScrubWatchers)
	ranges := []rowRange{rangeOf(keys.ParkRange()), {strays, strays + "\x00"}}
	for _, queue := range [...]keys.Queue{keys.Teardown, keys.Orphan, keys.GC, keys.Reap} {
		from, _ := keys.MarkersRange(queue, 0)
		_, end := keys.MarkersRange(queue, d.Shards-1)
		ranges = append(ranges, rowRange{from, end})
	}
	return ranges
}

// takeWatchers reports whether every row decodes. A damaged one may stand for any deletion.
func (l *objectLook) takeWatchers(rows []core.Row) bool {
	watched := slices.Clip(l.watched)
	for _, row := range rows {
		objects, err := l.takeRow(row)
		if err != nil {
			return false
		}
		for _, key := range objects {
			object, err := keys.ParseSettled(key)
			if err != nil {
				return false
			}
			watched = append(watched, object.Stream)
		}
	}
	l.watched = watched
	return true
}

// takeRow returns the settled objects that a row names. A teardown marker lowers the next candidate.
func (l *objectLook) takeRow(row core.Row) (objects []string, _ error) {
	if row.Key == keys.Scrub(keys.ScrubWatchers) {
		progress, err := format.DecodeScrubProgress(row.Val)
		for _, finding := range progress.Findings {
			objects = append(objects, finding.Object)
		}
		return objects, err
	}
	due, value, err := MarkerIn(row)
	switch {
	case err != nil:
		return nil, err
	case due.Queue == keys.Teardown:
		marker, err := format.DecodeTeardownMarker(value)
		l.earliest = min(l.earliest, marker.DeletedAt)
		return nil, err
	case due.Object != "":
		return []string{due.Object}, nil
	}
	return nil, nil
}

// MarkerIn returns the key and the value of a marker, which may be parked.
func MarkerIn(row core.Row) (_ keys.Due, value string, _ error) {
	_, key, notParked := keys.ParsePark(row.Key)
	if notParked != nil {
		due, err := keys.ParseDue(row.Key)
		return due, row.Val, err
	}
	due, badKey := keys.ParseDue(key)
	parked, badValue := format.DecodeParked(row.Val)
	return due, parked.Value, errors.Join(badKey, badValue)
}
