package backup

import (
	"testing"

	"nova/core/keys"
)

func TestOnlyLaterObjectsOfEarlierTermsAreVoid(t *testing.T) {
	var h History
	for _, object := range []struct {
		generation  uint32
		stamp, term int64
		void        bool
	}{
		{1, 5, 0, false},
		{1, 6, 32766, false},
		{1, 6, 32767, false},
		{1, 7, 32766, true},
		{1, 8, 0, false},     // of an older release
		{1, 9, 32768, false}, // It wraps around, and so sorts first.
		{1, 9, 32767, false},
		{1, 10, 32767, true},
		{1, 11, 32770, false},
		{2, 3, 1, false},
	} {
		key := keys.LogInTerm(object.generation, object.stamp, keys.LogTermOf(object.term), 3)
		if void := h.Void(key); void != object.void {
			t.Errorf("%+v: void is %v", object, void)
		}
	}
}
