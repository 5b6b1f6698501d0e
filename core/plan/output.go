package plan

import (
	"errors"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ErrContradiction is wrapped where two records that must agree do not: a row and
// its key, a claim and its source's footer, an output and its inputs. Another try
// does not help.
var ErrContradiction = errors.New("records contradict each other")

// RefRow is a ref row as it was read, and decoded.
type RefRow struct {
	core.Version
	format.Ref
}

// DecodeRefRow decodes a ref row and checks it against its key.
func DecodeRefRow(r core.Row) (RefRow, error) {
	id, last, err := keys.ParseRef(r.Key)
	if err != nil {
		return RefRow{}, err
	}
	row, err := format.DecodeRef(r.Val)
	if err != nil {
		return RefRow{}, fmt.Errorf("row %s: %w", r.Key, err)
	}
	if row.End != last+1 {
		return RefRow{}, fmt.Errorf("row %s ends before %d: %w", r.Key, row.End, ErrContradiction)
	}
	for i := range row.Spans {
		if got := row.Spans[i].Chunk.Stream; got != id {
			return RefRow{}, fmt.Errorf("row %s holds a span of stream %d: %w", r.Key, got, ErrContradiction)
		}
	}
	return RefRow{Version: r.Version, Ref: row}, nil
}

// Source is an object that an output takes chunks from.
type Source struct {
	Replicas    []core.Obj // the object's replicas, the nearest first
	Footer      format.FooterWindow
	KnownFooter format.Footer // the footer, if the caller has read it already
}

// PlannedChunk is one chunk as a span row describes it. The footer of its slot must agree.
type PlannedChunk struct {
	Source int // index in Output.Sources; -1: the chunk is dead and not copied
	Row    int // index in Output.Rows
	Chunk  format.Chunk
}

// Output is the plan of one settled object: what the object will cover, where its
// bytes come from, and which rows its commit replaces. A second derivation from the
// same rows gives the same output.
//
// Three rewrites make outputs. The settle rewrite replaces the span rows Rows. The
// tail-fill replaces the last entries before them as well. The GC rewrite replaces
// one entry of the row Catalog, and no span row.
type Output struct {
	Key        keys.Settled // the derived key, without an incarnation
	Class      core.Class   // of the output: always standard
	Home       core.Store   // where the output goes, unless its intent names another store
	Descriptor core.Version // the stream's descriptor, as it was read
	Floor      uint64       // chunks that end at or below Floor are dead and not copied
	Catalog    RefRow       // the catalog row right before Rows; with Revise, the row of Base; Rev 0: none
	Revise     bool         // the output replaces entry Index of Catalog; that entry's object is source 0
	Index      int
	Rows       []RefRow // the span rows that the output replaces; they ascend and touch
	NoCopy     bool     // every byte goes through the process, which checks it

	Sources []Source
	Chunks  []PlannedChunk // the chunks of Rows, in order
	Also    []core.Write   // further elements of the commit

	copies     []ChunkCopy    // of a rebuild: where each chunk of source 0 is taken from
	merged     []format.Entry // all entries between Base and Rows; their objects are the sources from 1 on
	mergedRows []core.Version // the catalog rows between Catalog and Rows
}

// Replaces is the number of settled objects that the output replaces. They are its first sources.
func (o *Output) Replaces() int {
	if !o.Revise {
		return 0
	}
	return 1 + len(o.merged)
}

// replaced is the entry of a source below Replaces.
func (o *Output) replaced(source int) *format.Entry {
	if source == 0 {
		return o.Base()
	}
	return &o.merged[source-1]
}

func (o *Output) objectKey(e *format.Entry) string {
	return ObjectOf(o.Key.Bucket, o.Key.Stream, e).Key()
}

// Base is the first entry that the output replaces. Only with Revise.
func (o *Output) Base() *format.Entry { return &o.Catalog.Entries[o.Index] }

// BaseKey is the key of the first object that the output replaces. Only with Revise.
func (o *Output) BaseKey() keys.Settled { return ObjectOf(o.Key.Bucket, o.Key.Stream, o.Base()) }

// Bytes is the number of bytes that the output copies from slots.
func (o *Output) Bytes() (n int64) {
	for i := range o.Chunks {
		if o.Chunks[i].Source >= 0 {
			n += o.Chunks[i].Chunk.Len
		}
	}
	return n
}

// ObjectOf is the key of the object that a catalog entry names.
func ObjectOf(bucket string, stream uint64, e *format.Entry) keys.Settled {
	return keys.Settled{
		Bucket: bucket, Stream: stream, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true,
	}
}

// DurableObject is the object that stands after a publish: the publisher's own, or that
// of whoever won the race for the key.
type DurableObject struct {
	Obj      core.Obj
	Key      keys.Settled // with its incarnation
	Intent   core.Version // as it was last read; the commit compares it
	Birth    core.Ms      // of the intent
	Footer   format.Footer
	Window   format.FooterWindow // of the footer
	Size     int64               // of the object
	Rows     int                 // the object covers this many of Output.Rows, from the first
	LiveFrom uint64              // first live record of the object
}

// Entry is the catalog entry that names a durable object.
func (o *Output) Entry(d *DurableObject) format.Entry {
	e := format.Entry{
		Epoch: o.Key.Epoch, First: o.Key.First, LiveFrom: d.LiveFrom, Revision: o.Key.Revision,
		Generation: d.Key.Inc.Generation, CreatedRev: d.Key.Inc.CreatedRev, Class: o.Class,
		Footer: d.Window, Bytes: d.Size,
	}
	n := d.Footer.Len()
	for i := range n {
		c := d.Footer.Chunk(i)
		e.Saved += c.Saved
		if i == 0 || c.Oldest < e.Oldest {
			e.Oldest = c.Oldest
		}
		if i == 0 || c.Newest > e.Newest {
			e.Newest = c.Newest
		}
		if i == 0 {
			e.FirstTimestamp = c.FirstTimestamp
		}
		e.LastTimestamp = c.LastTimestamp // timestamps never fall within a stream
		if i == n-1 {
			e.Count = c.End() - e.First
		}
	}
	return e
}
