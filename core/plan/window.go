package plan

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Candidates has the rows of one stream, from which a window is chosen.
type Candidates struct {
	Bucket     string       // of the stream
	ID         uint64       // of the stream
	Descriptor core.Version // the stream's descriptor, as it was read
	Watermark  uint64
	Catalog    RefRow   // the catalog row right before Rows; Rev 0: none
	Rows       []RefRow // span rows of one chain, ascending, from the first that stands
	Trigger    int64    // rows with fewer live bytes wait for the age cap; 0: take everything
	// Reach is how many slots of the chain fit into the fetch cache; 0: no bound. Rows that lie
	// further apart are not rewritten for their spread, which would cost a request each. Such a chain
	// is ripened as a whole.
	Reach uint64
	// Staged is how many of Rows a window takes at most; 0: all. The others count towards Trigger.
	Staged int
	MaxAge core.Ms // the stream's age policy; 0: none
	// MergeFrom keeps the objects that begin below this record out of a tail-fill.
	MergeFrom uint64

	earlier []RefRow // the last catalog rows before Catalog, as far as they touch; see Pass
}

// Action is what to do with a window.
type Action uint8

const (
	NoRows      Action = iota // nothing: no row stands
	RetireRows                // delete Rows, which lie wholly below the watermark: see RetireWrites
	LeaveRows                 // leave Rows until the age cap: they have fewer bytes than the trigger
	RewriteRows               // publish Output and commit it
)

var actionNames = [...]string{"none", "retire", "residue", "settle"}

func (a Action) String() string {
	if int(a) < len(actionNames) {
		return actionNames[a]
	}
	return "act?"
}

// Window is the first rows of a choice, and what to do with them.
type Window struct {
	Action Action
	Rows   []RefRow
	Output Output // only with RewriteRows
}

// ChooseWindow chooses the next window. The caller does what Action says, reads the rows again
// and chooses the next window, until NoRows or LeaveRows.
//
// All rows of a window are of one chain. A commit compares that chain's lease, and
// only the first and the last row. If the window held a row of another chain in the
// middle, that chain's settle rewrite could replace the row meanwhile; the commit
// would delete the new row unseen, and leave its object without a watcher.
func ChooseWindow(d *core.Dials, st *core.Stores, c *Candidates) (Window, error) {
	rows := touchingRows(c.Rows)
	if len(rows) == 0 {
		return Window{}, nil
	}
	for i := range rows {
		if rows[i].Kind != format.SpanRow {
			return Window{}, fmt.Errorf("choose a window of stream %d: row %s is no span row: %w", c.ID, rows[i].Key, ErrContradiction)
		}
	}
	n := 0
	for n < len(rows) && rows[n].End <= c.Watermark {
		n++
	}
	if n > 0 {
		return Window{Action: RetireRows, Rows: rows[:n:n]}, nil
	}
	if c.Trigger > 0 && liveBytes(rows, c.Watermark) < c.Trigger && !isSpread(d, rows, c.Reach) {
		return Window{Action: LeaveRows, Rows: rows}, nil
	}
	if c.Staged > 0 {
		rows = rows[:min(c.Staged, len(rows))]
	}
	o := Output{
		Class: core.Standard, Home: st.Home(core.Standard), Descriptor: c.Descriptor, Floor: c.Watermark,
		Key: keys.Settled{Bucket: c.Bucket, Stream: c.ID, Epoch: rows[0].Epoch, First: firstLive(&rows[0], c.Watermark)},
	}
	if endsAt(&c.Catalog, o.Key.First) {
		o.Catalog = c.Catalog
		c.fillTail(d, st, &o, rows)
	}
	bytes, chunks := int64(0), 0
	for i := range o.Replaces() {
		bytes += o.replaced(i).Bytes
		chunks += chunkCount(o.replaced(i).Footer)
	}
	o.Rows, o.Chunks, o.Sources = slices.Grow(o.Rows, len(rows)), slices.Grow(o.Chunks, len(rows)), slices.Grow(o.Sources, len(rows))
	for n = 0; n < len(rows); n++ {
		bytes += liveRowBytes(&rows[n], c.Watermark)
		chunks += len(rows[n].Spans)
		if n > 0 && (bytes > d.OutputCap || chunks > d.OutputChunks) {
			break
		}
		o.addRow(st, &rows[n])
	}
	return Window{Action: RewriteRows, Rows: o.Rows, Output: o}, nil
}

