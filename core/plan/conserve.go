package plan

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core/format"
)

// CheckConserved checks a rewrite a second time: no record is lost, and none comes from
// nowhere. It compares footers and rows, and does not look at how the output was
// planned. out is the output's footer, at w, and rows is how many of Output.Rows the
// object covers. The rules:
//
//   - The chunks are of the stream, touch, and fill the body exactly.
//   - They begin at the first live record or before, and end where the rows end.
//   - Each chunk is in a source's footer.
//   - Each live span of the rows is in the output, with the same records, length,
//     times and checksum.
//
// A publish checks what it is about to write, and any object that it finds at its key. An error wraps ErrContradiction: nothing may be committed.
func CheckConserved(o *Output, reads []SourceRead, rows int, out format.Footer, w format.FooterWindow) error {
	if err := checkConserved(o, reads, rows, out, w); err != nil {
		return fmt.Errorf("check %s against its inputs: %w: %w", o.Key.Key(), err, ErrContradiction)
	}
	return nil
}

func checkConserved(o *Output, reads []SourceRead, rows int, out format.Footer, w format.FooterWindow) error {
	end := o.endOf(rows)
	if out.Len() == 0 {
		return fmt.Errorf("the output has no chunk")
	}
	var bytes int64
	records, next := uint64(0), out.Chunk(0).First
	inputs := sourceChunks(o, reads)
	for i := range out.Len() {
		c := out.Chunk(i)
		switch {
		case c.Stream != o.Key.Stream:
			return fmt.Errorf("chunk %d is of stream %d", i, c.Stream)
		case c.First != next:
			return fmt.Errorf("chunk %d begins at record %d, not %d", i, c.First, next)
		case c.Off != bytes:
			return fmt.Errorf("chunk %d lies at byte %d, not %d", i, c.Off, bytes)
		}
		if _, ok := slices.BinarySearchFunc(inputs, c, compareRecords); !ok {
			return fmt.Errorf("chunk %d (records [%d, %d), %d bytes, checksum %08x) is in no source", i, c.First, c.End(), c.Len, c.CRC)
		}
		bytes, records, next = bytes+c.Len, records+uint64(c.Count), c.End()
	}
	switch first := out.Chunk(0).First; {
	case next != end || records != end-first:
		return fmt.Errorf("%d records from %d on end before record %d, not %d", records, first, next, end)
	case first > max(o.Floor, o.Key.First):
		return fmt.Errorf("the output begins at record %d, and live records before it are missing", first)
	case bytes != w.Off || int64(len(out)) != w.Len:
		return fmt.Errorf("the chunks have %d bytes and the footer %d, and the footer's window is %d+%d", bytes, len(out), w.Off, w.Len)
	}
	return checkSpans(o, rows, out)
}

// endOf is the sequence number after the last record of the first rows.
func (o *Output) endOf(rows int) uint64 {
	if rows > 0 {
		return o.Rows[rows-1].End
	}
	if o.Revise {
		return o.replaced(o.Replaces() - 1).End()
	}
	return 0
}

// checkSpans checks that every live span of the first rows is in the output.
func checkSpans(o *Output, rows int, out format.Footer) error {
	i := 0
	for r := range o.Rows[:rows] {
		for k := range o.Rows[r].Spans {
			c := o.Rows[r].Spans[k].Chunk
			if c.End() <= o.Floor {
				continue
			}
			for i < out.Len() && out.Chunk(i).First < c.First {
				i++
			}
			if i == out.Len() || !sameRecords(out.Chunk(i), c) {
				return fmt.Errorf("the output lacks records [%d, %d), a live span of row %s", c.First, c.End(), o.Rows[r].Key)
			}
		}
	}
	return nil
}

// sourceChunks lists the stream's chunks in all sources, sorted by compareRecords.
func sourceChunks(o *Output, reads []SourceRead) (cs []format.Chunk) {
	for i := range reads {
		f := reads[i].Footer
		for k := range f.Len() {
			if c := f.Chunk(k); c.Stream == o.Key.Stream {
				cs = append(cs, c)
			}
		}
	}
	slices.SortFunc(cs, compareRecords)
	return cs
}

// compareRecords compares chunks by their records, not by their offsets.
func compareRecords(a, b format.Chunk) int {
	return cmp.Or(
		cmp.Compare(a.First, b.First), cmp.Compare(a.Count, b.Count), cmp.Compare(a.Len, b.Len), cmp.Compare(a.Saved, b.Saved),
		cmp.Compare(a.CRC, b.CRC), cmp.Compare(a.Oldest, b.Oldest), cmp.Compare(a.Newest, b.Newest),
		cmp.Compare(a.FirstTimestamp, b.FirstTimestamp), cmp.Compare(a.LastTimestamp, b.LastTimestamp),
	)
}
