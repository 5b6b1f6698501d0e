package mirror

import (
	"strings"
	"testing"
)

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

func TestAVanishedCopyIsNamedAsCommandsTakeIt(t *testing.T) {
	const place = "directory /kept/objects"
	c := copier{place: place, history: History{Copies: []Done{{To: place}}}}
	if err := c.checkNew(); err == nil || !strings.Contains(err.Error(), "from directory /kept:") {
		t.Error(err)
	}
}
