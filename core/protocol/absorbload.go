package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/plan"
)

// load counts what the batch will occupy, from which an auditor decides when to rewrite its chain.
func (b *Batch) load(d *core.Dials) format.BatchLoad {
	load := format.BatchLoad{Streams: int64(b.Streams)}
	var streams []uint64 // of each chunk
	for _, s := range b.Slots {
		load.Staged += plan.StagedSize(d, s.Footer, s.Window)
		for i := range s.Footer.Len() {
			streams = append(streams, s.Footer.Chunk(i).Stream)
		}
	}
	slices.Sort(streams)
	rowBegins := 0
	for i, stream := range streams {
		if i == 0 || stream != streams[rowBegins] || i-rowBegins == d.SpansPerRow {
			load.Rows, rowBegins = load.Rows+1, i
		}
	}
	return load
}
