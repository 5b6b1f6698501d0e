package story

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

func TestAStorySaysWhyAJobGaveUp(t *testing.T) {
	const lane, otherLane = "3.0", "3.1"
	turn := func(path string, op core.Op, outcome core.Outcome, passed ...string) *sim.Event {
		return &sim.Event{Proc: "auditor-0#1", Path: path, What: "reply", Op: &op, Reply: &core.Reply{Outcome: outcome}, Passed: passed}
	}
	explained := func(e *sim.Event, step, why string) *sim.Event {
		e.Reasons = []sim.Reason{{Path: e.Path, Step: step, Text: why}}
		return e
	}
	get, tail := core.Get(keys.Trim(1)), core.Op{Kind: core.KReadTail, Store: "std-a", Key: "data/x"}
	ending := func(outcome core.Outcome) *sim.Event {
		return turn(lane, get, outcome, stepRunDuty, "duty.first", "duty.last", stepPostpone)
	}
	for want, turns := range map[string][]*sim.Event{
		"duty.last: its get trim/1 has got no definite answer":                     {ending(core.Unknown)},
		"duty.last: its get trim/1 was refused":                                    {turn(lane, get, core.Refused, "duty.first"), turn(lane, tail, core.Absent, "duty.first"), ending(core.OK)},
		"duty.last: its " + tail.Kind.String() + " std-a/data/x has found nothing": {turn(lane, tail, core.Absent, "duty.first"), ending(core.OK)},
		"duty.first: it is too early":                                              {turn(lane, get, core.Conflict, "duty.first"), explained(turn(lane, get, core.OK, "duty.first"), "duty.first", "it is too early"), ending(core.OK)},
		"duty.last: a row is malformed":                                            {explained(ending(core.OK), stepRunDuty, "a row is malformed")},
		"duty.last: " + noReason: {
			explained(turn(lane, get, core.OK, "duty.first"), "duty.first", "of the lane's earlier marker"),
			turn(lane, get, core.Unknown, stepPostpone, stepBeginJob),
			explained(turn(otherLane, get, core.Unknown, "duty.first"), "duty.first", "of another lane"),
			ending(core.Absent),
		},
	} {
		postponement := turn(lane, core.Txn(core.Del(keys.DueRetention(0, 5, 1))), core.OK)
		postponement.What, postponement.Step, postponement.Broke = "land", stepPostpone, true
		text := Tell(append(turns, postponement), &law.Breach{Law: law.Drains}).Text()
		if strings.Count(text, "the job gave up") != 1 || !strings.Contains(text, "\n  the job gave up in "+want+"\n") {
			t.Errorf("want %q once:\n%s", want, text)
		}
	}
}

func TestEveryJobThatGivesUpInASeedHasAReason(t *testing.T) {
	tier.Long(t)
	var words strings.Builder
	for seed := range uint64(8) {
		var all []*sim.Event
		sim.Run(sim.Config{Seed: seed, Scene: clients.Nova, Instant: true, Watch: func(e *sim.Event) { all = append(all, e) }})
		for i, e := range all {
			if e.What != "land" || e.Step != stepPostpone {
				continue
			}
			why := givingUpWords(all[:i+1])
			if !strings.HasPrefix(why, "the job gave up in ") || strings.HasSuffix(why, noReason) {
				t.Errorf("seed %d, line %d: %s", seed, e.Line, why)
			}
			words.WriteString(why + "\n")
		}
	}
	for _, want := range []string{failureWords[core.Unknown], failureWords[core.Conflict], "protocol.claimReadKey: another settler has claimed the chain"} {
		if !strings.Contains(words.String(), want) {
			t.Errorf("no job gives up with %q", want)
		}
	}
}
