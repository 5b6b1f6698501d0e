package explore

import "testing"

// Law 4 allows a deletion to be early by as much as the clocks of the actors are apart.
func TestSpread(t *testing.T) {
	w := reapTwo()
	if w.clockSpread() != 0 {
		t.Errorf("%d ms, of clocks that agree", w.clockSpread())
	}
	w.Actors[0].Skew, w.Actors[1].Skew = -20, 30
	if w.clockSpread() != 50 {
		t.Errorf("%d ms, want 50", w.clockSpread())
	}
}