// GCOutput is the output of a GC rewrite: it replaces entry i of a catalog row with
// the live chunks of the entry's object. The stream must be live, the entry not lost.
func GCOutput(st *core.Stores, bucket string, id uint64, stream core.Version, watermark uint64, row RefRow, i int) Output {
	o := Output{Class: core.Standard, Home: st.Home(core.Standard), Descriptor: stream, Floor: watermark, Catalog: row}
	o.Key = keys.Settled{Bucket: bucket, Stream: id}
	o.revise(st, i)
	return o
}

// revise makes the output replace entry i of Catalog, and the merged ones. The key gets the revision
// after their highest; the first one's epoch and first record stay, even if those records are dead.
func (o *Output) revise(st *core.Stores, i int) {
	o.Revise, o.Index = true, i
	o.Key.Epoch, o.Key.First = o.Base().Epoch, o.Base().First
	o.Floor = max(o.Floor, o.Base().LiveFrom)
	for k := range o.Replaces() {
		e := o.replaced(k)
		o.Key.Revision = max(o.Key.Revision, e.Revision+1)
		o.Sources = append(o.Sources, Source{
			Replicas: []core.Obj{{Store: st.Home(e.Class), Key: o.objectKey(e)}},
			Footer:   e.Footer,
		})
	}
}

// addRow adds one whole row to the output.
func (o *Output) addRow(st *core.Stores, row *RefRow) {
	home := st.Home(o.Class)
	for i := range row.Spans {
		s := &row.Spans[i]
		c := PlannedChunk{Source: -1, Row: len(o.Rows), Chunk: s.Chunk}
		if s.Chunk.End() > o.Floor {
			c.Source = len(o.Sources) - 1
			// A slot's spans of one stream follow each other.
			if i == 0 || row.Spans[i-1].Slot != s.Slot || c.Source < 0 || o.Sources[c.Source].Footer != s.Footer {
				c.Source++
				o.Sources = append(o.Sources, Source{Replicas: replicas(home, row, s.Slot), Footer: s.Footer})
			}
		}
		o.Chunks = append(o.Chunks, c)
	}
	o.Rows = append(o.Rows, *row)
}

// replicas lists where a slot stands. The output's own store comes first, since it
// can copy the slot's bytes itself.
func replicas(home core.Store, row *RefRow, slot uint64) []core.Obj {
	key := keys.Slot(row.Star, row.Epoch, slot)
	at := make([]core.Obj, 0, len(row.Stores))
	for _, s := range row.Stores {
		if s == home {
			at = append(at, core.Obj{Store: s, Key: key})
		}
	}
	for _, s := range row.Stores {
		if s != home {
			at = append(at, core.Obj{Store: s, Key: key})
		}
	}
	return at
}

// touchingRows is the first rows, as far as they touch and are of one chain.
func touchingRows(rows []RefRow) []RefRow {
	for i := 1; i < len(rows); i++ {
		if a, b := &rows[i-1], &rows[i]; a.End != b.First || a.Star != b.Star || a.Epoch != b.Epoch {
			return rows[:i:i]
		}
	}
	return rows
}

func endsAt(before *RefRow, first uint64) bool {
	return before.Rev != 0 && before.Kind == format.CatalogRow && before.End == first && len(before.Entries) > 0
}

func canFill(e *format.Entry, watermark uint64) bool {
	return !e.Lost && e.Class == core.Standard && e.End() > max(watermark, e.LiveFrom)
}

// chunkCount is the number of chunks of an object, computed from its footer's length.
func chunkCount(w format.FooterWindow) int {
	none := format.FooterSize(0)
	return int((w.Len - none) / (format.FooterSize(1) - none))
}

func firstLive(row *RefRow, floor uint64) uint64 {
	for i := range row.Spans {
		if c := &row.Spans[i].Chunk; c.End() > floor {
			return c.First
		}
	}
	return row.First
}

func liveRowBytes(row *RefRow, floor uint64) (n int64) {
	for i := range row.Spans {
		if c := &row.Spans[i].Chunk; c.End() > floor {
			n += c.Len
		}
	}
	return n
}

func liveBytes(rows []RefRow, floor uint64) (n int64) {
	for i := range rows {
		n += liveRowBytes(&rows[i], floor)
	}
	return n
}
