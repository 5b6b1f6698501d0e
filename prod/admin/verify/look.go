package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/prod/meta"
	"nova/prod/store"
)

// look is one look at a cluster: the rows at one revision, and every object that stood when
// the stores were listed before or after that. Objects that go meanwhile are left out; see
// Verify for what follows from that.
type look struct {
	c       *Cluster
	ctx     context.Context
	options *Options
	last    bool   // its breaches count
	parts   *spill // those of streams first, then those of chains, then those of slotRanges

	weights    [2 * lookParts]int64 // of each part's findings; those of a chain include its slots
	slotRanges map[slotRange]int    // where the spill has the slots of each, and the spans that name them

	shared        []core.Row // rows that bear on many parts: the generation, and irrevocable records
	judgeOfOthers *law.Judge // judges the rows that belong to no part, a page at a time
	otherRows     int        // rows that it has been given

	// While refs are read, the rows of the same streams are read beside them.
	descriptors, watermarks column
	stream                  streamRows // of the stream whose refs are being read

	latestDate core.Ms // a marker with a later date has it from a clock that was wrong
	checksums  checksummer

	revision  int64
	standing  Standing
	notes     []string
	found     breaches
	evaluated [law.Laws]int
}

// streamRows is what the descriptor and the watermark of a stream say about its refs.
type streamRows struct {
	id        string // as it stands in keys
	live      bool   // both rows are intact, and the stream is not deleted
	watermark uint64
}

// lookOnce looks at the parts that have not passed, and judges what it has seen. Earlier has the hashes
// of the breaches that all earlier looks have shown.
func (c *Cluster) lookOnce(ctx context.Context, o *Options, earlier []uint64, last bool) (*look, error) {
	l := &look{c: c, ctx: ctx, options: o, last: last, parts: newSpill(2 * lookParts), latestDate: c.Now() + c.Dials.FarAhead}
	l.found.earlier, l.slotRanges = earlier, map[slotRange]int{}
	defer l.parts.close()
	l.checksums = checksummer{c: c, ctx: ctx}
	defer l.checksums.close()
	for _, step := range []func() error{l.listObjects, l.listUploads, l.readRows, l.listObjects, l.judgeAll} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	l.found.sort()
	return l, nil
}

// put adds a finding to its owner's part, unless that has passed.
func (l *look) put(o owner, f *finding) error {
	part := o.part()
	if l.options.Position.hasPassed(part) {
		return nil
	}
	f.unit = o.unit
	if o.isChain && f.kind == findingObject {
		f.footers = slotFooter
	}
	l.weights[part] += f.weight()
	if o.isChain && (f.kind == findingObject || f.kind == findingSpan) {
		part = l.partOfSlot(o)
	}
	return l.parts.putFinding(part, f)
}

// listObjects puts every object of every store into its part.
func (l *look) listObjects() error {
	for _, name := range l.c.storeNames() {
		var failed error
		err := l.c.listStore(l.ctx, name, func(it core.Item) {
			if failed == nil {
				failed = l.put(ownerOfObject(it.Key), &finding{kind: findingObject, object: law.Object{Store: name, Key: it.Key, Size: it.Size}})
			}
		})
		if err = cmp.Or(err, failed); err != nil {
			return err
		}
	}
	return nil
}

// listUploads puts the unfinished uploads of every store into their parts.
func (l *look) listUploads() error {
	for _, name := range l.c.storeNames() {
		var failed error
		more, err := l.c.Objects[name].Uploads(l.ctx, func(it core.Item) {
			if failed == nil && !strings.HasPrefix(it.Key, store.Reserved) {
				l.standing.Uploads++
				failed = l.put(ownerOfObject(it.Key), &finding{kind: findingUpload, upload: law.Upload{Store: name, Key: it.Key, ID: it.Upload}})
			}
		})
		if err != nil {
			return fmt.Errorf("list the unfinished uploads of store %s: %w", name, err)
		}
		if failed != nil {
			return failed
		}
		if more {
			l.notes = append(l.notes, fmt.Sprintf("store %s has more unfinished uploads than its server lists: only the first %d were looked at", name, l.standing.Uploads))
		}
	}
	return nil
}

// readRows reads all rows at one revision. The descriptors and watermarks of streams are read
// beside their refs, because these two rows say which spans of a ref are live.
func (l *look) readRows() (err error) {
	refs, refsEnd := keys.RefsRange()
	l.revision, err = meta.ScanRows(l.ctx, l.c.Meta, 0, "", refs, l.addRow)
	if err != nil {
		return err
	}
	l.options.Position.Revision = cmp.Or(l.options.Position.Revision, l.revision)
	l.descriptors, l.watermarks = l.column(keys.StreamsRange()), l.column(keys.TrimsRange())
	if _, err = meta.ScanRows(l.ctx, l.c.Meta, l.revision, refs, refsEnd, l.addRef); err != nil {
		return err
	}
	for _, c := range []*column{&l.descriptors, &l.watermarks} {
		if _, err := c.rowOfKey(l, "\xff"); err != nil {
			return err
		}
	}
	streams, streamsEnd := keys.StreamsRange()
	trims, trimsEnd := keys.TrimsRange()
	for _, r := range [][2]string{{refsEnd, streams}, {streamsEnd, trims}, {trimsEnd, backup.EndKey}} {
		if _, err = meta.ScanRows(l.ctx, l.c.Meta, l.revision, r[0], r[1], l.addRow); err != nil {
			return err
		}
	}
	l.judgeOthers()
	if l.c.Unwatched != nil {
		l.shared = withoutHeld(l.shared)
	}
	return nil
}

