package plan

import (
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
)

// SourceRead is the footer of one source, and the index of the replica that it was read
// from.
type SourceRead struct {
	Footer  format.Footer
	Replica int
}

// Layout says which bytes an output consists of. Chunks has every chunk that the
// output could hold: first those of the objects that it replaces, then those of its rows.
type Layout struct {
	Chunks     []format.Chunk      // in order; offsets in their sources
	DeadChunks int                 // so many of the first Chunks are dead and not copied
	BaseChunks int                 // so many of the first Chunks are of the replaced objects
	RowEnds    []int               // for each row, the index in Chunks after the row's last chunk
	Body       []Stretch           // the copied chunks, then footer and trailer
	Footer     format.Footer       // of the output
	Window     format.FooterWindow // of the footer
	Size       int64               // of the output

	mergedChunks int // so many of the BaseChunks follow the first object
}

// LiveFrom is the sequence number of the output's first live record.
func (l *Layout) LiveFrom() uint64 { return l.Chunks[l.DeadChunks].First }

// ErrEmpty says that every chunk of an output is dead.
var ErrEmpty = errors.New("nothing outlives the watermark")

// LayOut plans the bytes of an output that goes to the store to. reads has the footers
// of the output's sources, in their order; what the rows claim must agree with them.
func LayOut(o *Output, to core.Store, reads []SourceRead) (Layout, error) {
	l, from, err := candidates(o, reads)
	if err != nil {
		return Layout{}, err
	}
	for l.DeadChunks < len(l.Chunks) && l.Chunks[l.DeadChunks].End() <= o.Floor {
		l.DeadChunks++
	}
	if l.DeadChunks == len(l.Chunks) {
		return Layout{}, fmt.Errorf("lay out %s: %w", o.Key.Key(), ErrEmpty)
	}
	kept := make([]format.Chunk, 0, len(l.Chunks)-l.DeadChunks)
	l.Body = make([]Stretch, 0, len(l.Chunks)-l.DeadChunks+1)
	for i := l.DeadChunks; i < len(l.Chunks); i++ {
		c := l.Chunks[i]
		switch {
		case c.Lost():
		case o.copies != nil:
			l.Body = append(l.Body, stretch(to, &Source{Replicas: o.copies[i].Replicas()}, 0, &c))
		default:
			l.Body = append(l.Body, stretch(to, &o.Sources[from[i]], reads[from[i]].Replica, &c))
		}
		c.Off = l.Size
		l.Size += c.Len
		kept = append(kept, c)
	}
	tail, w := format.EncodeTail(format.SettledObject, l.Size, kept)
	l.Body = append(l.Body, Stretch{Piece: core.Piece{Kind: core.Literal, Bytes: tail}})
	l.Footer, l.Window = format.Footer(tail[:w.Len]), w
	l.Size += int64(len(tail))
	if err := CheckConserved(o, reads, len(o.Rows), l.Footer, w); err != nil {
		return Layout{}, err
	}
	return l, nil
}

// candidates sets Chunks, BaseChunks and RowEnds of a layout. from has the source of each
// of the Chunks; -1: the chunk is dead.
func candidates(o *Output, reads []SourceRead) (l Layout, from []int, err error) {
	if len(reads) != len(o.Sources) {
		return l, nil, fmt.Errorf("lay out %s: %d footers of %d sources: %w", o.Key.Key(), len(reads), len(o.Sources), ErrContradiction)
	}
	for source := range o.Replaces() {
		chunks := reads[source].Footer.Chunks()
		if err := checkBase(o, o.replaced(source), chunks); err != nil {
			return l, nil, err
		}
		l.Chunks, from = append(l.Chunks, chunks...), append(from, slices.Repeat([]int{source}, len(chunks))...)
		l.BaseChunks = len(l.Chunks)
		l.mergedChunks = l.BaseChunks - reads[0].Footer.Len()
	}
	l.RowEnds = make([]int, len(o.Rows))
	for i := range o.Chunks {
		c := &o.Chunks[i]
		if c.Source >= 0 && !hasChunk(reads[c.Source].Footer, &c.Chunk) {
			return l, nil, fmt.Errorf("lay out %s: row %s claims records %d to %d of a slot whose footer does not have them: %w",
				o.Key.Key(), o.Rows[c.Row].Key, c.Chunk.First, c.Chunk.End(), ErrContradiction)
		}
		l.Chunks, from = append(l.Chunks, c.Chunk), append(from, c.Source)
		l.RowEnds[c.Row] = len(l.Chunks)
	}
	for i := 1; i < len(l.Chunks); i++ {
		if l.Chunks[i].First != l.Chunks[i-1].End() {
			return l, nil, fmt.Errorf("lay out %s: chunk %d begins at %d, and the one before it ends at %d: %w",
				o.Key.Key(), i, l.Chunks[i].First, l.Chunks[i-1].End(), ErrContradiction)
		}
	}
	return l, from, nil
}

// checkBase checks a replaced object's footer against its entry.
func checkBase(o *Output, e *format.Entry, cs []format.Chunk) error {
	for i := range cs {
		if cs[i].Stream != o.Key.Stream {
			return fmt.Errorf("lay out %s: the object that it replaces holds stream %d: %w", o.Key.Key(), cs[i].Stream, ErrContradiction)
		}
	}
	if n := len(cs); n == 0 || cs[n-1].End() != e.End() || cs[0].First > max(e.First, e.LiveFrom) {
		return fmt.Errorf("lay out %s: the object that it replaces does not hold records %d to %d: %w",
			o.Key.Key(), max(e.First, e.LiveFrom), e.End(), ErrContradiction)
	}
	return nil
}

// hasChunk reports whether a footer has exactly this chunk. Footers are not sorted by
// stream, so it looks at every chunk.
func hasChunk(f format.Footer, c *format.Chunk) bool {
	for i := range f.Len() {
		if f.Chunk(i) == *c {
			return true
		}
	}
	return false
}

func stretch(to core.Store, s *Source, replica int, c *format.Chunk) Stretch {
	from := s.Replicas[replica]
	var others []core.Obj
	for i, replicaObj := range s.Replicas {
		if i != replica {
			others = append(others, replicaObj)
		}
	}
	return Stretch{
		Piece: core.Piece{
			Kind: core.Range, CRC: c.CRC, From: from, Also: others, Off: c.Off, Len: c.Len,
			FooterOff: s.Footer.Off, FooterLen: s.Footer.Len, Stream: c.Stream,
		},
		Copyable: from.Store == to,
	}
}
