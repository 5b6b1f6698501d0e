package format

import (
	"errors"
	"fmt"

	"nova/core"
)

// ErrDamaged is wrapped by every decoder's error: no encoder of this version
// writes such bytes.
var ErrDamaged = errors.New("damaged")

// version is the first byte of every value; the second is its tag.
const version = 1

// tag says which kind of value follows, so that a decoder refuses every other
// kind. Tags are on disk: they never change.
type tag byte

const (
	tagRow tag = iota + 1
	tagChainConst
	tagChainHead
	tagChainTrim
	tagStream
	tagWriter
	tagSettleMark
	tagReapMark
	tagTrimMark
	tagTeardownMark
	tagBatchMark
	tagIntent
	tagParked
	tagNumber
	tagRetentionMark
	tagGone
	tagMembership
	tagName
	tagBasin
	tagStar
	tagPause
	tagToken
	tagRows
	tagManifest
	tagRestored
	tagDamagedRecords
	tagDamagedCopies
	tagEncryptedName
	tagTerm
	tagScrubProgress
	tagLogObject
	tagSource
	tagUnchecked
	tagCompressedRow
	tagCompressedWriter
)

var tagNames = [...]string{"?", "ref row", "chain constants", "chain head", "chain cursors", "stream descriptor", "writer record",
	"settle marker", "reap marker", "trim-check marker", "teardown marker", "batch marker", "intent", "parked marker", "number", "retention marker", "irrevocable record", "cluster",
	"name", "basin", "star", "pause", "access token", "rows", "manifest", "restore", "damaged records", "damaged copies", "name of an encrypted stream", "term",
	"progress of the scrub", "log object", "source", "unchecked object", "ref row with compressed chunks", "writer record with compressed chunks"}

// writer appends a value's fields: unsigned numbers as varints, signed numbers as
// zigzag varints, strings after their length.
type writer struct{ b []byte }

func beginValue(t tag, room int) writer {
	b := make([]byte, 0, room+2)
	return writer{append(b, version, byte(t))}
}

func (w *writer) end() string { return string(w.b) }

func (w *writer) uvarint(v uint64) {
	for v >= 0x80 {
		w.b = append(w.b, byte(v)|0x80)
		v >>= 7
	}
	w.b = append(w.b, byte(v))
}

func (w *writer) varint(v int64) { w.uvarint(uint64(v)<<1 ^ uint64(v>>63)) }

// size writes an offset, a length or a count of bytes, none of which is below zero.
// The decoder refuses a number that was.
func (w *writer) size(v int64) { w.uvarint(uint64(v)) }

func (w *writer) ms(v core.Ms) { w.varint(int64(v)) }

func (w *writer) text(s string) {
	w.uvarint(uint64(len(s)))
	w.b = append(w.b, s...)
}

// flags packs booleans, the first in the lowest bit.
func (w *writer) flags(fs ...bool) {
	var v byte
	for i, f := range fs {
		if f {
			v |= 1 << i
		}
	}
	w.b = append(w.b, v)
}

// reader takes a value's fields off the front. The first field that does not fit
// sets problem; every field after it is zero.
type reader struct {
	rest    string
	tag     tag
	problem string
}

func openValue(t tag, v string) reader {
	r := reader{rest: v, tag: t}
	switch {
	case len(v) < 2:
		r.fail("shorter than its head")
	case v[0] != version:
		r.fail("of another version")
	case v[1] != byte(t):
		r.fail("a value of another kind")
	default:
		r.rest = v[2:]
	}
	return r
}

// openEither opens a value that has a second tag for a form with more fields, and reports whether it has that one.
func openEither(short, long tag, v string) (r reader, isLong bool) {
	if len(v) >= 2 && v[1] == byte(long) {
		return openValue(long, v), true
	}
	return openValue(short, v), false
}

func (r *reader) fail(why string) {
	if r.problem == "" {
		r.problem, r.rest = why, ""
	}
}

func (r *reader) check(ok bool, why string) {
	if !ok {
		r.fail(why)
	}
}

