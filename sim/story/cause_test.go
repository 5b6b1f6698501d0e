package story_test

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/story"
	"nova/sim/world"
)

// leakedSlot is a run in which a trim-check passes a slot that it has failed to delete.
func leakedSlot() (slot string, all []*sim.Event) {
	env := &core.Env{Dials: core.SpecDials(), Stores: core.Stores{ByClass: [core.Classes][]core.Store{{"std-a"}}}}
	land := func(step string, op core.Op) *sim.Event {
		e := &sim.Event{Proc: "auditor-0#1", Env: env, Role: "trimcheck", Path: "1.0", Step: step, What: "land", Op: &op, Reply: &core.Reply{}}
		for _, w := range op.Txn {
			e.Changes = append(e.Changes, world.Change{Kind: world.RowPut, Key: w.Version.Key, Val: w.Val, Rev: int64(len(all) + 1)})
		}
		all = append(all, e)
		return e
	}
	slot = keys.Slot("s", 1, 0)
	land("setup", core.Txn(
		core.Put(keys.ChainConst("s", 1), format.ChainConst{Stores: []core.Store{"std-a"}, Pipeline: 1}.Encode()),
		core.Put(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: 2}.Encode()),
		core.Put(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 1}.Encode()),
		core.Put(keys.DueSettle(0, 5, "s", 1), format.SettleMarker{}.Encode()),
		core.Put(keys.DueTrimCheck(0, 5, "s", 1), format.TrimCheckMarker{}.Encode())))
	failed := land("duty.trimDeleteSlots", core.Delete(core.Obj{Store: "std-a", Key: slot}))
	failed.Met, failed.Reply.Outcome = sim.Outage, core.Unknown
	land("duty.trimRaiseTrimmed", core.Txn(core.Put(keys.ChainTrim("s", 1), format.ChainTrim{Rewritten: 1, Trimmed: 1}.Encode())))
	return slot, all
}

func TestASlotBelowTrimmedHasNoWatcher(t *testing.T) {
	slot, all := leakedSlot()
	watchers, marker := story.NewWatchers(all, []string{slot}), keys.DueTrimCheck(0, 5, "s", 1)
	for i, want := range [][]story.WatchChange{
		{{Object: slot, Marker: marker, Queue: "trimcheck", Begins: true}}, nil, {{Object: slot, Marker: marker, Queue: "trimcheck"}},
	} {
		if got := watchers.Follow(all[i]); !slices.Equal(got, want) {
			t.Errorf("%s changes %v, want %v", all[i].Step, got, want)
		}
	}
}

func TestOnlyAnObjectionMakesAJobGuilty(t *testing.T) {
	slot, all := leakedSlot()
	breach := &law.Breach{Law: law.Watched, What: slot + ": the slot is below trimmed"}
	text := story.Tell(all, breach).Text()
	if !strings.Contains(text, "the guilty step is not known") || strings.Contains(text, "this write") {
		t.Error(text)
	}
	all[2].Objection = "trimmed passes slots that were not seen deleted"
	later := &sim.Event{Proc: "star-0#2", What: "land", Op: new(core.Txn(core.Put("x", ""))), Reply: &core.Reply{}, Broke: true}
	wantAll(t, story.Tell(append(all, later), breach).Text(), all[2].Objection, "an outage of std-a",
		"the guilty job is that of auditor-0#1 (trimcheck) in duty.trimRaiseTrimmed: txn chain/s/1/trim", "put  chain/s/1/trim")
}

// failingTrial makes a trial fail while a correct write lands.
type failingTrial struct{ sim.Laws }

func (failingTrial) WorldChanged(s *sim.Sim, _ *core.Op, _ []world.Change) {
	defer s.BeginTrial()()
	var call core.Call
	x, op := s.TrialExchange(s.Now()), core.Txn(core.Del("in/trial"))
	call.Await(x.Start(), op)
	s.TrialTurn(&x, "gc", nil)
	call.Await(x.Deliver(x.Effects[0].Path, core.Reply{}), op)
	s.TrialTurn(&x, "gc", nil)
	s.BreakLaw(law.Acked, "the trial has a wrong result")
}

