// Package stored reads what a cluster of format 0 has stored.
//
// Format 0 has its objects at the root of each bucket. Its descriptors, names, writer rows, refs,
// batch markers, footers and chunks differ from format 1, under the same version byte. All other
// rows are the same. Decoders return today's types, without the fields that format 0 lacks.
package stored

import (
	"encoding/binary"
	"fmt"
	"net/url"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The first bytes of the values that differ from format 1: version and tag.
const (
	headRef    = "\x01\x01"
	headStream = "\x01\x05"
	headWriter = "\x01\x06"
	headBatch  = "\x01\x0b"
	headChunk  = "\x01"
)

// fields takes varints and strings off the front of a value. The single bytes of format 0 (class,
// kind, flags) are below 128, and so read as varints. After a bad field every field is zero.
type fields struct {
	rest string
	bad  bool
}

func open(head, value string) *fields {
	rest, ok := strings.CutPrefix(value, head)
	f := &fields{rest: rest}
	f.require(ok)
	return f
}

func (f *fields) require(ok bool) {
	if !ok {
		f.rest, f.bad = "", true
	}
}

func (f *fields) number() uint64 {
	n, rest, ok := format.Uvarint(f.rest)
	f.rest = rest
	f.require(ok)
	return n
}

func (f *fields) upTo(limit uint64) uint64 {
	n := f.number()
	if f.require(n <= limit); f.bad {
		return 0
	}
	return n
}

func (f *fields) signed() int64 {
	n := f.number()
	return int64(n>>1) ^ -int64(n&1)
}

func (f *fields) ms() core.Ms       { return core.Ms(f.signed()) }
func (f *fields) size() int64       { return int64(f.upTo(1 << 61)) }
func (f *fields) uint32() uint32    { return uint32(f.upTo(1<<32 - 1)) }
func (f *fields) flag() bool        { return f.upTo(1) == 1 }
func (f *fields) class() core.Class { return core.Class(f.upTo(core.Classes - 1)) }
func (f *fields) window() format.FooterWindow {
	return format.FooterWindow{Off: f.size(), Len: f.size()}
}

// count reads how many elements or bytes follow.
func (f *fields) count() int {
	n := f.number()
	if f.require(n <= uint64(len(f.rest))); f.bad {
		return 0
	}
	return int(n)
}

func (f *fields) text() string {
	n := f.count()
	s := f.rest[:n]
	f.rest = f.rest[n:]
	return s
}

func (f *fields) finish(what string) error {
	if f.bad || f.rest != "" {
		return damaged(what)
	}
	return nil
}

func damaged(what string) error {
	return fmt.Errorf("decode %s of format 0: %w", what, format.ErrDamaged)
}

// DecodeStream decodes a descriptor or a tombstone.
func DecodeStream(v string) (format.Stream, error) {
	f := open(headStream, v)
	s := format.Stream{Bucket: f.text(), Name: f.text(), Class: f.class(), MaxAge: f.ms(), Birth: f.ms(), Policy: f.uint32(), Deleted: f.flag(), DeletedAt: f.ms()}
	return s, f.finish("a descriptor")
}

// DecodeWriter decodes a writer row.
func DecodeWriter(v string) (format.Writer, error) {
	f := open(headWriter, v)
	w := format.Writer{Star: f.text(), Epoch: f.number(), End: f.number(), AbsorbedBytes: f.size(), BytesAtCrossing: f.size()}
	return w, f.finish("a writer row")
}

// IsBatchMarker reports whether a value is a batch marker of format 0.
func IsBatchMarker(v string) bool {
	f := open(headBatch, v)
	for range 5 { // attempts, class, birth, ready time, flags
		f.number()
	}
	for range 3 * f.count() { // slot and footer window
		f.number()
	}
	_, notToday := format.DecodeBatchMarker(v)
	return notToday != nil && f.finish("a batch marker") == nil
}

func decodeRef(v string) (format.Ref, error) {
	f := open(headRef, v)
	r := format.Ref{Kind: format.RowKind(f.upTo(2)), First: f.number(), End: f.number()}
	if r.Kind == format.SpanRow {
		r.Star, r.Epoch, r.Class = f.text(), f.number(), f.class()
		for range f.count() {
			r.Stores = append(r.Stores, core.Store(f.text()))
		}
		for range f.count() {
			r.Spans = append(r.Spans, format.Span{Slot: f.number(), Footer: f.window(), Chunk: format.Chunk{
				Stream: f.number(), First: f.number(), Count: f.uint32(), CRC: f.uint32(), Off: f.size(), Len: f.size(), Oldest: f.ms(), Newest: f.ms(),
			}})
		}
		return r, f.finish("a span row")
	}
	f.require(r.Kind == format.CatalogRow)
	for range f.count() {
		r.Entries = append(r.Entries, format.Entry{
			Epoch: f.number(), First: f.number(), Count: f.number(), LiveFrom: f.number(), Revision: f.uint32(), Generation: f.uint32(), CreatedRev: f.signed(),
			Class: f.class(), Footer: f.window(), Bytes: f.size(), Oldest: f.ms(), Newest: f.ms(), Lost: f.flag(),
		})
	}
	return r, f.finish("a catalog row")
}

// parseName parses the key of a name's row. Format 0 escapes the name as it does the bucket.
func parseName(key string) (bucket, name string, err error) {
	if bucket, name, err = keys.ParseName(key); err == nil {
		name, err = url.PathUnescape(strings.NewReplacer("+/", "", "=", "%").Replace(name))
	}
	return bucket, name, err
}

// decodeFooter decodes a footer: a magic, an entry for each chunk, and a checksum.
func decodeFooter(footer string) ([]format.Chunk, error) {
	const magic, entrySize, sumSize = "nvF\x01", 56, 4
	b, end := []byte(footer), len(footer)-sumSize
	u32, u64 := binary.BigEndian.Uint32, binary.BigEndian.Uint64
	if !strings.HasPrefix(footer, magic) || (end-len(magic))%entrySize != 0 || format.CRC(b[:end]) != u32(b[end:]) {
		return nil, damaged("a footer")
	}
	var chunks []format.Chunk
	for e := b[len(magic):end]; len(e) > 0; e = e[entrySize:] {
		chunks = append(chunks, format.Chunk{
			Stream: u64(e), First: u64(e[8:]), Count: u32(e[16:]), CRC: u32(e[20:]),
			Off: int64(u64(e[24:])), Len: int64(u64(e[32:])), Oldest: core.Ms(u64(e[40:])), Newest: core.Ms(u64(e[48:])),
		})
	}
	return chunks, nil
}

// decodeTrailer returns an object's kind, and where its footer lies.
func decodeTrailer(trailer string) (format.ObjectKind, format.FooterWindow, error) {
	const sumAt = format.TrailerSize - 4
	b, u64 := []byte(trailer), binary.BigEndian.Uint64
	if len(b) != format.TrailerSize || !strings.HasPrefix(trailer, "NOVA\x01") || format.CRC(b[:sumAt]) != binary.BigEndian.Uint32(b[sumAt:]) {
		return 0, format.FooterWindow{}, damaged("a trailer")
	}
	return format.ObjectKind(b[5]), format.FooterWindow{Off: int64(u64(b[8:])), Len: int64(u64(b[16:]))}, nil
}

// Record is a record of format 0.
type Record struct {
	Time core.Ms
	Data string
}

func decodeChunk(bytes string, c format.Chunk) ([]Record, error) {
	f := open(headChunk, bytes)
	f.require(format.CRC([]byte(bytes)) == c.CRC)
	oldest := f.ms()
	var records []Record
	for f.rest != "" {
		records = append(records, Record{Time: oldest + core.Ms(f.size()), Data: f.text()})
	}
	f.require(len(records) == int(c.Count) && c.Count > 0)
	return records, f.finish("a chunk")
}
