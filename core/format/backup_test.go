package format

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"nova/core"
)

func TestSealedRows(t *testing.T) {
	for _, size := range []int{0, 10, 2 * deflateFrom} {
		rows := []core.Row{{Version: core.Version{Key: "a", Rev: 7}, Val: strings.Repeat("v", size)}, {Version: core.Version{Key: "b", Rev: 1 << 40}}}
		object := Seal("key", EncodeRows(rows))
		val, err := Unseal("key", object)
		got, undecoded := DecodeRows(val)
		if err != nil || undecoded != nil || !slices.Equal(got, rows) || len(object) > 1000 {
			t.Errorf("a value of %d bytes is sealed in %d, and comes back with %v, %v", size, len(object), err, undecoded)
		}
		if _, err := Unseal("other", object); !errors.Is(err, ErrDamaged) {
			t.Errorf("under another key: %v", err)
		}
		for i := range len(object) {
			for _, damaged := range []string{object[:i], object[:i] + string([]byte{object[i] ^ 1}) + object[i+1:]} {
				if _, err := Unseal("key", damaged); !errors.Is(err, ErrDamaged) {
					t.Fatalf("damaged at byte %d: %v", i, err)
				}
			}
		}
	}
}

// Whatever decodes has one encoding.
func FuzzBackupValues(f *testing.F) {
	f.Add(EncodeRows([]core.Row{{Version: core.Version{Key: "a", Rev: 7}, Val: "v"}}))
	f.Add(Manifest{Parts: 2, Rows: 3, Bytes: 4, Took: 5, Cluster: "c", Stores: core.Stores{ByClass: [core.Classes][]core.Store{{"a"}}}}.Encode())
	f.Add(Restored{Generation: 1, Rev: 2, At: 3, Swept: "data/"}.Encode())
	f.Fuzz(func(t *testing.T, val string) {
		if rows, err := DecodeRows(val); err == nil && !isLogObject(val) && EncodeRows(rows) != val {
			t.Errorf("%q decodes to %v", val, rows)
		}
		if m, err := DecodeManifest(val); err == nil && m.Encode() != val {
			t.Errorf("%q decodes to %v", val, m)
		}
		if r, err := DecodeRestored(val); err == nil && r.Encode() != val {
			t.Errorf("%q decodes to %v", val, r)
		}
	})
}
