package mirror

import (
	"testing"

	"nova/core"
	"nova/core/keys"
)

func TestOnWhichBucketsAClusterStarts(t *testing.T) {
	has := func(key string) func(*Start) {
		return func(s *Start) { s.Listed = append(s.Listed, core.Item{Key: key}) }
	}
	live, later := func(s *Start) { s.State.Stopped = false }, func(s *Start) { s.Term++ }
	own, damaged := func(s *Start) { s.State = nil }, func(s *Start) { s.State, s.Damaged = nil, true }
	source, logged := func(s *Start) { s.CopiedInTerm = true }, func(s *Start) { s.Logged++ }
	check := func(name string, want Fitness, changes ...func(*Start)) {
		chosen := []core.Item{{Key: keys.Slot("s", 1, 0)}, {Key: keys.TermObject(1, 3)}, {Key: keys.Backup{Generation: 1, Rev: 7}.Manifest()}}
		plan := new(State).Plan(NewRun(1, "a"), nil, nil, chosen)
		plan.After.Stopped = true
		s := Start{Progress: Progress{Generation: 1, Term: 3, Logged: 7}, Listed: append(plan.Add, plan.Last...), State: &plan.After}
		for _, change := range changes {
			change(&s)
		}
		if got := s.Decide(); got != want {
			t.Errorf("%s: the fitness is %d, want %d", name, got, want)
		}
	}
	check("a copy of the stopped cluster", Adoptable)
	check("a copy of the running cluster", MadeLive, live)
	check("a server has started since", Outdated, later)
	check("a restore has followed", Outdated, func(s *Start) { s.Progress = Progress{Generation: 2} })
	check("a frozen server has gone on", Outdated, logged)
	check("the log has the last change", Adoptable, logged, has(keys.Log(1, 8, 1)))
	check("another run has begun", Unfinished, func(s *Start) { s.State.Pending = "b" })
	check("a restore has begun", Unfinished, func(s *Start) { s.State.Closed = true })
	check("a dead slot is not removed yet", Unfinished, has(keys.Slot("s", 0, 0)))
	check("the first run has only named the cluster", Unfinished, own, func(s *Start) { s.Bare, s.Listed = true, nil })
	check("somebody asks who runs", Adoptable, has(keys.Question(1)))
	check("an object is lost", Harmed, func(s *Start) { s.Listed = s.Listed[1:] })
	check("nova verify has found damage", Harmed, has(SuspectPrefix+"a"))
	check("an earlier release runs on the copy", Adoptable, live, later, has(keys.TermObject(1, 4)))
	check("and has returned to the source", Diverged, later, later, has(keys.TermObject(1, 4)))
	check("the state is damaged", Adoptable, damaged)
	check("and the copy is outdated", Outdated, damaged, later)
	check("a restored copy", Own, live, has(TakenKey))
	check("the cluster has passed a rehearsal's term", Diverged, own, later, has(TakenKey))
	check("or has reached it", Diverged, own, has(TakenKey), func(s *Start) { s.Nonce, s.NewestNonce = "a", "b" })
	check("a moved cluster whose term is damaged", Own, own, has(TakenKey), func(s *Start) { s.Nonce = "a" })
	check("a stale copy by another tool", Own, own, later)
	check("the source before the move", Own, own, source)
	check("the source after the move", Abandoned, own, source, later)
}

func TestOnlyAStarThatHasStoppedHasEnded(t *testing.T) {
	var listed []core.Item
	for _, step := range []struct {
		key   string
		ended bool
	}{
		{keys.TermObject(1, 1), false},
		{keys.ReadLease("a-1", 1, 1, 80), false},
		{keys.ReadLease("a-1", 1, 2, 80), false},
		{keys.ReadLease("a-1", 1, 2, 0), true},
		{keys.ReadLease("b", 1, 3, 80), false},
		{keys.ReadLease("b", 1, 3, 0), true},
		{keys.ReadLease("a-1", 2, 1, 80), false},
	} {
		listed = sorted(append(listed, core.Item{Key: step.key}))
		if StarsHaveEnded(listed) != step.ended {
			t.Errorf("after %s, want %t", step.key, step.ended)
		}
	}
}
