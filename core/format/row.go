package format

func (w *writer) chunk(c *Chunk) {
	w.uvarint(c.Stream)
	w.uvarint(c.First)
	w.uvarint(uint64(c.Count))
	w.uvarint(uint64(c.CRC))
	w.size(c.Off)
	w.size(c.Len)
	w.ms(c.Oldest)
	w.ms(c.Newest)
	w.uvarint(c.FirstTimestamp)
	w.uvarint(c.LastTimestamp)
}

func (r *reader) chunk() (c Chunk) {
	c.Stream = r.uvarint()
	c.First = r.uvarint()
	c.Count = r.uvarint32()
	c.CRC = r.uvarint32()
	c.Off = r.size()
	c.Len = r.size()
	c.Oldest = r.ms()
	c.Newest = r.ms()
	c.FirstTimestamp = r.uvarint()
	c.LastTimestamp = r.uvarint()
	r.check(c.sound(), "a chunk that is empty or beyond every object")
	return c
}

// sound reports whether a chunk has records, and its end and its bytes' end are
// numbers.
func (c *Chunk) sound() bool {
	return c.Count > 0 && c.First+uint64(c.Count) > c.First && c.Off >= 0 && c.Len >= 0 && c.Off <= 1<<63-1-c.Len
}

const (
	leastSpan  = 13 // bytes that a span has at least, encoded
	leastEntry = 15
)

func (w *writer) span(s *Span) {
	w.uvarint(s.Slot)
	w.window(s.Footer)
	w.chunk(&s.Chunk)
}

func (r *reader) span() (s Span) {
	s.Slot = r.uvarint()
	s.Footer = r.window()
	s.Chunk = r.chunk()
	return s
}

func (w *writer) entry(e *Entry) {
	w.uvarint(e.Epoch)
	w.uvarint(e.First)
	w.uvarint(e.Count)
	w.uvarint(e.LiveFrom)
	w.uvarint(uint64(e.Revision))
	w.uvarint(uint64(e.Generation))
	w.varint(e.CreatedRev)
	w.class(e.Class)
	w.window(e.Footer)
	w.size(e.Bytes)
	w.ms(e.Oldest)
	w.ms(e.Newest)
	w.uvarint(e.FirstTimestamp)
	w.uvarint(e.LastTimestamp)
	w.flags(e.Lost)
}

func (r *reader) entry() (e Entry) {
	e.Epoch = r.uvarint()
	e.First = r.uvarint()
	e.Count = r.uvarint()
	e.LiveFrom = r.uvarint()
	e.Revision = r.uvarint32()
	e.Generation = r.uvarint32()
	e.CreatedRev = r.varint()
	e.Class = r.class()
	e.Footer = r.window()
	e.Bytes = r.size()
	e.Oldest = r.ms()
	e.Newest = r.ms()
	e.FirstTimestamp = r.uvarint()
	e.LastTimestamp = r.uvarint()
	r.flags(&e.Lost)
	r.check(e.Count > 0 && e.First+e.Count > e.First, "an entry that covers nothing")
	r.check(e.LiveFrom <= e.First+e.Count, "an entry that is live from beyond its end")
	return e
}

// Encode is the value of a ref row.
func (r Ref) Encode() string {
	t := tagRow
	if r.isCompressed() {
		t = tagCompressedRow
	}
	w := beginValue(t, 64+len(r.Spans)*64+len(r.Entries)*96)
	w.b = append(w.b, byte(r.Kind))
	w.uvarint(r.First)
	w.uvarint(r.End)
	switch r.Kind {
	case SpanRow:
		w.text(r.Star)
		w.uvarint(r.Epoch)
		w.class(r.Class)
		w.stores(r.Stores)
		w.uvarint(uint64(len(r.Spans)))
		for i := range r.Spans {
			w.span(&r.Spans[i])
		}
	case CatalogRow:
		w.uvarint(uint64(len(r.Entries)))
		for i := range r.Entries {
			w.entry(&r.Entries[i])
		}
	}
	if t == tagCompressedRow {
		for saved := range r.savedOfParts {
			w.size(*saved)
		}
	}
	return w.end()
}

// savedOfParts yields the field Saved of each span or entry. Unless all are 0, these end the row,
// which then has tagCompressedRow.
func (r *Ref) savedOfParts(yield func(*int64) bool) {
	for i := range r.Spans {
		if !yield(&r.Spans[i].Chunk.Saved) {
			return
		}
	}
	for i := range r.Entries {
		if !yield(&r.Entries[i].Saved) {
			return
		}
	}
}

func (r *Ref) isCompressed() bool {
	for saved := range r.savedOfParts {
		if *saved != 0 {
			return true
		}
	}
	return false
}

// DecodeRef decodes a ref row. What it returns holds together: the row's parts
// ascend, touch, and cover [First, End) exactly; there is at least one. Spans
// are of one stream, and lie in ascending slots.
func DecodeRef(v string) (Ref, error) {
	var row Ref
	r, isCompressed := openEither(tagRow, tagCompressedRow, v)
	row.Kind = RowKind(r.byte())
	row.First = r.uvarint()
	row.End = r.uvarint()
	switch row.Kind {
	case SpanRow:
		row.Star = r.text()
		row.Epoch = r.uvarint()
		row.Class = r.class()
		row.Stores = r.stores()
		r.check(len(row.Stores) > 0, "a span row without a store")
		if n := r.count(leastSpan); n > 0 {
			row.Spans = make([]Span, n)
		}
		next := row.First
		for i := range row.Spans {
			s := r.span()
			r.check(s.Chunk.First == next, "spans that do not touch")
			r.check(i == 0 || s.Chunk.Stream == row.Spans[0].Chunk.Stream, "spans of two streams")
			r.check(i == 0 || s.Slot >= row.Spans[i-1].Slot, "spans in descending slots")
			row.Spans[i], next = s, s.Chunk.End()
		}
		r.check(next == row.End && len(row.Spans) > 0, "spans that do not cover the row")
	case CatalogRow:
		if n := r.count(leastEntry); n > 0 {
			row.Entries = make([]Entry, n)
		}
		next := row.First
		for i := range row.Entries {
			e := r.entry()
			r.check(e.First == next, "entries that do not touch")
			row.Entries[i], next = e, e.End()
		}
		r.check(next == row.End && len(row.Entries) > 0, "entries that do not cover the row")
	default:
		r.fail("a row of no kind")
	}
	if isCompressed {
		for saved := range row.savedOfParts {
			*saved = r.size()
		}
		r.check(row.isCompressed(), "no chunk is compressed")
	}
	if err := r.finish(); err != nil {
		return Ref{}, err
	}
	return row, nil
}
