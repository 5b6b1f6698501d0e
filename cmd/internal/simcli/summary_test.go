package simcli

import (
	"os"
	"strings"
	"testing"

	"nova/core/keys"
	"nova/core/law"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/coverage"
	"nova/sim/runner"
)

func TestAPassSaysWhatWasTested(t *testing.T) {
	tier.Long(t)
	args := []string{"sim", "run", "--seeds", "6..8", "--effects", "200"}
	_, out, _ := nova(t, "", args...)
	if !strings.HasPrefix(out, "PASS: every invariant held in 2 simulated clusters (seeds 6 to 7).\n") || strings.Count(out, "\n") > 30 ||
		strings.Contains(out, "=") || !strings.HasSuffix(out, ": nova sim run --seeds 8..10 --effects 200\n") {
		t.Errorf("it says:\n%s", out)
	}
	names := []string{"simulated", "injected", "crashed", "stars", "auditors", "excused"}
	for _, row := range faults.Table {
		names = append(names, row.Name)
	}
	for _, name := range names {
		if !strings.Contains(out, "\n  "+name+" ") {
			t.Errorf("%s has no line", name)
		}
	}
	if _, all, _ := nova(t, "", append(args, "--counters")...); !strings.Contains(all, "\noutcomes: ") || !strings.HasSuffix(all, out) {
		t.Errorf("with --counters it says:\n%s", all)
	}
}

func TestAPassExplainsItsExtraRuns(t *testing.T) {
	result := rangeResult{Range: runner.Range{To: 1000}}
	result.reached.Sum.Runs = 1415
	got := (&simRun{cover: true}).summary(&result)
	if !strings.Contains(got, "1000 simulated clusters (seeds 0 to 999).\nThey also held in 415 extra runs") {
		t.Error(got)
	}
}

func TestAFailureIsTheViolationAndTwoCommands(t *testing.T) {
	report := &sim.Report{Breach: &law.Breach{Law: law.Watched, What: keys.Slot("star-0", 10, 48) + " leaks"}}
	report.Count.Effects = 12
	report.Plan.AddAim(faults.Aim{Row: 1})
	const head = "FAIL: seed 7 violates invariant 1 (no bytes without a watcher) after 12 effects:\n  chain/star-0/10/48 leaks\n"
	for _, c := range []struct {
		config                 sim.Config
		record, replay, shrink string
	}{
		{sim.Config{Seed: 7, Restores: true}, "", "7 --restores", "7 --restores"},
		{sim.Config{Seed: 7, At: faults.Aim{Row: 1}}, "", "7 --plan at=intent-before-put", "7 --plan at=intent-before-put"},
		{sim.Config{Seed: 7}, "my records/7.record", "'my records/7.record' --story", "'my records/7.record'"},
	} {
		var o simRun
		run := runner.Run{Config: c.config, Report: report}
		got := runner.Violation(run) + o.program().Commands(run, c.record) + o.summary(&rangeResult{Range: runner.Range{Broken: 1}})
		if want := head + "Repeat it:              nova sim replay " + c.replay + "\nShrink it to its cause: nova sim shrink " + c.shrink + "\n"; got != want {
			t.Errorf("it says:\n%swant:\n%s", got, want)
		}
	}
}

func TestTooFewSeedsFailToCover(t *testing.T) {
	got := (&simRun{cover: true}).summary(&rangeResult{Range: runner.Range{To: 10}, gaps: []string{"duty reap"}})
	if !strings.HasPrefix(got, "FAIL: ") || !strings.Contains(got, "duty reap") || !strings.HasSuffix(got, ": nova sim run --seeds 0..1000 --cover\n") {
		t.Error(got)
	}
}

func TestARestrictedRangeMustReachNothing(t *testing.T) {
	var result rangeResult
	result.reached.Sum.Runs = coverage.RunsForEveryLaw
	if new(simRun).gaps(&sim.Config{}, &result) == nil {
		t.Error("a range with the default options may reach nothing")
	}
	for _, c := range []sim.Config{{Instant: true}, {NoBackups: true}, {Effects: 50}, {Plan: &faults.Plan{}}, {At: faults.Aim{Row: 1}}} {
		if gaps := new(simRun).gaps(&c, &result); gaps != nil {
			t.Errorf("a range with%s fails for %q", runner.Flags(&c), gaps)
		}
	}
}

func TestATargetThatIsNeverReachedFails(t *testing.T) {
	const short = "sim run --seeds 7 --effects 20 --instant "
	for _, target := range []string{"delete-before-resolve", "duty.reapDelete:delete=lost-reply"} {
		records := t.TempDir()
		code, out, _ := nova(t, "", append(strings.Fields(short), "--at", target, "--record", records)...)
		want := "FAIL: no invariant was violated, but 1 seed never injected the fault at " + target +
			".\nMore seeds or effects may reach it: nova sim run --seeds 7..107 --at " + target + "\n"
		if files, _ := os.ReadDir(records); code != 1 || out != want || len(files) > 0 {
			t.Errorf("exit %d, %d records:\n%s", code, len(files), out)
		}
	}
	// A star begins its chain long before any object can be deleted.
	const run, reached = "sim run --seeds 0..8 --effects 100 --instant --no-backups ", "serve.mintWriteEpoch:txn@star=slow"
	for command, want := range map[string]int{
		short + "--plan at=delete-before-resolve":                             1,
		"sim replay 7 --effects 20 --instant --at delete-before-resolve":      0,
		"sim replay 7 --effects 20 --instant --plan at=delete-before-resolve": 0,
		run + "--plan none --at " + reached:                                   0,
		run + "--plan at=" + reached:                                          0,
		run + "--plan at=" + reached + " --at " + reached:                     0,
		run + "--plan at=delete-before-resolve --at " + reached:               1,
		run + "--plan at=" + reached + ",at=delete-before-resolve":            1,
		run + "--at delete-before-resolve --plan at=" + reached:               1,
	} {
		code, out, errs := nova(t, "", strings.Fields(command)...)
		if isNamed := strings.Contains(out, "never injected the fault at delete-before-resolve.\n"); code != want || isNamed != (want == 1) {
			t.Errorf("%s: exit %d, want %d:\n%.500s%s", command, code, want, out, errs)
		}
	}
}
