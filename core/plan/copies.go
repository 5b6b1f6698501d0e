package plan

import (
	"cmp"
	"slices"

	"nova/core"
	"nova/core/format"
)

// ChunkCopy is a chunk in a slot or in a settled object.
type ChunkCopy struct {
	format.Chunk
	Object string
	Stores []core.Store // that may have the object; immutable
}

// Replicas returns the chunk's object in each of its stores.
func (c *ChunkCopy) Replicas() (all []core.Obj) {
	for _, store := range c.Stores {
		all = append(all, core.Obj{Store: store, Key: c.Object})
	}
	return all
}

// CopiesIn returns the chunks of an object's footer.
func CopiesIn(footer format.Footer, object string, stores []core.Store) (all []ChunkCopy) {
	for i := range footer.Len() {
		all = append(all, ChunkCopy{footer.Chunk(i), object, stores})
	}
	return all
}

// ByFirstRecord orders the chunks of a stream.
func ByFirstRecord(a, b ChunkCopy) int { return cmp.Compare(a.First, b.First) }

// LiveCopies returns those of a stream's ascending chunks that have live records of an entry. The
// times tell them from other records under the same numbers, as after the loss of a stream's end.
func LiveCopies(e *format.Entry, watermark uint64, chunks []ChunkCopy) []ChunkCopy {
	at := func(seq uint64) int {
		i, _ := slices.BinarySearchFunc(chunks, ChunkCopy{Chunk: format.Chunk{First: seq}}, ByFirstRecord)
		return i
	}
	return slices.DeleteFunc(slices.Clone(chunks[at(e.First):at(e.End())]), func(c ChunkCopy) bool {
		otherTime := c.LastTimestamp < e.FirstTimestamp || c.FirstTimestamp > e.LastTimestamp
		return c.End() <= max(e.LiveFrom, watermark) || c.End() > e.End() || otherTime
	})
}

// GroupCopies returns the copies of each live chunk of an entry, ascending. Found has chunks of the
// entry's stream in any order, and own is the key of the entry's object.
//
// Chunks that disagree about a record are left out, except for those of the entry's own object. A slot
// may disagree if it is put back after its sequence numbers were given out again.
func GroupCopies(e *format.Entry, watermark uint64, own string, found []ChunkCopy) (groups [][]ChunkCopy) {
	chunks := LiveCopies(e, watermark, slices.SortedStableFunc(slices.Values(found), ByFirstRecord))
	for len(chunks) > 0 {
		first, n, end, agree := chunks[0], 1, chunks[0].End(), true
		for ; n < len(chunks) && chunks[n].First < end; n++ {
			c := &chunks[n]
			end, agree = max(end, c.End()), agree && c.First == first.First && c.Count == first.Count && c.CRC == first.CRC
		}
		if agree {
			groups = append(groups, chunks[:n:n])
		} else {
			for _, c := range chunks[:n] {
				if c.Object == own {
					groups = append(groups, []ChunkCopy{c})
				}
			}
		}
		chunks = chunks[n:]
	}
	return groups
}

// Touching returns the first of some ascending chunks, and those that follow it without a gap.
func Touching(chunks []ChunkCopy) []ChunkCopy {
	n := min(1, len(chunks))
	for n < len(chunks) && chunks[n].First == chunks[n-1].End() {
		n++
	}
	return chunks[:n]
}

// revisionStride keeps the key of a rebuilt object apart from the next revisions of the old one. A
// rewrite that had begun before the damage may have left an object with other records there.
const revisionStride = 1 << 10

// FromCopies makes the output of a GC rewrite take its chunks from copies, instead of from the object
// that it replaces. The copies touch, and end where that object's entry ends.
func (o *Output) FromCopies(copies []ChunkCopy) {
	chunks := make([]format.Chunk, len(copies))
	for i := range copies {
		chunks[i] = copies[i].Chunk
	}
	first, end := chunks[0].First, chunks[len(chunks)-1].End()
	o.Catalog.Entries = slices.Clone(o.Catalog.Entries)
	o.Base().LiveFrom = max(o.Base().LiveFrom, first) // Trimmed chunks need no copy.
	o.Sources[0].KnownFooter, o.copies, o.NoCopy = format.EncodeFooter(chunks), copies, true
	// An attempt adopts the object of an earlier one with the same key, so other records should give another key.
	o.Key.Revision += revisionStride + uint32((first+31*end)%revisionStride)
}
