package readahead

import (
	"slices"

	"nova/core/format"
	"nova/core/serve"
	"nova/internal/sizes"
)

// mergeAtMost bounds the bytes that are fetched by one request because they are neighbours.
func mergeAtMost() int64 { return sizes.Limit[int64](4<<20, 2<<10) }

// piece is neighbouring chunks of one object, which are fetched together. Records that were
// appended one by one are chunks of their own for ever.
type piece struct {
	extent serve.Extent   // all of them
	chunks []serve.Extent // each
}

// mergeExtents joins the extents of a plan that are neighbours.
func mergeExtents(extents []serve.Extent) (pieces []piece) {
	for i := range extents {
		x := &extents[i]
		if n := len(pieces); n > 0 && touch(&pieces[n-1].extent, x) {
			p := &pieces[n-1]
			p.extent.CRC = format.CombineCRC(p.extent.CRC, x.CRC, x.Len)
			p.extent.Count += x.Count
			p.extent.Len += x.Len
			p.chunks = append(p.chunks, *x)
			continue
		}
		pieces = append(pieces, piece{*x, extents[i : i+1 : i+1]})
	}
	return pieces
}

func touch(a, b *serve.Extent) bool {
	return !a.Lost && !b.Lost && a.End() == b.First && a.Off+a.Len == b.Off && a.Len+b.Len <= mergeAtMost() && slices.Equal(a.At, b.At)
}

// each calls f for the bytes of each chunk.
func (p *piece) each(b []byte, f func(x *serve.Extent, b []byte)) {
	for i := range p.chunks {
		x := &p.chunks[i]
		f(x, b[:x.Len:x.Len])
		b = b[x.Len:]
	}
}
