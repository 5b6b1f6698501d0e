package guard

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestRangesAreASet(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var rs ranges
		var model [24]bool
		for range 30 {
			from := rapid.Uint64Range(0, 24).Draw(t, "from")
			end := rapid.Uint64Range(from, 24).Draw(t, "end")
			part := model[from:end]
			if rs.cover(from, end) == slices.Contains(part, false) || rs.meet(from, end) != slices.Contains(part, true) {
				t.Fatalf("%v is wrong about [%d, %d) of %v", rs, from, end, model)
			}
			adds := rapid.Bool().Draw(t, "adds")
			for i := range part {
				part[i] = adds
			}
			if adds {
				rs.add(from, end)
			} else {
				rs.remove(from, end)
			}
		}
	})
}