// finish returns the first problem as an error. Bytes that are left over are one.
func (r *reader) finish() error {
	r.check(r.rest == "", "longer than its fields")
	if r.problem != "" {
		return fmt.Errorf("decode %s: %s: %w", tagNames[r.tag], r.problem, ErrDamaged)
	}
	return nil
}

// Uvarint takes a number off the front of s: seven bits a byte, the lowest first.
// It reports false if s does not begin with a number in its shortest form. The
// decoders of requests and of recordings use it too.
func Uvarint(s string) (v uint64, rest string, ok bool) {
	for k := range len(s) {
		c := s[k]
		if k == 9 && c > 1 || k > 0 && c == 0 { // over 64 bits, or not the shortest form
			break
		}
		v |= uint64(c&0x7f) << (7 * uint(k))
		if c < 0x80 {
			return v, s[k+1:], true
		}
	}
	return 0, s, false
}

func (r *reader) uvarint() uint64 {
	v, rest, ok := Uvarint(r.rest)
	if !ok {
		r.fail("a number that is cut short or not in its shortest form")
		return 0
	}
	r.rest = rest
	return v
}

func (r *reader) varint() int64 {
	v := r.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (r *reader) ms() core.Ms { return core.Ms(r.varint()) }

func (r *reader) size() int64 {
	v := r.uvarint()
	r.check(v <= 1<<63-1, "a size below zero")
	if r.problem != "" {
		return 0
	}
	return int64(v)
}

func (r *reader) uvarint32() uint32 {
	v := r.uvarint()
	r.check(v <= 1<<32-1, "a number that is too large for its field")
	if r.problem != "" {
		return 0
	}
	return uint32(v)
}

func (r *reader) byte() byte {
	if r.rest == "" {
		r.fail("shorter than its fields")
		return 0
	}
	c := r.rest[0]
	r.rest = r.rest[1:]
	return c
}

func (r *reader) text() string {
	n := r.uvarint()
	if n > uint64(len(r.rest)) {
		r.fail("a string that is cut short")
		return ""
	}
	s := r.rest[:n]
	r.rest = r.rest[n:]
	return s
}

func (r *reader) flags(fs ...*bool) {
	v := r.byte()
	for i, f := range fs {
		*f = v&(1<<i) != 0
	}
	r.check(v>>len(fs) == 0, "flags that do not exist")
}

// count reads how many elements follow. Each takes at least atLeast bytes: a count
// that the remaining bytes cannot hold is refused before anything is allocated.
func (r *reader) count(atLeast int) int {
	n := r.uvarint()
	if n > uint64(len(r.rest)/atLeast) {
		r.fail("more elements than bytes")
		return 0
	}
	return int(n)
}

func (r *reader) class() core.Class {
	c := r.byte()
	r.check(c < core.Classes, "a storage class that does not exist")
	if r.problem != "" {
		return 0
	}
	return core.Class(c)
}

func (w *writer) class(c core.Class) { w.b = append(w.b, byte(c)) }

func (w *writer) window(v FooterWindow) {
	w.size(v.Off)
	w.size(v.Len)
}

func (r *reader) window() FooterWindow {
	v := FooterWindow{Off: r.size()}
	v.Len = r.size()
	r.check(v.Off <= 1<<63-1-v.Len, "a window beyond every object")
	return v
}

func (w *writer) stores(ss []core.Store) {
	w.uvarint(uint64(len(ss)))
	for _, s := range ss {
		w.text(string(s))
	}
}

// MaxStores is the most stores that a chain's bucket set has.
const MaxStores = 3

func (r *reader) stores() []core.Store { return r.storesUpTo(MaxStores) }

func (r *reader) storesUpTo(most int) []core.Store {
	n := r.count(1)
	r.check(n <= most, "more stores than there may be")
	if r.problem != "" || n == 0 {
		return nil
	}
	ss := make([]core.Store, n)
	for i := range ss {
		ss[i] = core.Store(r.text())
		for j := range i {
			r.check(ss[j] != ss[i], "a store twice in one bucket set")
		}
	}
	return ss
}
