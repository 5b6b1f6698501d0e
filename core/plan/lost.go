package plan

import (
	"nova/core"
	"nova/core/format"
)

// SplitLost splits a span row that names slots which are gone for good. Each run of lost
// spans becomes a catalog row with one entry, marked Lost; each run between them
// stays a span row. The parts ascend, touch, and cover the same records. lost says
// which slots are gone; ranges is the number of lost runs.
func SplitLost(row *format.Ref, lost func(slot uint64) bool) (parts []format.Ref, ranges int) {
	return SplitSpans(row, func(s *format.Span) bool { return lost(s.Slot) })
}

// SplitSpans is SplitLost for single spans.
func SplitSpans(row *format.Ref, lost func(*format.Span) bool) (parts []format.Ref, ranges int) {
	for i := 0; i < len(row.Spans); {
		gone := lost(&row.Spans[i])
		j := i + 1
		for j < len(row.Spans) && lost(&row.Spans[j]) == gone {
			j++
		}
		run := row.Spans[i:j:j]
		part := *row
		part.First, part.End, part.Spans = run[0].Chunk.First, run[len(run)-1].Chunk.End(), run
		if gone {
			part = format.Ref{Kind: format.CatalogRow, First: part.First, End: part.End, Entries: []format.Entry{lostEntry(row.Epoch, run)}}
			ranges++
		}
		parts, i = append(parts, part), j
	}
	return parts, ranges
}

// lostEntry is an entry that names no object. It says which records are gone, and
// their times.
func lostEntry(epoch uint64, run []format.Span) format.Entry {
	first := run[0].Chunk.First
	e := format.Entry{
		Epoch: epoch, First: first, Count: run[len(run)-1].Chunk.End() - first, LiveFrom: first,
		Class: core.Standard, Oldest: run[0].Chunk.Oldest, Newest: run[0].Chunk.Newest, Lost: true,
		FirstTimestamp: run[0].Chunk.FirstTimestamp, LastTimestamp: run[len(run)-1].Chunk.LastTimestamp,
	}
	for i := range run {
		e.Oldest, e.Newest = min(e.Oldest, run[i].Chunk.Oldest), max(e.Newest, run[i].Chunk.Newest)
	}
	return e
}
