package backup

import (
	"testing"

	"nova/core"
)

func TestAFlushCountsOnlyAfterARecentListing(t *testing.T) {
	d := core.SpecDials()
	var g Gate
	if g.FlushCounts(&d, Instant{1, 1}) {
		t.Error("a flush counts without a listing")
	}
	g.Listed(Instant{5000, 1000})
	g.Listed(Instant{9000, 900}) // It began earlier, before the wall clock was set back.
	for logged, want := range map[Instant]bool{
		{4000, 0}:    true, // before the listing
		{5250, 1250}: true,
		{5251, 1001}: false, // the machine was suspended
		{4000, 1251}: false, // the wall clock was set back
	} {
		if got := g.FlushCounts(&d, logged); got != want {
			t.Errorf("a flush at %v counts: %v", logged, got)
		}
	}
}
