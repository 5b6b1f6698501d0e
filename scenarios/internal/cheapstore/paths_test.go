package cheapstore

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPathsStaySortedWhilePagesComeAndGo(t *testing.T) {
	var set sortedPaths
	var want []string
	order := rand.New(rand.NewPCG(1, 2))
	for range 2 { // The first pass adds every path, and the second removes it.
		for _, n := range order.Perm(3 * pageLimit) {
			path := fmt.Sprint(n)
			if i, found := slices.BinarySearch(want, path); found {
				set, want = set.without(path), slices.Delete(want, i, i+1)
			} else {
				set, want = set.with(path), slices.Insert(want, i, path)
			}
			if n%64 != 0 {
				continue
			}
			var got []string
			for path := set.next(""); path != ""; path = set.next(path + "\x00") {
				got = append(got, path)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("after %s the set has %q, want %q", path, got, want)
			}
		}
	}
	if len(set) > 0 {
		t.Errorf("%d pages are left", len(set))
	}
}
