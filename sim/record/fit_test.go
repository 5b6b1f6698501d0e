package record

import "testing"

func TestWithoutAMutantOnlyRequestsMakeARecordStale(t *testing.T) {
	lines := []*Line{{Do: DoLand}, {Do: DoLand}, {Do: DoLand}, {Do: DoAsk}, {Do: DoAsk}}
	for _, c := range []struct {
		mutant  string
		missing int // the first lines
		want    bool
	}{{"m", 2, false}, {"m", 3, true}, {"", 4, false}, {"", 5, true}} {
		fit := &Fit{Lines: len(lines), Missing: make([]string, c.missing), unused: map[*Line]bool{}}
		for _, l := range lines[:c.missing] {
			fit.unused[l] = true
		}
		if got := (&Record{Planted: c.mutant, Lines: lines}).IsStale(fit); got != c.want {
			t.Errorf("with the mutant %q and %d missing lines, it is stale: %t", c.mutant, c.missing, got)
		}
	}
}
