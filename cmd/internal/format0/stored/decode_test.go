package stored

import (
	"strings"
	"testing"

	"nova/core/format"
)

// The migration deletes the rows that decode as format 0, so no row of format 1 may.
func FuzzNoRowHasBothFormats(f *testing.F) {
	for _, v := range []string{
		format.Stream{Bucket: "b", Name: "n"}.Encode(), format.Writer{Star: "s", End: 3}.Encode(),
		"\x01\x05\x01b\x01n\x00\x00\x02\x00\x00\x00", "\x01\x01\x02\x00\x01\x01", "nvF\x01",
	} {
		f.Add(v)
	}
	f.Fuzz(func(t *testing.T, v string) {
		_, oldStream := DecodeStream(v)
		_, newStream := format.DecodeStream(v)
		_, oldWriter := DecodeWriter(v)
		_, newWriter := format.DecodeWriter(v)
		if oldStream == nil && newStream == nil || oldWriter == nil && newWriter == nil {
			t.Errorf("%q decodes in both formats", v)
		}
		// The other decoders must not panic.
		_, _ = decodeRef(v)
		_, _ = decodeFooter(v)
		_, _, _ = decodeTrailer(v)
		_, _ = decodeChunk(v, format.Chunk{Count: 1, CRC: format.CRC([]byte(v))})
	})
}

func TestALongNameSpansComponents(t *testing.T) {
	long := strings.Repeat("a", 252)
	if bucket, name, err := parseName("name/a=20b/" + long + "=2+/f=25"); err != nil || bucket != "a b" || name != long+"/%" {
		t.Errorf("bucket %q, name %q, %v", bucket, name, err)
	}
}
