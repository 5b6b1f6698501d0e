package mirror

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
)

func TestOnWhichBucketsAClusterStarts(t *testing.T) {
	has := func(key string) func(*Start) {
		return func(s *Start) { s.Listed = append(s.Listed, core.Item{Key: key}) }
	}
	in := func(place string) func(*Start) {
		return func(s *Start) { s.ProposedIn = SiteIn(SiteOf(place).NoncePrefix() + "process/0/1") }
	}
	live, later := func(s *Start) { s.State.Stopped = false }, func(s *Start) { s.Term++ }
	own, damaged := func(s *Start) { s.State = nil }, func(s *Start) { s.State, s.Damaged = nil, true }
	logged, here, elsewhere := func(s *Start) { s.Logged++ }, in("s3://here"), in("s3://elsewhere")
	toRestore, toCopy := func(s *Start) { s.Use = ToRestore }, func(s *Start) { s.Use = ToCopy }
	unmarked := func(s *Start) {
		s.State, s.Listed = nil, slices.DeleteFunc(s.Listed, func(item core.Item) bool { return strings.HasPrefix(item.Key, Prefix) })
	}
	restored, receipt := func(s *Start) { s.Generation, s.Term = 2, 1 }, func(s *Start) { s.Receipt = MovesPrefix + "a" }
	beforeTheRun := func(s *Start) { s.Nonce = "p/0/0" }
	check := func(name string, want Fitness, changes ...func(*Start)) {
		chosen := []core.Item{{Key: keys.Slot("s", 1, 0)}, {Key: keys.TermObject(1, 3)}, {Key: keys.Backup{Generation: 1, Rev: 7}.Manifest()}}
		plan := new(State).Plan(NewRun(1, "a"), nil, nil, chosen)
		plan.After.Stopped = true
		s := Start{Progress: Progress{Generation: 1, Term: 3, Logged: 7}, Listed: append(plan.Add, plan.Last...), State: &plan.After, Site: SiteOf("s3://here")}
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
	check("and has returned to the source", Abandoned, later, later, has(keys.TermObject(1, 4)))
	check("the state is damaged", Adoptable, damaged)
	check("and the copy is outdated", Outdated, damaged, later)
	check("a restored copy", Own, live, has(TakenKey))
	check("the cluster has passed a rehearsal's term", Abandoned, own, later, has(TakenKey))
	check("or has reached it", Abandoned, own, has(TakenKey), func(s *Start) { s.Nonce, s.NewestNonce = "a", "b" })
	check("a moved cluster whose term is damaged", Own, own, has(TakenKey), func(s *Start) { s.Nonce = "a" })
	check("a bucket that no run has seen lacks a term", Own, unmarked, later)
	check("a copy that is ahead of a metastore of its source", Diverged, elsewhere, func(s *Start) { s.Term-- })
	check("an upload without its receipt", OtherUpload, unmarked, receipt, in("directory /data"))
	check("an upload with it", Own, unmarked, receipt, has(MovesPrefix+"a"))
	check("an upload that the directory has restored", Own, unmarked, receipt, here)
	check("an earlier upload in the same place", OtherUpload, unmarked, receipt, here, later)
	check("a copy that the directory has restored", Own, own, receipt, has(MovesPrefix+Restored))
	check("a rehearsal, after a term of an earlier release", OtherUpload, own, receipt, has(MovesPrefix+Restored), has(keys.GenerationObject(2)))
	check("a restored copy, whose metastore is rolled back", Own, own, receipt, here, has(MovesPrefix+Restored), has(keys.TermObject(1, 4)))
	check("a restore that was interrupted at once, after a term of an earlier release", Diverged, own, receipt, has(MovesPrefix+Restored), beforeTheRun)
	for _, use := range []func(*Start){toRestore, toCopy} {
		check("a copy that no server has used", Unused, use)
		check("also with a damaged state", Unused, use, damaged)
	}
	for _, use := range []func(*Start){func(*Start) {}, toRestore, toCopy} {
		check("the source before the move", Own, use, own, here)
		check("the source after the move", Abandoned, use, own, later, elsewhere)
		check("and after a move by an earlier release", Abandoned, use, own, later)
		check("the source after a restore of its copy", Abandoned, use, own, restored, elsewhere)
		check("a bucket that has lost its terms", Own, use, own, restored, has(keys.GenerationObject(2)))
		check("a term that is only proposed", Own, use, own, func(s *Start) { s.Proposed = 4 })
		check("whose object is written", Own, use, own, elsewhere, has(keys.TermObject(1, 4)), func(s *Start) { s.Proposed = 4 })
		check("a rehearsal with a later term", Diverged, use, own, elsewhere, has(keys.TermObject(1, 4)))
		check("a rehearsal with a later generation", Diverged, use, own, elsewhere, has(keys.GenerationObject(2)))
		check("a restore that was interrupted at once", Diverged, use, own, elsewhere, has(MovesPrefix+Restored), beforeTheRun)
		check("a duplicate of a source whose last run has failed", Own, use, own, elsewhere, has(MovesPrefix+Restored), beforeTheRun, has(FailedPrefix+"a"))
		check("a source that was restored, and left before its first term", Abandoned, use, own, restored, elsewhere, has(keys.GenerationObject(2)))
		check("a duplicate of a bucket that was restored earlier", Own, use, own, elsewhere, has(MovesPrefix+Restored), func(s *Start) { s.Nonce = "p/0/2" })
		check("a metastore that is rolled back", Own, use, own, here, has(keys.TermObject(1, 4)))
		check("with another spelling", Own, use, own, in("gs://here"), has(keys.TermObject(1, 4)))
		check("to a term of an earlier release", Own, use, own, has(keys.TermObject(1, 4)))
		check("an empty metastore", Own, use, own, func(s *Start) { s.Progress = Progress{} })
		check("a replica that lags", Own, use, own, later, func(s *Start) { s.Several = true })
		check("and is now the only one", Own, use, own, later, func(s *Start) { s.ProposedIn = SeveralSites })
	}
}

func TestAMetastoreConfirmsOnlyTheBucketOfItsTerm(t *testing.T) {
	here := SiteOf("s3://here")
	for takenIn, want := range map[Site]bool{here: true, "": true, SiteOf("s3://original"): false} {
		s := Start{Progress: Progress{Generation: 1, Term: 3, ProposedIn: takenIn}, Site: here, Listed: []core.Item{{Key: keys.TermObject(1, 3)}}}
		if s.IsConfirmed() != want {
			t.Errorf("with a term of site %q, want %t", takenIn, want)
		}
	}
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
