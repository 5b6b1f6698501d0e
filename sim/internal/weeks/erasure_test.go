package weeks

import (
	"testing"

	"nova/internal/testkit/tier"
)

// The chain never has ten slots for each stream, so its records wait for the age cap.
func TestOnABusyServerAnErasureEndsWithin27HoursAndCausesNoRound(t *testing.T) {
	tier.Computing(t)
	const neighbours = 160
	o := run(t, Load{
		Tick: minute, For: 40 * hour, RecordBytes: 100, Streams: neighbours, SkipTicks: 239,
		RunEvery: 9 * hour, RunRecords: 9 * 60, DeleteRuns: true, PollEvery: minute, Shards: 1,
	})
	if o.Late < 18*hour {
		t.Errorf("no erasure has waited for the age cap: the longest took %d minutes", o.Late/minute)
	}
	o.lateAtMost(27 * hour)
	o.atMost(1.1, "rewrites of a neighbour", o.Rewrites, neighbours)
}

func TestOnASmallServerAnErasureEndsWithin36Minutes(t *testing.T) {
	tier.Computing(t)
	o := run(t, Load{
		Tick: minute, For: 3 * hour, RecordBytes: 100, Streams: 40, SkipTicks: 9,
		RunEvery: 50 * minute, RunRecords: 10, DeleteRuns: true, Shards: 1,
	})
	if o.Late == 0 {
		t.Error("no stream was deleted")
	}
	o.lateAtMost(36 * minute)
}
