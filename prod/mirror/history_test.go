package mirror

import "testing"

func TestACopyElsewhereEndsOnlyTheFailureOfATargetThatMayBeMistyped(t *testing.T) {
	at := now()
	h := History{Copies: []Done{{To: "disk", Began: at + 1}, {To: "earlier", Began: at - 1}}}
	for f, want := range map[Failure]bool{
		{To: "disk", At: at}:                 false,
		{To: "earlier", At: at}:              true,
		{To: "mistyped", At: at}:             false,
		{To: "offsite", At: at, Full: true}:  true,
		{To: "offsite", At: at, Unfit: true}: true,
	} {
		if got := h.stands(f); got != want {
			t.Errorf("%+v stands: %t, want %t", f, got, want)
		}
	}
}
