package fuzz

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/faults/boundaries/source"
	"nova/internal/testkit/tier"
)

const (
	reapDelete  = "duty.reapDelete:delete"
	reapResolve = "duty.reapResolve:txn"
	reapWait    = "duty.reapWaitGrace:wait"
)

func mustTargets(t *testing.T, all []string, edited ...string) Targets {
	t.Helper()
	targets, err := targetsOf("main", source.Change{All: all, Edited: edited})
	if err != nil {
		t.Fatal(err)
	}
	return targets
}

func TestEverySecondSeedTakesTheNextTarget(t *testing.T) {
	targets := mustTargets(t, []string{reapWait, reapDelete}, reapDelete)
	var got []string
	for seed := range uint64(22) {
		target := targets.take(seed)
		if targets.note(target, true); (target == "") != (seed%2 == 1) {
			t.Errorf("seed %d has the target %q", seed, target)
		}
		if target != "" {
			got = append(got, strings.TrimPrefix(target, reapDelete))
		}
	}
	want := []string{"=refusal", "=late", "", "=lost-reply", "=pause", "=slow", "=jump", "=damaged-row", reapWait, reapWait + "=pause", "=refusal"}
	if !slices.Equal(got, want) {
		t.Errorf("the targets are %q, want %q", got, want)
	}
	if report := targets.report(1); !strings.Contains(report, "2 of the 2 steps") || !strings.HasSuffix(report, reapWait+" (2 seeds), and 1 more in failures.txt\n") {
		t.Error(report)
	}
}

func TestAMissedTargetGetsMoreSeeds(t *testing.T) {
	targets := mustTargets(t, []string{reapDelete, reapResolve})
	for range seedsPerTarget {
		target := targets.take(0)
		if targets.note(target, false); target != reapDelete+"=refusal" {
			t.Fatalf("the search has gone on to %s", target)
		}
	}
	if target := targets.take(0); target != reapResolve+"=refusal" {
		t.Errorf("the next target is %s", target)
	}
}

func TestAStepThatTheBuildLacksIsRefused(t *testing.T) {
	if _, err := targetsOf("main", source.Change{All: []string{"duty.reapAnew:get"}}); err == nil || !strings.Contains(err.Error(), "go generate") {
		t.Errorf("got %v", err)
	}
}

func TestAnAimedSearchSaysWhatItReached(t *testing.T) {
	tier.Long(t)
	const mint = "serve.mintWriteEpoch:txn" // A star begins its chain long before any object can be deleted.
	o := options(t, t.TempDir(), "panic", 4)
	o.Targets = mustTargets(t, []string{mint, reapDelete})
	wantSearch(t, t.Context(), o, 1, "at 1 of the 2 steps of the machines that differ from main:\n",
		"reached      "+mint+" (1 seed)\n", "not reached  "+reapDelete+"\n", "found by seed 2 --at "+reapDelete+"=refusal\n")
}

func TestTargetsFollowFromTheWorkingTree(t *testing.T) {
	tier.Tools(t)
	tree := t.TempDir()
	if err := os.CopyFS(filepath.Join(tree, "core"), os.DirFS("../../../core")); err != nil {
		t.Fatal(err)
	}
	run := func(script string) {
		t.Helper()
		shell := exec.CommandContext(t.Context(), "sh", "-ec", script)
		shell.Dir = tree
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	const commit = "git add .; git -c user.name=test -c user.email=test@example.com commit -qm test"
	wantFirst := func(since, want string) {
		t.Helper()
		targets, err := TargetsSince(t.Context(), filepath.Join(tree, "core"), since)
		if got := targets.take(0); err != nil || got != want {
			t.Errorf("since %s the first target is %q, want %q: %v", since, got, want, err)
		}
	}
	run("touch go.mod; git init -q; " + commit)
	run("sed 's/NoteReapDeleted, 1/NoteReapDeleted, 2/' core/duty/reapcheck.go >core/duty/moved.go; rm core/duty/reapcheck.go")
	wantFirst("HEAD", reapDelete+"=refusal")
	run(commit)
	wantFirst("HEAD", "")
}
