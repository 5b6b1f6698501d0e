package story_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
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
	r.Count.Effects, r.Count.Duties[keys.Reap] = 40, 2
	r.Count.LawChecks[1], r.Count.LawChecks[3] = 5, 6
	const want = `seed 7: every invariant holds
  run        40 effects in 9.5 simulated seconds, with requests in the first 2.0
  started    3 processes: 2 star, 1 auditor
  asked      1 request: 1 append
  injected   7 faults: 2 slow, 1 dropped, 1 flaky, 1 jump, 2 others
  crashed    0 processes
  stars      acknowledged 0 records
  auditors   2 jobs: 2 reap
  buckets    slots: 1 written, 1 deleted; settled objects: 1 written, 0 deleted (each copy counts)
  checked    2 invariants, 11 times in all
  excused    nothing
`
	if diff := cmp.Diff(want, o.Text(r)); diff != "" {
		t.Error(diff)
	}
}

// sumLog counts the lines of a log by their events, and by the kinds of notes. It adds up the records of
// the notes that acknowledge them or give them up.
func sumLog(t *testing.T, log string) map[string]int {
	sums := map[string]int{}
	for line := range strings.Lines(log) {
		words := strings.Fields(line)[3:]
		if sums[words[0]]++; words[0] != "note" {
			continue
		}
		n, err := strconv.Atoi(words[2])
		if err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		sums["note "+words[1]]++
		if words[1] == "acked" || words[1] == "lost" && strings.Contains(line, " stream/") {
			sums[words[1]+" records"] += n/math.MaxUint32 + n%math.MaxUint32 // A chunk with the largest count is one.
		}
	}
	return sums
}

// Seeds run until one has given records up, and one has used an excuse.
func TestAnOverviewAgreesWithItsLog(t *testing.T) {
	tier.Computing(t)
	for seed, lost, excused := uint64(7), false, false; !lost || !excused; seed++ {
		if seed == 100 {
			t.Fatalf("records were lost: %t; something was excused: %t", lost, excused)
		}
		var o story.Overview
		var b strings.Builder
		r := sim.Run(sim.Config{Seed: seed, Scene: clients.Nova, Log: &b, Watch: o.Watch})
		log, totals := sumLog(t, b.String()), story.TotalsOf(r)
		both := []string{
			human.Count(log["reply"], "effect"),
			"injected   " + human.Count(log["FAULT"], "fault"),
			"crashed    " + human.Count(log["cut"], "process"),
			"acknowledged " + human.Count(log["acked records"], "record"),
			" " + human.Count(log["note "+core.NoteDutyRun.String()], "job"),
		}
		if n := log["lost records"]; n > 0 {
			lost, both = true, append(both, "every copy of "+human.Count(n, "record")+", whose loss")
		}
		for x, n := range r.Count.UsedExcuses() {
			excused, both = true, append(both, fmt.Sprint(" ", n, "  ", x.Meaning()))
		}
		wantAll(t, totals.Text(), both...)
		wantAll(t, o.Text(r), append(both, "started    "+human.Count(log["start"], "process"))...)
	}
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}
