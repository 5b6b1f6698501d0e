package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// LostBefore returns the put of a ref that marks the records from a stream's end up to a chunk as
// lost, and moves the stream's writer record to the chunk.
func LostBefore(next *format.Chunk, record *format.Writer) core.Write {
	ref := format.Ref{Kind: format.CatalogRow, First: record.End, End: next.First, Entries: []format.Entry{{
		Epoch: record.Epoch, First: record.End, Count: next.First - record.End, LiveFrom: record.End, Lost: true,
		Oldest: next.Oldest, Newest: next.Oldest, FirstTimestamp: record.Timestamp, LastTimestamp: next.FirstTimestamp,
	}}}
	record.End, record.Newest, record.Timestamp = next.First, next.Oldest, next.FirstTimestamp
	return core.Put(keys.Ref(next.Stream, next.First-1), ref.Encode())
}