func TestATrialIsNotBlamedOnTheWriteThatBeganIt(t *testing.T) {
	var all []*sim.Event
	r := sim.Run(sim.Config{Watch: func(e *sim.Event) { all = append(all, e) }, Scene: func(s *sim.Sim) {
		clients.Nova(s)
		s.Laws = failingTrial{s.Laws}
	}})
	text := story.Tell(all, r.Breach).Text()
	wantAll(t, text, "trial#1 (gc), on a copy of the cluster", "del  in/trial")
	if slices.ContainsFunc(all, func(e *sim.Event) bool { return e.Broke }) {
		t.Errorf("an effect of the run is blamed:\n%s", text)
	}
}

func TestAStoryHasWhatTheOutcomeDependsOn(t *testing.T) {
	slot, all := leakedSlot()
	read := func(actor, role, step string) *sim.Event {
		op := core.Scan("a", "b", 1)
		return &sim.Event{Proc: actor + "#2", Actor: actor, Role: role, Path: "1", Step: step, What: "land", Op: &op, Reply: &core.Reply{}}
	}
	all = append(all[:2], read("auditor-0", "trimcheck", "duty.drainFillPage"), read("auditor-0", "settle", "duty.drainFillPage"),
		read("restorer", "host", "backup.checkReadStamp"), read("star-0", "star", "serve.rightReadHead"))
	text := story.Tell(all, &law.Breach{Law: law.Drains, What: slot + " is not deleted"}).Text()
	wantAll(t, text, "due markers of trimcheck [duty.drainFillPage]", "check or restore [backup.checkReadStamp]")
	if strings.Contains(text, "markers of settle") || strings.Contains(text, "write lease") {
		t.Errorf("the slot waits for neither a settlement nor a star:\n%s", text)
	}
	later, answer := read("star-0", "star", "serve.claimsReadStreams"), read("star-0", "star", "serve.starGiveAnswer")
	answer.What, answer.Op, answer.Broke = "give", new(core.Give("star", "")), true
	wantAll(t, story.Tell(append(all, later, answer), &law.Breach{Law: law.Acked}).Text(), "write lease [serve.rightReadHead]")
}

// A row is put and logged, and then deleted without a copy for the log.
func TestAStoryFollowsEveryKindOfRowAndItsCopy(t *testing.T) {
	for _, row := range []string{
		keys.Basin("basin-1"), keys.Token("t"), keys.Stream(1), keys.Trim(1), keys.Name("b", "n"), keys.Producer(1), keys.EmptyHint(1),
		keys.StreamLease(1), keys.StreamCounter(1), keys.Star("s"), keys.Auditor("a"), keys.Decommission("s"), keys.Mint("s", core.Standard),
		keys.Restored(2), keys.Pause(keys.GC),
	} {
		var all []*sim.Event
		write := func(kind world.ChangeKind, rows ...string) {
			e := &sim.Event{Proc: "p#1", What: "land", Op: new(core.Txn(core.Del(rows[0]))), Reply: &core.Reply{}}
			for _, key := range rows {
				e.Changes = append(e.Changes, world.Change{Kind: kind, Key: key})
			}
			all = append(all, e)
		}
		write(world.RowPut, row, keys.ChangePrefix+row)
		write(world.RowDel, keys.ChangePrefix+row)
		write(world.RowDel, row)
		write(world.RowPut, keys.Basin("other"), keys.ChangePrefix+keys.Basin("other"))
		var got []string
		for _, e := range story.Tell(all, &law.Breach{Law: law.Acked, What: row + " has returned, and its deletion was acknowledged"}).Events {
			got = append(got, e.Verb+" "+e.Object+": "+e.Why)
		}
		name := story.ShortKey(row)
		if want := []string{
			"puts " + name + ": the row itself, with a copy for the change log",
			"removes change/" + name + ": its copy for the change log",
			"removes " + name + ": the row itself",
		}; !slices.Equal(got, want) {
			t.Errorf("the story is %q, want %q", got, want)
		}
	}
}
