package mutants

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// checkGuard runs the mutants of the duties that violate invariant 1, 2 or 4 once more, with the
// guard. It must object to nine in ten, no later than the violation.
//
// The duties share some code with stars and operators' commands. A mutant that does its harm there
// counts as missed.
func checkGuard(t *testing.T, builds *Builds, results []Result) {
	var all int
	var missed []string
	for i, r := range results {
		if r.Fate != Killed || !slices.Contains([]int{1, 2, 4}, r.Law) || slices.ContainsFunc(r.Bug.Files(), isOutsideDuties) {
			continue
		}
		a, _, err := builds.Wake(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		args := append([]string{"run", "-seeds", strconv.FormatUint(r.Seed, 10)}, r.Bug.With...)
		out, _ := a.Command(t.Context(), builds.root, args...).Output() // It exits with 1.
		if all++; !strings.Contains(string(out), "objection: the guard objects") {
			missed = append(missed, r.Bug.Name)
		}
	}
	t.Logf("the guard objects to %d of %d mutants, and misses %v", all-len(missed), all, missed)
	if *only == "" && *sliceCount == 1 && (all == 0 || 10*len(missed) > all) {
		t.Error("it must object to nine in ten")
	}
}

func isOutsideDuties(file string) bool {
	return !slices.ContainsFunc([]string{"core/duty/", "core/protocol/", "core/plan/"}, func(dir string) bool { return strings.HasPrefix(file, dir) })
}
