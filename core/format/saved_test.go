package format

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

func TestAFooterKeepsBothLengthsOfAChunk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		chunks := []Chunk{{Stream: 1, Count: 1, Len: rapid.Int64Range(1, MaxChunkLen).Draw(t, "length"), Saved: drawSaved(t)}}
		if f, err := DecodeFooter(string(EncodeFooter(chunks))); err != nil || !slices.Equal(f.Chunks(), chunks) {
			t.Fatalf("%+v comes back as %+v: %v", chunks, f.Chunks(), err)
		}
	})
}

func TestSavedBytesPrecedeTheLengthInAFooter(t *testing.T) {
	f := EncodeFooter([]Chunk{{Stream: 1, Count: 1, Len: 0x0405060708, Saved: 0x010203}})
	if got := string(f[footerHead+32:][:8]); got != "\x01\x02\x03\x04\x05\x06\x07\x08" {
		t.Errorf("the lengths are stored as %x", got)
	}
}

// Rows of earlier formats have no saved bytes, and must stay valid.
func TestSavedBytesEndARowUnlessAllAreZero(t *testing.T) {
	spans := func(saved int64) string {
		return Ref{Kind: SpanRow, End: 2, Star: "s", Stores: []core.Store{"a"}, Spans: []Span{
			{Chunk: Chunk{Count: 1, Len: 5}}, {Slot: 1, Chunk: Chunk{First: 1, Count: 1, Len: 5, Saved: saved}},
		}}.Encode()
	}
	entries := func(saved int64) string {
		return Ref{Kind: CatalogRow, End: 1, Entries: []Entry{{Count: 1, Saved: saved}}}.Encode()
	}
	writer := func(saved int64) string { return Writer{Star: "s", Saved: saved}.Encode() }
	decodeRef := func(v string) error { _, err := DecodeRef(v); return err }
	decodeWriter := func(v string) error { _, err := DecodeWriter(v); return err }
	for name, c := range map[string]struct {
		encode      func(saved int64) string
		decode      func(string) error
		tag, ending string
	}{
		"spans":   {spans, decodeRef, "\x22", "\x00\x09"},
		"entries": {entries, decodeRef, "\x22", "\x09"},
		"writer":  {writer, decodeWriter, "\x23", "\x09"},
	} {
		plain, compressed := c.encode(0), c.encode(9)
		retagged := plain[:1] + c.tag + plain[2:]
		if compressed != retagged+c.ending || c.decode(plain) != nil || c.decode(compressed) != nil {
			t.Errorf("%s: %x becomes %x: %v, %v", name, plain, compressed, c.decode(plain), c.decode(compressed))
		}
		if zeros := retagged + strings.Repeat("\x00", len(c.ending)); c.decode(zeros) == nil {
			t.Errorf("%s: %x decodes", name, zeros)
		}
	}
}