// withoutHeld leaves out the rows of restores that are never swept.
func withoutHeld(rows []core.Row) []core.Row {
	from, end := keys.RestoredRange()
	restores := slices.DeleteFunc(slices.Clone(rows), func(r core.Row) bool { return r.Key < from || r.Key >= end })
	held := restores[:restore.Held(restores)]
	return slices.DeleteFunc(rows, func(r core.Row) bool { return slices.Contains(held, r) })
}

// addRow puts a row into its part. A row without a part is judged with others of its kind.
func (l *look) addRow(r core.Row) error { return l.addRowWithFooters(r, 0) }

func (l *look) addRowWithFooters(r core.Row, footers int64) error {
	l.standing.countRow(r.Key)
	l.noteWrongDate(r.Key)
	if o, ok := ownerOfRow(r); ok {
		return l.put(o, &finding{kind: findingRow, row: r, footers: footers})
	}
	if r.Key == keys.GenerationKey || strings.HasPrefix(r.Key, "gone/") || strings.HasPrefix(r.Key, "star/") || strings.HasPrefix(r.Key, "mint/") || strings.HasPrefix(r.Key, "restore/") {
		l.shared = append(l.shared, r)
	}
	if l.judgeOfOthers == nil {
		l.judgeOfOthers = law.NewJudge(&l.c.Dials, &l.c.Stores, nil)
	}
	l.judgeOfOthers.Apply(law.Change{Kind: law.RowPut, Row: r})
	l.otherRows++
	if l.otherRows == meta.PageRows {
		l.judgeOthers()
	}
	return nil
}

// judgeOthers judges the rows that belong to no part, as far as they have been read.
func (l *look) judgeOthers() {
	if l.judgeOfOthers != nil {
		l.addVerdict(l.judgeOfOthers, l.judgeOfOthers.Check())
	}
	l.judgeOfOthers, l.otherRows = nil, 0
}

// noteWrongDate notes a marker whose date lies further ahead than any policy allows. The
// clock that it was dated by was wrong, and the marker will not ripen.
func (l *look) noteWrongDate(key string) {
	if !strings.HasPrefix(key, "due/") && !strings.HasPrefix(key, "sched/") {
		return
	}
	if d, err := keys.ParseDue(key); err == nil && d.At > l.latestDate {
		l.notes = append(l.notes, fmt.Sprintf("a wrong clock has dated task %s to %s, so it does not become due in time", key, time.UnixMilli(int64(d.At)).UTC().Format(time.RFC3339)))
	}
}

// addRef puts a ref into the part of its stream. Its live spans go to their slots as well.
func (l *look) addRef(r core.Row) error {
	id, last, badKey := keys.ParseRef(r.Key)
	ref, badValue := format.DecodeRef(r.Val)
	var footers int64
	for i := range ref.Entries {
		footers += min(ref.Entries[i].Footer.Len, l.c.judgedTogether()) // No sum overflows, whatever the row says.
	}
	if err := l.addRowWithFooters(r, footers); err != nil || badKey != nil {
		return err
	}
	if text := r.Key[len("ref/") : len("ref/")+16]; text != l.stream.id {
		if err := l.beginStream(id, text); err != nil {
			return err
		}
	}
	// The judge of the stream reports a row that is damaged, or does not fit its key.
	intact := badValue == nil && ref.Kind == format.SpanRow && ref.End == last+1 && ref.Spans[0].Chunk.Stream == id
	if !intact || !l.stream.live {
		return nil
	}
	return l.addSpans(r.Version, ref)
}

// beginStream reads the descriptor and the watermark of the stream whose refs come next.
func (l *look) beginStream(id uint64, text string) error {
	descriptor, err := l.descriptors.rowOfKey(l, keys.Stream(id))
	if err != nil {
		return err
	}
	trim, err := l.watermarks.rowOfKey(l, keys.Trim(id))
	stream, noStream := format.DecodeStream(descriptor.Val)
	watermark, noWatermark := format.DecodeNumber(trim.Val)
	l.stream = streamRows{text, noStream == nil && !stream.Deleted && (noWatermark == nil || trim.Rev == 0), watermark}
	return err
}

// column is the rows of one kind, of which each stream has one. They are read in step with the
// streams' refs.
type column struct {
	pages meta.Pages
	rows  []core.Row
}

func (l *look) column(from, end string) column {
	return column{pages: meta.NewPages(l.c.Meta, l.revision, from, end)}
}

// rowOfKey returns the row of a key, or an empty one, and adds every row up to there to the look.
func (c *column) rowOfKey(l *look, key string) (core.Row, error) {
	for {
		for len(c.rows) > 0 && c.rows[0].Key <= key {
			r := c.rows[0]
			c.rows = c.rows[1:]
			if err := l.addRow(r); err != nil || r.Key == key {
				return r, err
			}
		}
		if len(c.rows) > 0 || c.pages.Done() {
			return core.Row{}, nil
		}
		var err error
		if c.rows, err = c.pages.Next(l.ctx); err != nil {
			return core.Row{}, err
		}
	}
}
