package ingest

import (
	"cmp"
	"slices"
	"time"
)

// BusyLimits says which streams are busy. Auditors keep the small chunks of those apart from the others, and rewrite
// them after the linger. They would otherwise fill the staging file, and cause rounds in which every stream is rewritten.
type BusyLimits struct {
	Period time.Duration // 0: no stream is busy
	Bytes  int64         // that a stream must have got in the last period, in chunks that are not large
}

// streamsPerBusy bounds the busy streams to a small part of the active ones, so that their frequent rewrites cost
// less than the rounds that they save.
const streamsPerBusy = 64

// busyStreams finds the busy streams. The batcher's lock guards it.
type busyStreams struct {
	began time.Time        // the period
	bytes map[uint64]int64 // by stream, in this period
	ids   []uint64         // that the last period has found, ascending; immutable
}

// count notes a chunk, and reports whether its stream is busy.
func (s *busyStreams) count(l BusyLimits, stream uint64, bytes int64, now time.Time) bool {
	if l.Period == 0 {
		return false
	}
	if s.bytes == nil || now.Sub(s.began) >= l.Period {
		s.ids = s.busiest(l.Bytes)
		s.began, s.bytes = now, map[uint64]int64{}
	}
	s.bytes[stream] += bytes
	_, isBusy := slices.BinarySearch(s.ids, stream)
	return isBusy
}

func (s *busyStreams) busiest(least int64) (ids []uint64) {
	for id, bytes := range s.bytes {
		if bytes >= least {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b uint64) int { return cmp.Or(cmp.Compare(s.bytes[b], s.bytes[a]), cmp.Compare(a, b)) })
	return slices.Sorted(slices.Values(ids[:min(len(ids), len(s.bytes)/streamsPerBusy)]))
}
