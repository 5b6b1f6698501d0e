package store_test

import (
	"slices"
	"testing"

	"nova/core"
)

// Only a store's first GET goes through the SDK's middleware. Later ones must address the same keys
// and understand errors, with one request each.
func TestLaterGetsAreLikeTheFirst(t *testing.T) {
	home := newShop(t, mine)
	s, _ := ownedStore(t, home.URL, nil)
	for _, key := range []string{"first", "data/a%2Fb/1~2@3-4", "chain/é +?#&/1", "first"} {
		object := core.Obj{Store: "st", Key: key}
		do(t, s, core.ReadTail(object, 3), nil, core.Absent)
		put(t, s, key, "value")
		home.requests()
		before := home.sdkGets.Load()
		if r := do(t, s, core.ReadRange(object, 1, 3), nil, core.OK); r.Val != "alu" || r.Size != 5 {
			t.Errorf("%s: %q of %d bytes", key, r.Val, r.Size)
		}
		do(t, s, core.ReadRange(object, 9, 3), nil, core.OutOfRange)
		if after := home.sdkGets.Load(); before == 0 || after != before {
			t.Errorf("%s: the SDK sent %d GETs at first and %d later, want some and none", key, before, after-before)
		}
		if got, want := home.requests(), "GET /bucket/"+mine.ID+"/"+key; !slices.Equal(got, []string{want, want}) {
			t.Errorf("requests %q, want %q twice", got, want)
		}
		if _, err := s.Delete(t.Context(), []string{key}); err != nil {
			t.Fatal(err)
		}
	}
}
