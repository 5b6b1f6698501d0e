package story_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/story"
	"nova/sim/world"
)

func TestOverviewCountsEvents(t *testing.T) {
	slot := keys.Slot("star-0", 1, 0)
	events := []sim.Event{
		{What: "start", Actor: "star-0"}, {What: "start", Actor: "star-1"}, {What: "start", Actor: "auditor-0"},
		{What: "ask", Request: &sim.Request{Kind: "append"}},
		{What: "land", Changes: []world.Change{
			{Kind: world.ObjectPut, Key: slot}, {Kind: world.ObjectPut, Key: keys.Log(1, 2, 3)}, {Kind: world.RowPut, Key: keys.ChainHead("star-0", 1)},
			{Kind: world.ObjectPut, Key: keys.Settled{Bucket: "b"}.Key()}, {Kind: world.ObjectDel, Key: slot},
		}},
	}
	for _, kind := range []string{"slow", "pause", "late", "slow", "jump", "flaky", "dropped"} {
		events = append(events, sim.Event{What: "FAULT", Text: kind})
	}
	var o story.Overview
	for i := range events {
		o.Watch(&events[i])
	}
	r := &sim.Report{Seed: 7, Duration: 9500, FaultsEndedAt: sim.Epoch + 2000}
	r.Count.Effects, r.Count.Notes[core.NoteAcked], r.Count.Duties[keys.Reap] = 40, 3, 2
	r.Count.LawChecks[1], r.Count.LawChecks[3] = 5, 6
	const want = `seed 7: every invariant holds
  run        40 effects in 9.5 simulated seconds, with faults in the first 2.0
  started    3 processes: 2 star, 1 auditor
  asked      1 request: 1 append
  injected   7 faults: 2 slow, 1 dropped, 1 flaky, 1 jump, 2 others
  crashed    0 processes
  stars      acknowledged 3 records
  auditors   2 jobs: 2 reap
  buckets    slots: 1 written, 1 deleted; settled objects: 1 written, 0 deleted
  checked    2 invariants, 11 times in all
`
	if diff := cmp.Diff(want, o.Text(r)); diff != "" {
		t.Error(diff)
	}
}
